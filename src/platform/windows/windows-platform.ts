import { constants } from "node:fs";
import { errnoOf } from "../../base/errno.ts";
import type { Platform } from "../platform.ts";
import { descriptors } from "../threads/files.ts";
import { whenFree, whenFreeSync } from "./busy-files.ts";
import { socketFiles } from "./socket-files.ts";
import { lockOnWindows } from "./windows-lock.ts";

export const windows: Platform = {
  dataSyncFlag: undefined,
  hasProc: false,
  pinsByDescriptor: false,
  // A file inherits the creation time of the one that it replaces.
  fileOrigin: ({ ino }) => String(ino),
  originIsChangeTime: () => false,
  sharedTemp: undefined,
  openForSync,
  whenFree: (operation) => whenFree(operation),
  whenFreeSync,
  lock: lockOnWindows,
  net: socketFiles,
  socketsAreFiles: true,
  socketPathBytesMax: Number.POSITIVE_INFINITY,
  refusalProvesDeath: true,
  // Ctrl-Break is SIGBREAK, and closing the console window is SIGHUP.
  stopSignals: ["SIGINT", "SIGTERM", "SIGBREAK", "SIGHUP"],
  hasProcessGroups: false,
  stalledAdvice: "resume it (leave the debugger, or press Esc in its console) or end it",
  otherUserAdvice:
    "Windows admits only that account and administrators to its pipe; run both processes as the " +
    "same user, and this one as administrator if the other is",
  lockedAdvice: (dataDir) =>
    `search for ${dataDir} under Associated Handles in Resource Monitor, then end it, or upgrade ` +
    "it if it runs d-engine 0.2.0 or older, which cannot share a directory on Windows",
};

/**
 * Flushing needs write access. A user may lack that for a parent such as `C:\Users`, and some file
 * systems never grant it for a directory. NTFS then persists the name with the next flush of a file.
 */
async function openForSync(directory: string): Promise<number | undefined> {
  try {
    return await descriptors.open(directory, constants.O_RDWR);
  } catch (error) {
    if (["EPERM", "EACCES", "EISDIR", "EBUSY"].includes(errnoOf(error) ?? "")) return undefined;
    throw error;
  }
}
