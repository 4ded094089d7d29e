import type { Socket } from "node:net";
import { sleep } from "../../../base/timing/sleep.ts";
import { errnoOf } from "../storage-errors.ts";
import {
  type HolderRecord,
  isCopied,
  isFromMachine,
  lastSignOfLifeMs,
  readRecords,
} from "./holder-record.ts";
import { type LocalSystem, localSystem } from "./local-system.ts";
import { isOnLocalDisk } from "./lock-heartbeat.ts";
import { askOwner } from "./lock-inquiry.ts";
import { socketBehind } from "./lock-pointer.ts";
import { listContenders } from "./lock-socket.ts";
import { isDead, isSocketMissing, probeSocket } from "./probe-socket.ts";
import { isRefusal, talkTo } from "./socket-path.ts";
import { thisMachine } from "./this-machine.ts";

/** The process that has a data directory open, according to its own record. */
export interface LockHolder {
  readonly pid: number;
  /** A short form of the process's command line. */
  readonly program: string;
  /** The name of the process's machine. */
  readonly machine: string;
  /** Whether the process runs on this machine. */
  readonly isHere: boolean;
  /** When the process locked the directory, in milliseconds since the epoch. */
  readonly sinceMs: number;
  /** Milliseconds since the last heartbeat, or 0 if the process sends heartbeats only on request. */
  readonly silentMs: number;
  /** Whether the process actually holds another directory, from which this directory was copied. */
  readonly isOfOriginal?: boolean;
  /** Set if the process runs a release before 0.6.0. */
  readonly isOld?: true;
}

/** Returns the holder of a directory's lock, or the last holder if it was killed. */
export async function lockHolder(
  lockDirectory: string,
  system: LocalSystem = localSystem,
): Promise<LockHolder | undefined> {
  return await describeHolder(
    lockDirectory,
    (await currentRecord(lockDirectory, system))?.record,
    system,
  );
}

/**
 * Like `lockHolder`, but returns `undefined` if the holder has died. The kernel accepts connections
 * for a holder that is suspended or starved, so this needs no response from it.
 */
export async function livingHolder(
  lockDirectory: string,
  system: LocalSystem,
): Promise<LockHolder | undefined> {
  const { record, sockets = [] } = (await currentRecord(lockDirectory, system)) ?? {};
  const holder = await describeHolder(lockDirectory, record, system);
  if (holder === undefined || holder.isOfOriginal) return undefined;
  for (const name of sockets) {
    const state = await probeSocket(`${lockDirectory}/${name}`, system);
    if (state === "alive" || state === "unknown") return holder;
  }
  return undefined;
}

/** Returns the holder's record, and the names of the lock sockets that it may belong to. */
async function currentRecord(lockDirectory: string, system: LocalSystem) {
  const records = await readRecords(lockDirectory, system);
  if (records.length === 0) return undefined;
  const names = await listContenders(lockDirectory, system);
  for (const record of records) {
    const { lock } = record;
    if (lock === undefined) return { record, sockets: names };
    // An older version that takes over leaves the dead holder's record in place. It removes the socket,
    // unless the holder was still exiting.
    if (!names.includes(lock)) continue;
    const isReplaced =
      names.length > 1 &&
      isFromMachine(record, await thisMachine(system)) &&
      (await isDead(`${lockDirectory}/${lock}`, system));
    if (!isReplaced) return { record, sockets: [lock] };
  }
  return undefined;
}

async function describeHolder(
  lockDirectory: string,
  record: HolderRecord | undefined,
  system: LocalSystem,
): Promise<LockHolder | undefined> {
  if (typeof record?.pid !== "number" || typeof record.sinceMs !== "number") return undefined;
  const machine = await thisMachine(system);
  const isHere = isFromMachine(record, machine);
  const isOfEarlierBoot = !isHere && record.localDisk && isOnLocalDisk(lockDirectory, system);
  const aliveMs = isOfEarlierBoot ? lastSignOfLifeMs(record, system) : record.changedMs;
  return {
    pid: record.pid,
    program: String(record.program ?? ""),
    machine: String(record.name ?? ""),
    isHere,
    sinceMs: record.sinceMs,
    silentMs: Math.max(0, system.clock.wallMs() - aliveMs),
    isOfOriginal: isCopied(record, machine, system),
    ...(record.localDisk === undefined && { isOld: true }),
  };
}

/**
 * Asks the lock's sockets who holds it. This also works for version 0.1.0, which writes no record.
 * Resolves to text such as "process 12", or to `undefined` if no socket responds.
 */
