/**
 * Installs packages if `node_modules` is missing or older than `package-lock.json`, and then brings
 * `lib` up to date. Imports no package before that, because a fresh clone has none yet. Prints
 * nothing when up to date, and forwards a failing tool's output and exit code.
 *
 * Usage: node tools/build/ensure-built.mjs [--install | --code]
 * `--install` builds nothing, and `--code` leaves out the types.
 */
import { spawn } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import { DECLARATIONS, isStale, lib, NOTICES, root } from "./one-package/entries.mjs";

/**
 * Set while we run `npm ci`, so that the checkout's `prepare` script knows that we started the
 * install.
 */
const installing = "D_ENGINE_INSTALLING";

/** PID file of the running `npm ci`. */
const installer = join(root, ".tmp", "installing");

/** Thrown after the tool's output was printed, so it carries only the exit code. */
export class ToolFailure extends Error {
  /** @param {string} tool @param {number} exitCode */
  constructor(tool, exitCode) {
    super(`${tool} failed with exit code ${exitCode}`);
    this.exitCode = exitCode;
  }
}

/** @typedef {"install" | "code" | "types"} Stage Each stage includes those before it. */

/**
 * Installs and builds whatever is out of date. Rejects with `ToolFailure`.
 * @param {Stage} [stage]
 */
export async function ensureBuilt(stage = "types") {
  await waitForOtherInstall();
  if (!isInstalled()) {
    say("installing packages with npm ci (needs the network, about ten seconds) …");
    const startedMs = performance.now();
    const [command, args] = npm(["ci", "--no-fund", "--no-audit", "--loglevel=error"]);
    const writePidFile = (/** @type {number | undefined} */ id) => {
      mkdirSync(dirname(installer), { recursive: true });
      writeFileSync(installer, String(id));
    };
    await runQuietly("npm ci", command, args, writePidFile).finally(() => {
      rmSync(installer, { force: true });
    });
    say(`installed in ${((performance.now() - startedMs) / 1000).toFixed(1)} s`);
  }
  if (stage !== "install") await buildLib(stage);
}

/** Brings `lib` up to date in an installed checkout. @param {"code" | "types"} stage */
export async function buildLib(stage) {
  if (isStale(NOTICES)) await (await import("./one-package/bundle-code.mjs")).bundleCode();
  if (stage === "code" || (!isStale(join(lib, "index.d.cts")) && existsSync(DECLARATIONS))) return;
  rmSync(DECLARATIONS, { recursive: true, force: true });
  const compiler = join(root, "node_modules", "typescript", "bin", "tsc");
  await runQuietly("tsc", process.execPath, [compiler, "-p", "tools/build/one-package"]);
  await (await import("./one-package/bundle-types.mjs")).bundleTypes();
}

/**
 * Waits for an npm that is already installing here, such as one orphaned by Ctrl-C. Two concurrent
 * installs in one folder leave packages missing.
 */
async function waitForOtherInstall() {
  let announced = false;
  while (isRunning(installer)) {
    if (!announced) say("waiting for another installation in this folder to finish …");
    announced = true;
    await pause(500);
  }
}

/** A PID file older than this is ignored, because its PID may have been reused. */
const installMsMax = 600_000;

/** @param {string} file a PID file */
function isRunning(file) {
  try {
    const id = Number(readFileSync(file, "utf8"));
    const isOld = Date.now() - statSync(file).mtimeMs > installMsMax;
    return !isOld && process.kill(id, 0) && !isZombie(id);
  } catch {
    return false; // no PID file, or the process has exited
  }
}

/** A container may have no init process to reap orphans. @param {number} id */
function isZombie(id) {
  const path = `/proc/${id}/stat`;
  return existsSync(path) && readFileSync(path, "latin1").includes(") Z ");
}

/** Whether this process was spawned by an installation that `ensureBuilt` started. */
export function isInstalling() {
  return process.env[installing] !== undefined;
}

/** npm writes its hidden lock file last, so an interrupted installation does not count. */
function isInstalled() {
  const installed = modifiedMs(join("node_modules", ".package-lock.json"));
  return installed !== undefined && installed >= (modifiedMs("package-lock.json") ?? 0);
}

/** @param {string} path */
function modifiedMs(path) {
  return statSync(join(root, path), { throwIfNoEntry: false })?.mtimeMs;
}

/**
 * Returns the command for the npm that started this script, or else the npm on PATH.
 * @param {string[]} args
 * @returns {[string, string[]]}
 */
function npm(args) {
  const script = process.env.npm_execpath;
  if (script?.endsWith(".js")) return [process.execPath, [script, ...args]];
  // On Windows, npm is a batch file, which only cmd.exe can run.
  const shell = process.env.ComSpec;
  return shell === undefined ? ["npm", args] : [shell, ["/d", "/c", "npm", ...args]];
}

/**
 * Runs a tool to completion and prints its output only if it fails.
 * @param {string} name @param {string} command @param {string[]} args
 * @param {(id: number | undefined) => void} [onStart] receives the PID
 * @returns {Promise<void>}
 */
function runQuietly(name, command, args, onStart) {
  return new Promise((resolve, reject) => {
    const child = spawn(command, args, {
      cwd: root,
      env: { ...process.env, [installing]: "1" },
      stdio: ["ignore", "pipe", "pipe"],
    });
    onStart?.(child.pid);
    /** @type {Buffer[]} */
    const output = [];
    child.stdout.on("data", (chunk) => output.push(chunk));
    child.stderr.on("data", (chunk) => output.push(chunk));
    child.on("error", (error) => {
      say(`cannot run ${name}: ${error.message}`);
      reject(new ToolFailure(name, 1));
    });
    child.on("close", (code) => {
      if (code === 0) return resolve();
      process.stderr.write(Buffer.concat(output));
      say(`${name} failed${code === null ? "" : ` with exit code ${code}`}`);
      reject(new ToolFailure(name, code ?? 1));
    });
  });
}

/** @param {string} line */
function say(line) {
  process.stderr.write(`${line}\n`);
}

/**
 * Like `ensureBuilt`, but exits with the failing tool's exit code.
 * @param {Stage} [stage]
 */
export async function ensureBuiltOrExit(stage) {
  try {
    await ensureBuilt(stage);
  } catch (error) {
    if (!(error instanceof ToolFailure)) throw error;
    process.exit(error.exitCode);
  }
}

if (import.meta.main) {
  const flag = { type: /** @type {const} */ ("boolean") };
  const { values } = parseArgs({ options: { install: flag, code: flag } });
  await ensureBuiltOrExit(values.install ? "install" : values.code ? "code" : "types");
}
