import { EngineError } from "../../base/errors.ts";
import { BLOCKED_MS_MAX } from "../../client/api/kv/standby.ts";
import type { GuestDirectory } from "../../member/server/local/guest-directory.ts";
import { mentionsOldProcess, oldProcessError } from "../../member/server/local/old-processes.ts";
import { thisPlatform } from "../../platform/this-platform.ts";
import {
  askLockHolder,
  hasHiddenContender,
  type LockHolder,
  lockHolder,
} from "../../store/storage/node/lock-holder.ts";
import { HostProbe } from "./host-probe.ts";
import type { NewHost } from "./new-host.ts";
import { unresponsiveHostMessage } from "./silent-host.ts";
import { SuspensionProbe } from "./suspension-probe.ts";

/** A host that has not responded for this long is considered suspended or blocked. */
const frozenMs = 10_000;
/** How long to wait for a host that writes no holder record, such as version 0.1.0. */
const unknownMs = 30_000;
const askMs = 1_000;

/** How long a process waits for a host that does not respond (rule: blocked-host). */
export type Patience =
  /** A command, whose user is waiting. */
  | "short"
  /** A start, which fails if the host is suspended or blocked for too long. */
  | "whileBlocked"
  /** A process that has been served before. */
  | "endless";

export interface ReachOptions {
  /** Names the directory in messages. */
  readonly dataDir: string;
  readonly patience: Patience;
  readonly warn: (message: string) => void;
}

/**
 * Waits until the host responds, and returns its holder record, if any. Warns once if the host is
 * frozen or too old to accept guests.
 *
 * @throws EngineError `DATA_DIR_LOCKED` if the patience ends; `VERSION_MISMATCH` if the host runs a
 *   release before 0.6.0
 */
export async function reachHost(
  directory: GuestDirectory,
  signal: AbortSignal,
  newHost: NewHost,
  options: ReachOptions,
): Promise<LockHolder | undefined> {
  const { lockDirectory, system, link } = directory;
  const { dataDir, patience, warn } = options;
  const client = link.client(askMs);
  const probe = HostProbe.of(directory, signal);
  const suspension = new SuspensionProbe();
  const forget = newHost.onResponse(() => client.retryNow());
  let explainedMs = system.clock.nowMs();
  try {
    for (let isReported = false; ;) {
      const hasAnswered = await client.refresh({ timeoutMs: askMs, signal }).then(
        () => true,
        // The host cannot tell its guests apart, so it refuses all while an old one is waiting.
        mentionsOldProcess,
      );
      signal.throwIfAborted();
      const holder = await lockHolder(lockDirectory, system);
      if (hasAnswered && holder?.isOld) throw oldProcessError(holder.pid, dataDir);
      if (hasAnswered) return holder;
      // A holder whose event loop runs is loading the store or closing, which may take any time.
      const silentMs = probe.poll();
      const suspendedMs =
        patience === "whileBlocked" ? await suspension.poll(directory, holder?.pid) : 0;
      if (holder !== undefined || silentMs > 0) explainedMs = system.clock.nowMs();
      const isOld = system.clock.nowMs() - explainedMs >= unknownMs;
      if (!isOld && silentMs + askMs < frozenMs) continue;
      if (isReported && patience === "endless") continue;
      const message = isOld
        ? await oldHostMessage(directory, dataDir)
        : unresponsiveHostMessage(holder, dataDir);
      const waits = !isOld && keepsWaiting(patience, silentMs, suspendedMs);
      if (!waits && patience !== "endless") throw new EngineError("DATA_DIR_LOCKED", message);
      if (!isReported) warn(message);
      isReported = true;
    }
  } finally {
    forget();
    await client.close();
  }
}

/** A suspension has its own limit, so the block that came before it does not count. */
function keepsWaiting(patience: Patience, silentMs: number, suspendedMs: number): boolean {
  return patience !== "short" && silentMs < BLOCKED_MS_MAX && suspendedMs + askMs < frozenMs;
}

async function oldHostMessage(directory: GuestDirectory, dataDir: string): Promise<string> {
  const who = (await askLockHolder(directory.lockDirectory, directory.system)) ?? "another process";
  return `${who} has ${dataDir} open and cannot share it: stop that process first, which may run a d-engine older than 0.6.0`;
}

/**
 * Whether another machine has the directory open. If the local socket responds, the host is local,
 * whatever the holder record says.
 */
export async function isHostRemote({ lockDirectory, system }: GuestDirectory): Promise<boolean> {
  const holder = await lockHolder(lockDirectory, system);
  if (holder === undefined || holder.isHere || holder.silentMs >= frozenMs) return false;
  return (await askLockHolder(lockDirectory, system)) === undefined;
}

/** A holder of the lock that accepts no connection. */
export interface HiddenHost {
  readonly sinceMs: number;
  readonly suspension: SuspensionProbe;
}

/**
 * Decides whether to keep waiting for a holder that accepts no connection. A process
 * that blocks just after taking the kernel lock, or just before releasing it, has no socket.
 *
 * @throws EngineError `DATA_DIR_LOCKED` if the patience ends
 */
export async function checkHiddenHost(
  directory: GuestDirectory,
  { sinceMs, suspension }: HiddenHost,
  { dataDir, patience }: ReachOptions,
): Promise<void> {
  const { lockDirectory, system } = directory;
  const hiddenMs = system.clock.nowMs() - sinceMs;
  if (patience === "endless" || hiddenMs < askMs) return;
  const suspendedMs = await suspension.poll(directory, undefined);
  if (hiddenMs < frozenMs) return;
  const mayBeBlocked = !(await hasHiddenContender(lockDirectory, system));
  if (mayBeBlocked && keepsWaiting(patience, hiddenMs, suspendedMs)) return;
  const holder = await lockHolder(lockDirectory, system);
  const message =
    holder === undefined
      ? `another process has locked ${dataDir} and is not responding: ` +
        `${thisPlatform().lockedAdvice(dataDir)}; deleting lock files does not release the lock`
      : unresponsiveHostMessage(holder, dataDir);
  throw new EngineError("DATA_DIR_LOCKED", message);
}

/** Builds the error for a host whose socket this user has no permission to connect to. */
export async function otherUserError(
  { lockDirectory, system }: GuestDirectory,
  dataDir: string,
  cause: unknown,
): Promise<EngineError> {
  const holder = await lockHolder(lockDirectory, system).catch(() => undefined);
  const who = holder === undefined ? "a process" : `process ${holder.pid} (${holder.program})`;
  const message = `${who} has ${dataDir} open as a different user: ${thisPlatform().otherUserAdvice}`;
  return new EngineError("STORAGE_PERMISSION_DENIED", message, { cause });
}
