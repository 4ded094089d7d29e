import { errnoOf } from "../../base/errno.ts";
import { descriptors } from "../threads/files.ts";
import { whenFree } from "./busy-files.ts";

/** libuv's `UV_FS_O_EXLOCK`. Node.js passes it on, but has no constant for it. */
const unshared = 0x1000_0000;

/**
 * Opens a file so that no other handle can read, write, rename or delete it. Resolves to `undefined`
 * if the file is already open, in this process or another.
 */
export function openUnshared(path: string, flags: number): Promise<number | undefined> {
  return whenFree(() =>
    descriptors.open(path, flags | unshared).catch((error: unknown) => {
      if (errnoOf(error) === "EBUSY") return undefined;
      throw error;
    }),
  );
}
