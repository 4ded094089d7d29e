import { spawn } from "node:child_process";
import { closeSync, constants } from "node:fs";
import { createServer, type Server } from "node:net";
import { errnoOf } from "../../base/errno.ts";
import { realTime } from "../../base/timing/real-time.ts";
import type { KernelLock, LockTarget } from "../platform.ts";
import { descriptors } from "../threads/files.ts";

/*
 * Kernel locks on the data directory itself, which hold even if files are deleted or the holder
 * hangs. Node.js has no `flock`, and a native add-on cannot be bundled, so these use what each
 * system offers. If nothing works, the lock is a no-op and only the socket-based lock applies.
 */

type Attempt<T> = T | "held" | "unsupported";

/**
 * The `flock` program locks a descriptor that it inherits. The lock belongs to the open file, so it
 * stays with this process after the program exits.
 */
export function lockOnUnix(target: LockTarget): Promise<KernelLock | "held"> {
  return lockWith(target, flockByProgram);
}

/** macOS and the BSDs lock a file as it is opened, with `O_EXLOCK`. */
export function lockOnBsd(target: LockTarget): Promise<KernelLock | "held"> {
  return lockWith(target, async (path) => {
    const locked = await exlock(path);
    return locked === "unsupported" ? await flockByProgram(path) : locked;
  });
}

/**
 * Adds an abstract socket. It works without the `flock` program, which distroless images lack, but
 * excludes only processes in the same network namespace.
 */
export async function lockOnLinux(target: LockTarget): Promise<KernelLock | "held"> {
  const socket = target.directory ? await bindAbstract(target.directory.id) : "unsupported";
  if (socket === "held") return socket;
  if (socket === "unsupported") return await lockOnUnix(target);
  const lock = await lockOnUnix(target).catch((error: unknown) => {
    socket.close();
    throw error;
  });
  if (lock === "held") {
    socket.close();
    return lock;
  }
  const release = (): void => {
    lock.release();
    socket.close();
  };
  return { ...lock, release };
}

async function lockWith(
  { directory }: LockTarget,
  flock: (path: string) => Promise<Attempt<number>>,
): Promise<KernelLock | "held"> {
  const fd = directory ? await directory.use(flock) : "unsupported";
  if (fd === "held") return fd;
  if (fd === "unsupported") return { hasFlock: false, release: () => undefined };
  return { hasFlock: true, release: () => closeSync(fd) };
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

/** The value is the same on all BSD-derived systems. Node.js has no constant for it. */
const O_EXLOCK = 0x20;

async function exlock(path: string): Promise<Attempt<number>> {
  const attempt = (): Promise<Attempt<number>> =>
    descriptors
      .open(path, constants.O_RDONLY | constants.O_NONBLOCK | O_EXLOCK)
      .catch((error: unknown) => (errnoOf(error) === "EAGAIN" ? "held" : unsupported(error)));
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
  const fd = await descriptors.open(path, "r");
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
    const timer = realTime.setTimeout(() => child.kill("SIGKILL"), programTimeoutMs).unref();
    let hasComplained = false;
    child.stderr?.on("data", () => {
      hasComplained = true;
    });
    child.on("error", (error) => {
      realTime.clearTimeout(timer);
      reject(error);
    });
    child.on("close", (code) => {
      realTime.clearTimeout(timer);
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
