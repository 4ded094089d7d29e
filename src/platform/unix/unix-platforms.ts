import { constants } from "node:fs";
import * as net from "node:net";
import type { Platform } from "../platform.ts";
import { descriptors } from "../threads/files.ts";
import { isBirthTimeSubstituted } from "./birth-time.ts";
import { lockOnBsd, lockOnLinux, lockOnUnix } from "./unix-locks.ts";

/** A Unix about which nothing more is known. */
export const unix: Platform = {
  dataSyncFlag: constants.O_DSYNC,
  hasProc: false,
  pinsByDescriptor: true,
  sharedTemp: "/tmp",
  // Linux and BSD reuse inode numbers at once, and some file systems change them at each mount.
  fileOrigin: ({ birthtimeMs }) => (birthtimeMs > 0 ? String(birthtimeMs) : undefined),
  originIsChangeTime: isBirthTimeSubstituted,
  openForSync: (directory) => descriptors.open(directory, constants.O_RDONLY),
  whenFree: (operation) => operation(),
  whenFreeSync: (operation) => operation(),
  lock: lockOnUnix,
  net,
  socketsAreFiles: false,
  // The limit of macOS, which is the lowest. Some Node.js versions silently truncate a longer path.
  socketPathBytesMax: 103,
  // A live process with a full backlog also refuses connections.
  refusalProvesDeath: false,
  stopSignals: ["SIGINT", "SIGTERM"],
  hasProcessGroups: true,
  stalledAdvice: "resume it (kill -CONT) or kill it",
  otherUserAdvice: "run both processes as the same user",
  lockedAdvice: (dataDir) => `find it with 'fuser ${dataDir}', then resume or kill it`,
};

/** Linux reports a full backlog as EAGAIN. */
export const linux: Platform = {
  ...unix,
  hasProc: true,
  lock: lockOnLinux,
  refusalProvesDeath: true,
};

export const bsd: Platform = { ...unix, lock: lockOnBsd };

/** On macOS, `O_DSYNC` does not flush the drive's cache, and copies may keep their birth time. */
export const macOs: Platform = {
  ...bsd,
  dataSyncFlag: undefined,
  fileOrigin: ({ ino }) => String(ino),
  originIsChangeTime: () => false,
};
