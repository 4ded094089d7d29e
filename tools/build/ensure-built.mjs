/**
 * Makes the checkout runnable: installs packages when `node_modules` is missing or older than
 * `package-lock.json`, then compiles. Plain Node without dependencies, because on a fresh clone
 * there are none yet. Says one line when it installs, nothing when all is up to date, and passes
 * a failing tool's output and exit code on.
 *
 * Usage: node tools/build/ensure-built.mjs [PROJECT…]    a project is a folder with a tsconfig.json;
 *                                                  without one the packages are built
 */
import { spawn } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { bundlePackages } from "./bundle.mjs";

const root = join(dirname(fileURLToPath(import.meta.url)), "..", "..");

/** Tells what `npm ci` starts, `prepare` of this checkout, that we have started npm. */
const installing = "D_ENGINE_INSTALLING";

/** Holds the process id of an npm that installs. */
const installer = join(root, ".tmp", "installing");

/** Thrown after the tool's output was printed: only the exit code is left to pass on. */
export class ToolFailure extends Error {
  /** @param {string} tool @param {number} exitCode */
  constructor(tool, exitCode) {
    super(`${tool} failed with exit code ${exitCode}`);
    this.exitCode = exitCode;
  }
}

/**
 * Installs and compiles what is not up to date. Rejects with `ToolFailure`.
 * @param {readonly string[]} [projects] folders to compile, relative to the checkout
 */
export async function ensureBuilt(projects = ["."]) {
  await otherInstallation();
  if (!isInstalled()) {
    say("installing packages with npm ci (needs the network, about ten seconds) …");
    const startedMs = performance.now();
    const [command, args] = npm(["ci", "--no-fund", "--no-audit", "--loglevel=error"]);
    const tellOthers = (/** @type {number | undefined} */ id) => {
      mkdirSync(dirname(installer), { recursive: true });
      writeFileSync(installer, String(id));
    };
    await runQuietly("npm ci", command, args, tellOthers).finally(() => {
      rmSync(installer, { force: true });
    });
    say(`installed in ${((performance.now() - startedMs) / 1000).toFixed(1)} s`);
  }
  const compiler = join(root, "node_modules", "typescript", "bin", "tsc");
  await runQuietly("tsc -b", process.execPath, [compiler, "-b", ...projects]);
  await bundlePackages();
  // `import "d-engine"` in the folder of a clone finds this package, as the clone has its name.
  const { joinPackages } = await import("./one-package/join-packages.mjs");
  await joinPackages();
}

/**
 * Waits for an npm that installs here already. It may have outlived a Ctrl-C that ended whoever started it,
 * and two of them in one folder leave packages out.
 */
async function otherInstallation() {
  let isTold = false;
  while (isRunning(installer)) {
    if (!isTold) say("waiting for an installation that is still running here …");
    isTold = true;
    await pause(500);
  }
}

/** No installation takes longer; then the id may be that of another process. */
const installMsMax = 600_000;

/** @param {string} file with the id of a process */
function isRunning(file) {
  try {
    const id = Number(readFileSync(file, "utf8"));
    const isOld = Date.now() - statSync(file).mtimeMs > installMsMax;
    return !isOld && process.kill(id, 0) && !isZombie(id);
  } catch {
    return false; // nobody installs, or has ended without a word
  }
}

/** In a container there may be nobody who buries an orphan. @param {number} id */
function isZombie(id) {
  const path = `/proc/${id}/stat`;
  return existsSync(path) && readFileSync(path, "latin1").includes(") Z ");
}

/** Whether this process was started by an installation that `ensureBuilt` has begun. */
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
 * The npm that runs us, or else the one on the path.
 * @param {string[]} args
 * @returns {[string, string[]]}
 */
function npm(args) {
  const script = process.env.npm_execpath;
  return script?.endsWith(".js") ? [process.execPath, [script, ...args]] : ["npm", args];
}

/**
 * Runs a tool to its end; its output is shown only when it fails.
 * @param {string} name @param {string} command @param {string[]} args
 * @param {(id: number | undefined) => void} [onStart] is told the id of the process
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
 * For scripts that cannot go on without a build: ends the process with the tool's exit code.
 * @param {readonly string[]} [projects]
 */
export async function ensureBuiltOrExit(projects) {
  try {
    await ensureBuilt(projects);
  } catch (error) {
    if (!(error instanceof ToolFailure)) throw error;
    process.exit(error.exitCode);
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const projects = process.argv.slice(2);
  await ensureBuiltOrExit(projects.length === 0 ? undefined : projects);
}
