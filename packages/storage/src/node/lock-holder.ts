import { errnoOf } from "../storage-errors.js";
import { type LocalSystem, localSystem } from "./local-system.js";
import { askOwner } from "./lock-inquiry.js";
import { socketBehind } from "./lock-pointer.js";
import { markIn, thisMachine } from "./machine-mark.js";

/** The process that has a data directory open, by its own account. */
export interface LockHolder {
  readonly pid: number;
  /** What it was started with, for people. */
  readonly program: string;
  /** The name of its machine. */
  readonly machine: string;
  /** It runs on this machine, as others that can be reached through the directory. */
  readonly isHere: boolean;
  /** When it took the directory, in milliseconds of the wall clock. */
  readonly sinceMs: number;
  /** For how long it has shown no sign of life; at most some two seconds while it gets its turns. */
  readonly silentMs: number;
}

/** Who has the lock of a directory, or had it when it was killed; `undefined`: nobody says so. */
export async function lockHolder(
  lockDirectory: string,
  system: LocalSystem = localSystem,
): Promise<LockHolder | undefined> {
  const { id, pid, program, name, sinceMs, changedMs } =
    (await markIn(lockDirectory, system)) ?? {};
  if (typeof pid !== "number" || typeof sinceMs !== "number") return undefined;
  const [machine, title] = [name, program].map((text) => (typeof text === "string" ? text : ""));
  const silentMs = Math.max(0, system.clock.wallMs() - Number(changedMs));
  const isHere = id === (await thisMachine(system)).id;
  return { pid, program: title!, machine: machine!, isHere, sinceMs, silentMs };
}

/**
 * Resolves when everybody has gone who had the lock of a directory or tried for it; at once if there is
 * nobody. The system tells the end of a process however that ends, and nothing is asked meanwhile. It
 * keeps no process alive. Rejects with the signal's reason, and with `EACCES` when somebody is there whom
 * only another user may ask.
 */
export async function lockFreed(
  lockDirectory: string,
  signal: AbortSignal,
  system: LocalSystem = localSystem,
): Promise<void> {
  signal.throwIfAborted();
  await withContenders(lockDirectory, system, (path) => ownerGone(path, signal, system));
  signal.throwIfAborted();
}

/**
 * Asks the lock itself who has it, for a holder of the first release, which writes nothing down. Resolves with words
 * such as "process 12"; `undefined`: nobody says so.
 */
export async function askLockHolder(
  lockDirectory: string,
  system: LocalSystem = localSystem,
): Promise<string | undefined> {
  const answers = await withContenders(lockDirectory, system, (path) =>
    askOwner(path, true, system),
  );
  return answers.find((answer) => answer.kind === "held")?.holder;
}

/** Calls `use` with a short path to each who has the lock or tries for it. */
async function withContenders<T>(
  lockDirectory: string,
  { files: fs }: LocalSystem,
  use: (path: string) => Promise<T>,
): Promise<readonly T[]> {
  const handle = process.platform === "linux" ? await fs.open(lockDirectory, "r") : undefined;
  const base = handle === undefined ? lockDirectory : `/proc/self/fd/${handle.fd}`;
  try {
    const names = (await fs.readdir(lockDirectory)).filter((name) => contender.test(name));
    return await Promise.all(names.map((name) => use(`${base}/${name}`)));
  } finally {
    await handle?.close();
  }
}

const contender = /^[0-9a-f]{16}$/;

async function ownerGone(name: string, signal: AbortSignal, system: LocalSystem): Promise<void> {
  const socket = system.net.connect(await socketBehind(name, system));
  socket.unref();
  await new Promise<void>((resolve, reject) => {
    const end = (error?: unknown): void => {
      signal.removeEventListener("abort", abort);
      socket.destroy();
      // Anything else says that nobody listens any more.
      if (errnoOf(error) === "EACCES") reject(error);
      else resolve();
    };
    const abort = (): void => end();
    signal.addEventListener("abort", abort);
    // What it says is known: it lives.
    socket.resume();
    socket.on("error", end);
    socket.on("close", () => end());
    if (signal.aborted) end();
  });
}

/** Whether nobody listens at a socket, and nobody ever will under this name: its process is dead. */
export async function isDead(name: string, system: LocalSystem = localSystem): Promise<boolean> {
  const socket = system.net.connect(await socketBehind(name, system));
  return await new Promise((resolve) => {
    const answer = (dead: boolean): void => {
      socket.destroy();
      resolve(dead);
    };
    socket.on("connect", () => answer(false));
    socket.on("error", (error) => answer(errnoOf(error) === "ECONNREFUSED"));
  });
}