export async function askLockHolder(
  lockDirectory: string,
  system: LocalSystem = localSystem,
): Promise<string | undefined> {
  const statuses = await forEachContender(lockDirectory, system, (socket) =>
    askOwner(socket, { awaitsDecision: true, evicts: false }, system),
  );
  const pid = statuses.find((status) => status.kind === "alive")?.pid;
  return pid === undefined ? undefined : `process ${pid}`;
}

/** How the wait for a lock's holder ended. This is a hint: only taking the lock shows that it is free. */
export type HolderExit =
  /** The holder responded and later closed the connection. */
  | { readonly kind: "left" }
  /** No socket accepted a connection. */
  | { readonly kind: "absent" }
  /** The holder has stopped because the store is gone, or too damaged to use. */
  | { readonly kind: "lost" | "damaged"; readonly message: string };

/**
 * Resolves when every process that holds or is contending for a directory's lock has closed its
 * socket. The kernel reports this however the process exits, so there is no polling. Does not keep
 * the process alive.
 *
 * Rejects with the signal's reason, or with `EACCES` if the socket belongs to another user.
 */
export async function awaitHolderExit(
  lockDirectory: string,
  signal: AbortSignal,
  system: LocalSystem = localSystem,
): Promise<HolderExit> {
  signal.throwIfAborted();
  const exits = await listenUntil("close", lockDirectory, signal, system);
  signal.throwIfAborted();
  const first = (kind: HolderExit["kind"]) => exits.find((exit) => exit?.kind === kind);
  return first("lost") ?? first("damaged") ?? first("left") ?? { kind: "absent" };
}

/**
 * Resolves when the event loop of the lock's holder has run, when the holder is gone, or when `signal`
 * aborts. Does not keep the process alive.
 */
export async function awaitHolderResponse(
  lockDirectory: string,
  signal: AbortSignal,
  system: LocalSystem,
): Promise<void> {
  await listenUntil("data", lockDirectory, signal, system);
}

/**
 * Whether a lock socket is out of sight, as in another container. A socket that refuses connections
 * does not count: its owner is dead, exiting or blocked, so waiting helps.
 */
export async function hasHiddenContender(
  lockDirectory: string,
  system: LocalSystem,
): Promise<boolean> {
  const names = await listContenders(lockDirectory, system);
  const missing = names.map((name) => isSocketMissing(`${lockDirectory}/${name}`, system));
  return (await Promise.all(missing)).includes(true);
}

type LastEvent = "data" | "close";

function listenUntil(
  last: LastEvent,
  lockDirectory: string,
  signal: AbortSignal,
  system: LocalSystem,
): Promise<readonly (HolderExit | undefined)[]> {
  return forEachContender(lockDirectory, system, async (path) => {
    for (;;) {
      const exit = await talkTo(path, system, (socket) => awaitEvent(socket, last, signal));
      if (exit !== undefined || signal.aborted) return exit;
      await sleep(system.clock, reconnectMs, { ref: false });
    }
  });
}

const reconnectMs = 50;
const receivedCharsMax = 16_384;

/**
 * Returns `undefined` if the socket closes without a response, as when either side is out of
 * descriptors.
 */
function awaitEvent(
  socket: Socket,
  last: LastEvent,
  signal: AbortSignal,
): Promise<HolderExit | undefined> {
  socket.unref();
  socket.setEncoding("utf8");
  return new Promise((resolve, reject) => {
    let said = "";
    const end = (error?: unknown): void => {
      signal.removeEventListener("abort", abort);
      socket.destroy();
      if (errnoOf(error) === "EACCES") reject(error);
      else if (errnoOf(error) === "ENOENT" || isRefusal(error)) resolve({ kind: "absent" });
      else resolve(said === "" ? undefined : exitAfter(said));
    };
    const abort = (): void => end();
    signal.addEventListener("abort", abort);
    socket.on("data", (text: string) => {
      if (said.length < receivedCharsMax) said += text;
      if (last === "data") end();
    });
    socket.on("error", end);
    socket.on("close", () => end());
    if (signal.aborted) end();
  });
}

function exitAfter(said: string): HolderExit {
  const [, word, text] = /^(lost|damaged) (".*")\n/m.exec(said) ?? [];
  if (text === undefined) return { kind: "left" };
  const kind = word === "lost" ? "lost" : "damaged";
  try {
    return { kind, message: JSON.parse(text) as string };
  } catch {
    return { kind, message: text };
  }
}

async function forEachContender<T>(
  lockDirectory: string,
  system: LocalSystem,
  use: (socket: string) => Promise<T>,
): Promise<readonly T[]> {
  const names = await listContenders(lockDirectory, system);
  return await Promise.all(
    names.map(async (name) => use(await socketBehind(`${lockDirectory}/${name}`, system))),
  );
}
