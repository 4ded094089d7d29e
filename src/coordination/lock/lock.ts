import { isFunction, isOptions } from "../../client/api/arguments/checks.ts";
import { declareCall } from "../../client/api/arguments/declare-call.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { heldByCaller } from "../internal/task.ts";
import { gateOf } from "../promised/start-gate.ts";
import { QueueKeys } from "../queue/queue-keys.ts";
import { recipeChecks } from "../recipe-checks.ts";
import { ACQUIRE_CHECKS, type AcquireOptions, acquire, whileHeld } from "./acquire.ts";
import type { Lock } from "./held.ts";

const options = isOptions<AcquireOptions>(ACQUIRE_CHECKS);
const checkWithLock = declareCall("withLock", { ...recipeChecks, work: isFunction, options });
const checkAcquireLock = declareCall("acquireLock", { ...recipeChecks, options });
const checkTryLock = declareCall("tryLock", { ...recipeChecks, options });

/**
 * Waits for the lock `name`, runs `work`, and releases the lock. Only one caller holds a lock at a
 * time, across all processes. Callers get the lock in the order in which they asked for it. They
 * wait without a limit, unless you set `timeoutMs` in milliseconds.
 *
 * Resolves to the result of `work`, or rejects with its error. The lock is not reentrant: if `work`
 * asks for the same lock, it deadlocks.
 *
 * A process can lose a lock, for example if it is frozen for about `ttlMs` (10 seconds by default).
 * `withLock` then rejects with `LOCK_LOST`, even if `work` has succeeded. Pass `lock.signal` to
 * everything that `work` calls. Unless the process is frozen, that signal aborts before another
 * process can get the lock. `Held` explains how `lock.token` protects other systems.
 *
 * A free lock takes one round trip to acquire and one to release. A client's first lock takes one
 * more, for a lease. Waiting involves no polling. On one machine, the release does not wait for the
 * disk. If the host dies before the release is on disk, this process releases the lock again.
 *
 * @example
 * await withLock(client, "invoices", async (lock) => {
 *   const invoices = await render({ signal: lock.signal });
 *   await upload(invoices, { fencingToken: lock.token });
 *   await lock.put("invoices/last", "2026-11");
 * });
 * @throws EngineError `WAIT_TIMEOUT` after `timeoutMs`; `LOCK_LOST` if the lock was lost before
 *   `work` finished; or the error with which the engine rejects the request
 */
export async function withLock<T>(
  client: CoordinationClient | PromiseLike<CoordinationClient>,
  name: string,
  work: (lock: Lock) => Promise<T> | T,
  options: AcquireOptions = {},
): Promise<T> {
  checkWithLock({ client, name, work, options });
  if ("then" in client)
    return await gateOf(client).call(options, (given, left) => withLock(given, name, work, left));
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
  client: CoordinationClient | PromiseLike<CoordinationClient>,
  name: string,
  options: AcquireOptions = {},
): Promise<Lock> {
  checkAcquireLock({ client, name, options });
  if ("then" in client)
    return await gateOf(client).call(options, (given, left) => acquireLock(given, name, left));
  const keys = new QueueKeys("lock", name, 1);
  return heldByCaller(await acquire({ client, name, keys, value: "", mode: "wait", options }));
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
  client: CoordinationClient | PromiseLike<CoordinationClient>,
  name: string,
  options: AcquireOptions = {},
): Promise<Lock | undefined> {
  checkTryLock({ client, name, options });
  if ("then" in client)
    return await gateOf(client).call(options, (given, left) => tryLock(given, name, left));
  const keys = new QueueKeys("lock", name, 1);
  return heldByCaller(await acquire({ client, name, keys, value: "", mode: "try", options }));
}
