/** Runs before each file of the group `unit`, and fails a file that starts another Node.js process. */
import type { ChildProcess } from "node:child_process";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { afterAll } from "vitest";

const children: ChildProcess[] = [];
const note = (message: unknown) => children.push((message as { process: ChildProcess }).process);
subscribe("child_process", note);

afterAll(() => {
  unsubscribe("child_process", note);
  // Helpers of the system, such as `flock` for the directory lock, run none of our code.
  if (children.some(({ spawnfile }) => spawnfile === process.execPath))
    throw new Error('this file starts a Node.js process; begin it with "// @group processes"');
});
