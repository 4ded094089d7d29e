import { spawn } from "node:child_process";
import { closeSync, constants, open } from "node:fs";
import { createServer, type Server } from "node:net";
import { promisify } from "node:util";
import { errnoOf } from "../storage-errors.js";
import { nodeClock } from "./node-clock.js";
import type { PinnedDirectory } from "./pinned-directory.js";

/** A lock that the kernel holds for this process until it is released or the process dies. */
export interface KernelLock {
  /** Whether the lock includes a `flock(2)`, which excludes every other process on this machine. */
  readonly hasFlock: boolean;
  release(): void;
}

type Attempt<T> = T | "held" | "unsupported";

/**
 * Takes a kernel lock on the data directory itself, which holds even if files are deleted or the
 * holder hangs. Node.js has no `flock`, and a native add-on cannot be bundled, so this uses what
 * the system offers:
 *
 * - macOS and the BSDs lock a file as it is opened, with `O_EXLOCK`.
 * - Elsewhere, the `flock` program locks a descriptor that it inherits. The lock belongs to the
 *   open file, so it stays with this process after the program exits.
 * - Linux also has abstract sockets. They work without the `flock` program, which distroless images
 *   lack, but exclude only processes in the same network namespace.
 *
 * If none of these works, the returned lock is a no-op and only the socket-based lock applies.
 * Rejects if the process is out of descriptors.
 */
export async function takeKernelLock(directory: PinnedDirectory): Promise<KernelLock | "held"> {
  const socket = process.platform === "linux" ? await bindAbstract(directory.id) : "unsupported";
  if (socket === "held") return socket;
  const releaseSocket = (): void => {
    if (socket !== "unsupported") socket.close();
  };
  const fd = await directory.use(directory.path, flock).catch((error: unknown) => {
    releaseSocket();
    throw error;
  });
  if (fd === "held") {
    releaseSocket();
    return fd;
  }
  return {
    hasFlock: fd !== "unsupported",
    release: () => {
      if (fd !== "unsupported") closeSync(fd);
      releaseSocket();
    },
  };
}

/** Node.js versions differ in whether they pad a shorter name, so always use the full length. */
const abstractNameBytes = 108;

function bindAbstract(id: string): Promise<Attempt<Server>> {
  const path = `\0d-engine-${id}-`.padEnd(abstractNameBytes, "_");
  const server = createServer((socket) => socket.destroy());
  return new Promise<Attempt<Server>>((resolve, reject) => {
    // Keep this listener attached, so that a failed accept does not crash the process.
    server.on("error", reject);
    // Without `exclusive`, the `node:cluster` primary would own the socket and outlive the worker.
    server.listen({ path, exclusive: true }, () => resolve(server.unref()));
  }).catch((error: unknown) => (errnoOf(error) === "EADDRINUSE" ? "held" : unsupported(error)));
}

const openFile = promisify(open);
const exlockPlatforms: ReadonlySet<string> = new Set(["darwin", "freebsd", "netbsd", "openbsd"]);
/** The value is the same on all BSD-derived systems. Node.js has no constant for it. */
const O_EXLOCK = 0x20;

async function flock(path: string): Promise<Attempt<number>> {
  const locked = exlockPlatforms.has(process.platform) ? await exlock(path) : "unsupported";
  return locked === "unsupported" ? await flockByProgram(path) : locked;
}

async function exlock(path: string): Promise<Attempt<number>> {
  const attempt = (): Promise<Attempt<number>> =>
    openFile(path, constants.O_RDONLY | constants.O_NONBLOCK | O_EXLOCK).catch((error: unknown) =>
      errnoOf(error) === "EAGAIN" ? "held" : unsupported(error),
    );
  const fd = await attempt();
  if (typeof fd !== "number") return fd;
  // A file system may ignore the flag, so trust the lock only if it blocks a second attempt.
  let second: Attempt<number> | undefined;
  try {
    second = await attempt();
    return second === "held" ? fd : "unsupported";
  } finally {
    if (typeof second === "number") closeSync(second);
    if (second !== "held") closeSync(fd);
  }
}

/** Standard locations of `flock`. The caller's PATH is not trusted. */
const systemPath = "/usr/bin:/bin:/usr/local/bin:/run/current-system/sw/bin";
const programTimeoutMs = 10_000;

async function flockByProgram(path: string): Promise<Attempt<number>> {
  const fd = await openFile(path, "r");
  let outcome: Attempt<"locked"> | undefined;
  try {
    outcome = await runFlock(fd).catch(unsupported);
    return outcome === "locked" ? fd : outcome;
  } finally {
    if (outcome !== "locked") closeSync(fd);
  }
}

function runFlock(fd: number): Promise<Attempt<"locked">> {
  return new Promise((resolve, reject) => {
    const child = spawn("flock", ["-n", "3"], {
      stdio: ["ignore", "ignore", "pipe", fd],
      env: { PATH: systemPath },
      cwd: "/",
    });
    const timer = nodeClock.setTimer(programTimeoutMs, () => child.kill("SIGKILL"));
    let hasComplained = false;
    child.stderr?.on("data", () => {
      hasComplained = true;
    });
    child.on("error", (error) => {
      timer.cancel();
      reject(error);
    });
    child.on("close", (code) => {
      timer.cancel();
      // BusyBox exits with 1 for every failure, but prints nothing if the lock is merely taken.
      resolve(code === 0 ? "locked" : code === 1 && !hasComplained ? "held" : "unsupported");
    });
  });
}

/** Rethrows a descriptor shortage, which is temporary and must not permanently weaken the lock. */
function unsupported(error: unknown): "unsupported" {
  const errno = errnoOf(error);
  if (errno === "EMFILE" || errno === "ENFILE") throw error;
  return "unsupported";
}
