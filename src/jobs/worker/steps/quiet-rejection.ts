/*
 * A step that can no longer finish must reject, or a pool around it never gets its permit back. But the
 * function that awaits the step may be one that nobody awaits anymore, and Node.js ends the process for an
 * unhandled rejection. The program cannot have prepared for that error, so it must not count as unhandled.
 */
import { causesOf } from "../../api/job-errors.ts";

/** Bun and Deno report unhandled rejections without `process.emit`. */
export const CAN_REJECT_QUIETLY = !("bun" in process.versions || "deno" in process.versions);

const causesMax = 100;
const quiet = new WeakSet<object>();
let wrapper: unknown;

/** Returns `error`, which is ignored from now on if it is left unhandled, even as the cause of another. */
export function quietly(error: Error): Error {
  quiet.add(error);
  // A listener could not hide the error from the program's own, which often exits. Packages such as
  // signal-exit put their copy of `emit` back when they unload.
  if (process.emit !== wrapper) {
    const emit = process.emit as (...all: unknown[]) => boolean;
    wrapper = function (this: unknown, ...all: unknown[]) {
      return (all[0] === "unhandledRejection" && isQuiet(all[1])) || emit.apply(this, all);
    };
    process.emit = wrapper as typeof process.emit;
  }
  return error;
}

function isQuiet(reason: unknown): boolean {
  return causesOf(reason, causesMax).some((cause) => quiet.has(cause as object));
}
