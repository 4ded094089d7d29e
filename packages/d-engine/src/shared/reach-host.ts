import { EngineError } from "@d-engine/core";
import { thisPlatform } from "@d-engine/platform";
import { askLockHolder, type LockHolder, lockHolder } from "@d-engine/server";
import type { GuestDirectory } from "@d-engine/server/internal";
import type { NewHost } from "./new-host.js";
import { unresponsiveHostMessage } from "./silent-host.js";

/** A host with no heartbeat for this long is considered suspended or blocked. */
export const frozenMs = 10_000;
/** How long to wait for a host that writes no holder record, such as version 0.1.0. */
const unknownMs = 30_000;
const askMs = 1_000;

interface ReachOptions {
  readonly onFrozen?: ((message: string) => void) | undefined;
  readonly newHost?: NewHost;
}

/**
 * Waits until the host responds, and returns its holder record, if any. `dataDir` is only for
 * messages. If the host is frozen or too old to accept guests, `onFrozen` is called once.
 *
 * @throws EngineError `DATA_DIR_LOCKED` in that case if there is no `onFrozen`
 */
export async function reachHost(
  directory: GuestDirectory,
  dataDir: string,
  signal: AbortSignal,
  { onFrozen, newHost }: ReachOptions = {},
): Promise<LockHolder | undefined> {
  const { lockDirectory, system, link } = directory;
  const client = link.client(askMs);
  const sinceMs = system.clock.nowMs();
  const forget = newHost?.onResponse(() => client.retryNow());
  try {
    for (let isReported = false; ; ) {
      const hasAnswered = await client.refresh({ timeoutMs: askMs, signal }).then(
        () => true,
        () => false,
      );
      signal.throwIfAborted();
      const holder = await lockHolder(lockDirectory, system);
      if (hasAnswered) return holder;
      // The first holder record that we read may belong to a dead host, whose successor is about to
      // overwrite it.
      const waitedMs = system.clock.nowMs() - sinceMs;
      const silentMs = Math.min(waitedMs, holder?.silentMs ?? waitedMs - unknownMs + frozenMs);
      if (silentMs < frozenMs || isReported) continue;
      const message = holder
        ? unresponsiveHostMessage(holder, dataDir)
        : await oldHostMessage(directory, dataDir);
      if (onFrozen === undefined) throw new EngineError("DATA_DIR_LOCKED", message);
      onFrozen(message);
      isReported = true;
    }
  } finally {
    forget?.();
    await client.close();
  }
}

async function oldHostMessage(directory: GuestDirectory, dataDir: string): Promise<string> {
  const who = (await askLockHolder(directory.lockDirectory, directory.system)) ?? "another process";
  return `${who} has ${dataDir} open and cannot share it: stop that process, or upgrade it if it runs d-engine 0.1.0`;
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

/** Builds the error for a locked directory whose holder accepts no connections. */
export async function hiddenHostError(
  { lockDirectory, system }: GuestDirectory,
  dataDir: string,
): Promise<EngineError> {
  const holder = await lockHolder(lockDirectory, system);
  const message =
    holder === undefined
      ? `another process has locked ${dataDir} and is not responding: ` +
        `${thisPlatform().lockedAdvice(dataDir)}; deleting lock files does not release the lock`
      : unresponsiveHostMessage(holder, dataDir);
  return new EngineError("DATA_DIR_LOCKED", message);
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
