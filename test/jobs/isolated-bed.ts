import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";

/** The shipped build, which a handler file imports as a user's would. */
export const shipped = (entry: string) =>
  JSON.stringify(new URL(`../../lib/${entry}.cjs`, import.meta.url).href);

/** Writes a file that lasts until the test ends, and returns its path. */
export function fileWith(source: string, name = "handler.mjs"): string {
  const folder = mkdtempSync(join(tmpdir(), "isolated-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  writeFileSync(join(folder, name), source);
  return join(folder, name);
}

/** A handler that calls the function named by `job.data.do`. `where` identifies its runner. */
export const handlerWith = (functions: string) => `
  import { threadId } from "node:worker_threads";
  import { PermanentFailure, queue, RetryLater } from ${shipped("jobs")};
  const where = process.pid + "/" + threadId;
  const functions = { where: () => where, ${functions} };
  export default (job) => functions[job.data.do](job);`;

/** Whether the process of a `where` exists. */
export function isAlive(where: unknown): boolean {
  try {
    return process.kill(Number.parseInt(String(where), 10), 0);
  } catch {
    return false;
  }
}
