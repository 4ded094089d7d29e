import { declareCall, isFunction, isOptions } from "@d-engine/client/internal";
import type { CoordinationClient } from "../coordination-client.js";
import { QueueKeys } from "../queue/queue-keys.js";
import { recipeChecks } from "../recipe-checks.js";
import { ACQUIRE_CHECKS, type AcquireOptions, acquire, whileHeld } from "./acquire.js";
import type { Lock } from "./held.js";

const options = isOptions<AcquireOptions>(ACQUIRE_CHECKS);
const checkWithLock = declareCall("withLock", { ...recipeChecks, work: isFunction, options });
const checkAcquireLock = declareCall("acquireLock", { ...recipeChecks, options });
const checkTryLock = declareCall("tryLock", { ...recipeChecks, options });

/**
 * Runs `work` while holding the lock `name`, which only one process can hold at a time. Waiters get
 * the lock in the order they asked for it. A free lock takes one round trip to acquire and one to
 * release, plus one for the client's first lease. Waiting involves no polling. On one machine, the
 * release does not wait for the disk; if the host dies just then, this process repeats it.
 *
 * Resolves or rejects with the outcome of `work`. If the lock was lost before `work` finished,
 * rejects with `LOCK_LOST` even if `work` succeeded. The lock is not reentrant: `work` deadlocks if
 * it requests the same lock.
 *
 * Pass `lock.signal` to everything that `work` calls. Unless this process is frozen, the signal
 * aborts before another process can get the lock. See `Held` for how to protect other systems with
 * `lock.token`.
 *
 * @example
 * await withLock(client, "invoices", async (lock) => {
 *   const invoices = await render({ signal: lock.signal });
 *   await archive.upload(invoices, { fencingToken: lock.token });
 *   await lock.put("invoices/last", "2026-11");
 * });
 * @throws EngineError `WAIT_TIMEOUT`, `LOCK_LOST`, or the error with which the cluster rejects the
 *   request
 */
export async function withLock<T>(
  client: CoordinationClient,
  name: string,
  work: (lock: Lock) => Promise<T> | T,
  options: AcquireOptions = {},
): Promise<T> {
  checkWithLock({ client, name, work, options });
  const keys = new QueueKeys("lock", name, 1);
  return await whileHeld({ client, name, keys, value: "", mode: "wait", options }, work);
}

/**
 * Waits for the lock `name` and returns it. Release it with `await using` or `release`; no other
 * process can get it until then. Only `lock.signal` reports a lost lock, so prefer `withLock` when
 * the work fits in one function. The guarantees are the same as for `withLock`.
 *
 * @example
 * await using lock = await acquireLock(client, "invoices", { timeoutMs: 5_000 });
 * await render({ signal: lock.signal });
 * @throws EngineError `WAIT_TIMEOUT`, or the error with which the cluster rejects the request
 */
export async function acquireLock(
  client: CoordinationClient,
  name: string,
  options: AcquireOptions = {},
): Promise<Lock> {
  checkAcquireLock({ client, name, options });
  const keys = new QueueKeys("lock", name, 1);
  return await acquire({ client, name, keys, value: "", mode: "wait", options });
}

/**
 * Acquires the lock `name` if it is free and has no waiters, and returns `undefined` otherwise.
 * Release it with `await using` or `release`. The guarantees are the same as for `withLock`.
 *
 * @example
 * await using lock = await tryLock(client, "invoices");
 * if (lock !== undefined) await render({ signal: lock.signal });
 * @throws EngineError `WAIT_TIMEOUT` if the cluster does not respond in time, or the error with
 *   which it rejects the request
 */
export async function tryLock(
  client: CoordinationClient,
  name: string,
  options: AcquireOptions = {},
): Promise<Lock | undefined> {
  checkTryLock({ client, name, options });
  const keys = new QueueKeys("lock", name, 1);
  return await acquire({ client, name, keys, value: "", mode: "try", options });
}
