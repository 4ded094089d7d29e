import { uptime } from "node:os";
import type { Held } from "../file-system.ts";
import { isMissing } from "../storage-errors.ts";
import {
  type HolderRecord,
  isCopied,
  isFromMachine,
  lastSignOfLifeMs,
  readRecords,
  recordFor,
} from "./holder-record.ts";
import { type LocalSystem, platformOf, processExists } from "./local-system.ts";
import { awaitHeartbeat, heartbeatTimeoutMs } from "./lock-heartbeat.ts";
import { askOwner } from "./lock-inquiry.ts";
import { removeSocket, socketBehind } from "./lock-pointer.ts";
import type { Machine } from "./this-machine.ts";

/** One attempt to take a lock, by a process that has published its own socket. */
export interface Contest {
  readonly directory: string;
  /** The name of our own socket. */
  readonly id: string;
  readonly machine: Machine;
  readonly records: readonly HolderRecord[];
  /** Whether we have a `flock(2)` on the data directory. */
  readonly hasFlock: boolean;
  /** See `HolderFields.localDisk`. */
  readonly localDisk?: boolean;
  readonly evicts: boolean;
  readonly system: LocalSystem;
}

export function heldBy(pid: number | undefined): Held {
  if (pid === undefined) return { kind: "held", holder: undefined };
  return { kind: "held", holder: `process ${pid}`, isSelf: pid === process.pid };
}

/**
 * Refuses the lock while a holder on another machine sends heartbeats. Its socket always looks dead
 * from this machine. If both see a local disk, the record stems from an earlier boot or a copy.
 */
export async function findRemoteHolder(contest: Contest): Promise<Held | undefined> {
  const remote = contest.records.filter(
    (record) => !isFromMachine(record, contest.machine) && !(record.localDisk && contest.localDisk),
  );
  if (remote.length === 0) return undefined;
  const lastMs = Math.max(...remote.map(({ changedMs }) => changedMs));
  return await heldIfBeating(contest, lastMs, heartbeatTimeoutMs);
}

/**
 * Refuses the lock unless the contender `name` has withdrawn or is proven dead. Removes the socket
 * of a dead contender.
 */
export async function judgeContender(contest: Contest, name: string): Promise<Held | undefined> {
  const { directory, id, machine, evicts, system } = contest;
  const path = `${directory}/${name}`;
  const socket = await socketBehind(path, system);
  const record = recordFor(contest.records, name);
  const isCopy = record !== undefined && isCopied(record, machine, system);
  const inquiry = { awaitsDecision: id < name, evicts: evicts && !isCopy };
  const status = await askOwner(socket, inquiry, system);
  let held: Held | undefined;
  if (status.kind === "alive") {
    if (!isCopy || status.pid === undefined) return heldBy(status.pid);
    // A copied pointer file or a hard link leads to the original directory's holder. That process
    // is running, so if this were the same directory under another mount, we would see its
    // heartbeat.
    held = await heldIfBeating(contest, record.changedMs, heartbeatTimeoutMs);
  } else if (status.kind === "refused") {
    if (!platformOf(system).refusalProvesDeath && !isCopy) {
      // The contender may have taken the lock since the records were read.
      const newest = recordFor(await readRecords(directory, system), name);
      if (mayBeAlive(contest, newest)) return heldBy(newest?.pid);
    }
  } else if (socket === path) {
    return undefined;
  } else if (!flockProvesDeath(contest, record)) {
    held = await heldIfHidden(contest, name);
  }
  if (held !== undefined) return held;
  await system.files.rm(path, { force: true });
  if (socket !== path && !isCopy) await removeSocket(socket, system);
  return undefined;
}

/**
 * A pointer file dangles if its owner is in a container with its own temporary directory, or if a
 * cleanup job removed the socket. If two contenders cannot see each other, the one with the higher
 * ID waits twice as long, and so sees the other's first heartbeat.
 */
async function heldIfHidden(contest: Contest, name: string): Promise<Held | undefined> {
  const { directory, id, system } = contest;
  const pointer = await system.files.lstat(`${directory}/${name}`).catch((error: unknown) => {
    if (!isMissing(error)) throw error;
  });
  if (pointer === undefined) return undefined;
  const timeoutMs = id < name ? heartbeatTimeoutMs : 2 * heartbeatTimeoutMs;
  return await heldIfBeating(contest, pointer.mtimeMs, timeoutMs);
}

async function heldIfBeating(
  { directory, id, system }: Contest,
  lastMs: number,
  timeoutMs: number,
): Promise<Held | undefined> {
  // Our own socket was just created, so its mtime gives the file system's current time.
  const { mtimeMs: nowMs } = await system.files.lstat(`${directory}/${id}`);
  const machine = await awaitHeartbeat(directory, { nowMs, lastMs }, timeoutMs, system);
  return machine === undefined
    ? undefined
    : { kind: "held", holder: `a process on the machine ${machine}` };
}

/** The recorded holder is dead if it held the `flock(2)` that we now hold. */
function flockProvesDeath(contest: Contest, record: HolderRecord | undefined): boolean {
  const { hasFlock, machine, system } = contest;
  if (!hasFlock || record?.flock !== true) return false;
  return isFromMachine(record, machine) && record.directory === system.pinned?.id;
}

/**
 * Whether the owner of a socket that refuses connections may still be alive, since on some systems
 * a stopped process with a full backlog also refuses them. A socket without a holder record belongs
 * to version 0.1.0 or to a process that never held the lock. Its owner must count as dead, or crash
 * recovery would be impossible.
 */
function mayBeAlive(contest: Contest, record: HolderRecord | undefined): boolean {
  if (record?.pid === undefined || flockProvesDeath(contest, record)) return false;
  const { system } = contest;
  // After a reboot the pid may belong to any program.
  const bootedMs = system.clock.wallMs() - uptime() * 1_000;
  return lastSignOfLifeMs(record, system) >= bootedMs && processExists(record.pid, system);
}
