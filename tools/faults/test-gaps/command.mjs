import { spawn } from "node:child_process";
import { mkdtempSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

/** The checkout that holds these tools, whose `.tmp` caches what they download. */
export const CHECKOUT = join(import.meta.dirname, "..", "..", "..");

const outputCharsMax = 64 * 1024;

/** Whether a test takes a branch or finds a bug must not depend on the seed or on the shell. */
const sameInEveryRun = { SEED: "1", THOROUGH: undefined, CI: undefined, NO_COLOR: "1" };

/**
 * Runs a command's `main`, which resolves to the exit code. An error ends the command with code 2.
 * A signal ends it through `process.exit`, so that its children and its scratch folders go too.
 * @param {() => Promise<number>} main
 */
export async function runCommand(main) {
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => process.exit(130));
  try {
    process.exitCode = await main();
  } catch (error) {
    console.error(error instanceof Error ? error.message : error);
    process.exitCode = 2;
  }
}

/** Creates a folder that is removed when this process exits. */
export function scratchFolder(parent = tmpdir()) {
  const folder = realpathSync(mkdtempSync(join(parent, "d-engine-")));
  process.once("exit", () => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));
  return folder;
}

/**
 * @typedef {object} ChildOptions
 * @property {string} cwd
 * @property {NodeJS.ProcessEnv} [env] variables to add
 * @property {number} [timeoutMs]
 * @property {(message: any) => void} [onMessage] gets what the child passes to `process.send`
 */

/**
 * Runs a program, and then kills all that it has started. `code` is `undefined` after a timeout or
 * a signal, and `output` has the last 65,536 characters.
 * @param {string} program @param {readonly string[]} args @param {ChildOptions} options
 * @returns {Promise<{ code: number | undefined, output: string }>}
 */
export function runChild(program, args, { cwd, env, timeoutMs, onMessage }) {
  const child = spawn(program, args, {
    cwd,
    env: { ...process.env, ...sameInEveryRun, ...env },
    detached: true,
    stdio: ["ignore", "pipe", "pipe", onMessage ? "ipc" : "ignore"],
  });
  if (onMessage) child.on("message", onMessage);
  let output = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream?.setEncoding("utf8").on("data", (text) => {
      output = (output + text).slice(-outputCharsMax);
    });
  }
  const killGroup = () => {
    try {
      if (child.pid !== undefined) process.kill(-child.pid, "SIGKILL");
    } catch (error) {
      if (/** @type {NodeJS.ErrnoException} */ (error).code !== "ESRCH") throw error;
    }
  };
  // Before the scratch folders are removed, or the children could write to them again.
  process.prependOnceListener("exit", killGroup);
  const timer = timeoutMs === undefined ? undefined : setTimeout(killGroup, timeoutMs);
  return new Promise((resolve, reject) => {
    child.once("error", reject).once("exit", killGroup);
    child.once("close", (code) => {
      clearTimeout(timer);
      process.off("exit", killGroup);
      resolve({ code: code ?? undefined, output });
    });
  });
}

/** Shows a status line that the next one overwrites. Terminals only. @param {string} line */
export function progress(line) {
  if (process.stderr.isTTY) process.stderr.write(`\r\x1b[K${line}`);
}
