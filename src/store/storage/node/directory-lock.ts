import { sleep } from "../../../base/timing/sleep.ts";
import type { KernelLock } from "../../../platform/platform.ts";
import type { Held } from "../file-system.ts";
import { HeldLock, HOST_SOCKET_NAME } from "./held-lock.ts";
import { isCopied, readRecords, recordFor } from "./holder-record.ts";
import { type LocalSystem, localSystem, platformOf } from "./local-system.ts";
import { findRemoteHolder, heldBy, judgeContender } from "./lock-contender.ts";
import { isOnLocalDisk, LockHeartbeat } from "./lock-heartbeat.ts";
import { askOwner } from "./lock-inquiry.ts";
import { socketBehind } from "./lock-pointer.ts";
import { LockSocket, listContenders } from "./lock-socket.ts";
import { unfinishedSocket } from "./named-socket.ts";
import { isDead } from "./probe-socket.ts";
import { type Machine, thisMachine } from "./this-machine.ts";

interface Locked {
  readonly kind: "locked";
  readonly lock: HeldLock;
}

export interface LockOptions {
  /** Defaults to the machine that this process runs on. */
  readonly machine?: Machine | undefined;
  /** False if the directory is known not to support sockets. */
  readonly takesSockets?: boolean;
  readonly system?: LocalSystem;
  /** Tries to take the kernel lock. The default does not know the data directory; see `LockTarget`. */
  readonly takeKernelLock?: (() => Promise<KernelLock | "held">) | undefined;
  /** Marks the holder as short-lived, like a CLI command. Called when an engine wants the lock. */
  readonly onYield?: (() => void) | undefined;
}

/**
 * These delays add up to 2.5 s, enough for the lock holder to notice that its files are gone and
 * restore them.
 */
const retryDelaysMs = [5, 10, 20, 40, 75, 150, 200, 250, 250, 250, 250, 250, 250, 250, 250];

/**
 * Locks a directory in two steps. The kernel lock (`Platform.lock`) excludes processes running
 * this version, whatever happens to the files. The socket protocol excludes older versions, and is
 * the fallback on systems without a kernel lock. Its sockets also let other processes identify the
 * holder and wait for it to exit.
 *
 * Each contender listens under a random name and *then* looks for other contenders. Names are never
 * reused, so a dead contender's socket can be removed without a race. When two start concurrently,
 * the later one sees the earlier one. If both see each other, the higher name withdraws:
 *
 *     1. listen as `<any>.new`, and rename that to `<id>`
 *     2. probe every other `<id>`, and remove those that are proven dead
 *     3. if a lower id is alive, withdraw; if a higher one is, wait until it holds the lock or withdraws
 *     4. if no other is alive, the lock is ours
 *
 * If the directory does not support sockets, `<id>` is a file that points to one
 * (`lock-pointer.ts`).
 */
export async function lockDirectory(
  directory: string,
  options: LockOptions = {},
): Promise<Locked | Held> {
  const { system = localSystem } = options;
  const { takeKernelLock = () => platformOf(system).lock({ lockDirectory: directory }) } = options;
  const attempt = await attemptOn(directory, options);
  for (const delayMs of retryDelaysMs) {
    const held = await findLiveContender(attempt);
    if (held !== undefined) return held;
    const kernelLock = await takeKernelLock();
    if (kernelLock !== "held") return await contend(attempt, kernelLock);
    // The process that holds the kernel lock has lost its socket, or is about to either publish a
    // socket or release the lock.
    await sleep(system.clock, delayMs);
  }
  return heldBy(undefined);
}

/** Runs only the first step of `lockDirectory`, which finds a live holder and changes no file. */
export async function findHolder(
  directory: string,
  options: LockOptions,
): Promise<Held | undefined> {
  return await findLiveContender(await attemptOn(directory, options));
}

async function attemptOn(directory: string, options: LockOptions): Promise<Attempt> {
  const { system = localSystem } = options;
  const machine = options.machine ?? (await thisMachine(system));
  const [evicts, isThisMachine] = [options.onYield === undefined, options.machine === undefined];
  return { ...options, directory, machine, isThisMachine, system, evicts };
}

interface Attempt extends LockOptions {
  readonly directory: string;
  readonly machine: Machine;
  readonly isThisMachine: boolean;
  readonly system: LocalSystem;
  readonly evicts: boolean;
}

/**
 * Checks for a live lock holder, which is the common case, without changing any files. If a socket
 * responds, its owner is on this machine, whatever the holder record says.
 */
async function findLiveContender(attempt: Attempt): Promise<Held | undefined> {
  const { directory, machine, evicts, system } = attempt;
  const names = await listContenders(directory, system);
  const records = names.length === 0 ? [] : await readRecords(directory, system);
  for (const name of names) {
    const record = recordFor(records, name);
    if (record !== undefined && isCopied(record, machine, system)) continue;
    const socket = await socketBehind(`${directory}/${name}`, system);
    const status = await askOwner(socket, { awaitsDecision: false, evicts }, system);
    if (status.kind === "alive") return heldBy(status.pid);
  }
  return undefined;
}

async function contend(attempt: Attempt, kernelLock: KernelLock): Promise<Locked | Held> {
  const { directory, machine, system } = attempt;
  const id = system.drawName();
  const { hasFlock } = kernelLock;
  let socket: LockSocket | undefined;
  let lock: HeldLock | undefined;
  try {
    socket = await LockSocket.publish(directory, id, attempt);
    // A caller that names the machine has said nothing about its disks.
    const localDisk = attempt.isThisMachine && isOnLocalDisk(directory, system);
    const records = await readRecords(directory, system);
    const contest = { ...attempt, id, hasFlock, localDisk, records };
    let held = await findRemoteHolder(contest);
    for (const name of await listContenders(directory, system)) {
      if (name !== id) held ??= await judgeContender(contest, name);
    }
    if (held !== undefined) return held;
    socket.hold();
    await removeLeftovers(directory, system);
    const record = { machine, lock: id, flock: hasFlock, localDisk };
    const heartbeat = await LockHeartbeat.start(directory, record, system);
    lock = new HeldLock({ directory, id, system, socket, heartbeat, kernelLock });
    return { kind: "locked", lock };
  } finally {
    if (lock === undefined) await Promise.resolve(socket?.close()).finally(kernelLock.release);
  }
}

/**
 * Removes unfinished files, which their owner will recreate if it is still alive. Also removes the
 * previous host's socket, which in a copied directory may lead to the original directory's host.
 */
async function removeLeftovers(directory: string, system: LocalSystem): Promise<void> {
  for (const name of await system.files.readdir(directory)) {
    const path = `${directory}/${name}`;
    const isUnfinished = name.endsWith(unfinishedSocket) || name.endsWith(".tmp");
    if (!isUnfinished && name !== HOST_SOCKET_NAME) continue;
    // Windows may keep a deleted file's name while it is open, so its owner could not recreate it.
    const mayBeOpen = platformOf(system).socketsAreFiles && name.endsWith(unfinishedSocket);
    if (!mayBeOpen || (await isDead(path, system))) await system.files.rm(path, { force: true });
  }
}
