import { EngineError, isEngineError } from "../../base/errors.ts";
import { sleep } from "../../base/timing/sleep.ts";
import { isFunction, isOptions } from "../../client/api/arguments/checks.ts";
import { declareCall } from "../../client/api/arguments/declare-call.ts";
import { AbstractKvClient } from "../../client/api/kv/abstract-kv-client.ts";
import type { KeyRecord } from "../../client/api/watch-types.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { firstMajority } from "../internal/first-majority.ts";
import { isPassing } from "../internal/passing-errors.ts";
import { retryBackoff } from "../internal/retry-backoff.ts";
import { underLock } from "../internal/scopes.ts";
import { ACQUIRE_CHECKS, type AcquireOptions, acquire } from "../lock/acquire.ts";
import type { Lock } from "../lock/held.ts";
import { type Check, type Codec, checked, jsonCodec } from "../map/codec.ts";
import { gateOf } from "../promised/start-gate.ts";
import { QueueKeys } from "../queue/queue-keys.ts";
import { isCheck, isCodec, recipeChecks } from "../recipe-checks.ts";
import { recipePrefix } from "../recipe-keys.ts";
import { runningOn } from "../recipe-ports.ts";
import { checkIn, type Validator } from "../validate/validator.ts";

/** Options for `once`. */
export interface OnceOptions<T> extends AcquireOptions {
  /**
   * How the result is stored as bytes.
   * @defaultValue JSON
   */
  readonly codec?: Codec;
  /** Validates the stored result before it is returned. */
  readonly schema?: Validator<T> | Check<T>;
  /** Another name for `schema`. */
  readonly check?: Validator<T> | Check<T>;
}

const checkOnce = declareCall("once", {
  ...recipeChecks,
  work: isFunction,
  options: isOptions<OnceOptions<unknown>>({
    ...ACQUIRE_CHECKS,
    codec: isCodec,
    schema: isCheck,
    check: isCheck,
  }),
});

/**
 * Runs `work` once and stores its result permanently under `name`. The first caller runs `work`
 * while the others wait, and all callers get the same result, even after the whole cluster
 * restarts. If `work` rejects, nothing is stored and the next caller runs it. On a member of a cluster
 * that has just started, the call first waits until a majority is running.
 *
 * At most one process runs `work` at a time (see `Held` for the exceptions). If that process dies
 * or freezes, another process runs `work` again, so side effects on other systems can happen more
 * than once. Protect them with `lock.token`. The result never changes once any caller has received
 * it.
 *
 * @example
 * const schema = await once(client, "migration-42", async (lock) => {
 *   await migrate({ signal: lock.signal, fencingToken: lock.token });
 *   return { version: 42 };
 * });
 * @throws EngineError `WAIT_TIMEOUT`, `LOCK_LOST`, or the error with which the cluster rejects the
 *   request. Also rethrows errors from `work`.
 */
export async function once<T>(
  client: CoordinationClient | PromiseLike<CoordinationClient>,
  name: string,
  work: (lock: Lock) => Promise<T> | T,
  options: OnceOptions<T> = {},
): Promise<T> {
  checkOnce({ client, name, work, options });
  if ("then" in client)
    return await gateOf(client).call(options, (given, left) => once(given, name, work, left));
  return await runningOn(client, () => runOnce(client, name, work, options));
}

async function runOnce<T>(
  client: CoordinationClient,
  name: string,
  work: (lock: Lock) => Promise<T> | T,
  options: OnceOptions<T>,
): Promise<T> {
  const { codec = jsonCodec, signal } = options;
  const check = checkIn("once", options);
  const key = `${recipePrefix("once", name)}result`;
  const decode = ({ value }: KeyRecord): T => checked(check, codec.decode(value));
  const starting = firstMajority(client, options);
  if (starting !== undefined) await starting;
  const before = await resultOf(client, key, options);
  if (before !== undefined) return decode(before);

  const stopWaiting = new AbortController();
  const asked =
    signal === undefined ? stopWaiting.signal : AbortSignal.any([signal, stopWaiting.signal]);
  const watched = watchResult(client, key, asked);
  void watched.then((record) => {
    if (record !== undefined) stopWaiting.abort(new ResultArrived(record));
  });
  try {
    const keys = new QueueKeys("once", name, 1);
    const hold = await acquire({
      client,
      name,
      keys,
      value: "",
      mode: "wait",
      options: { ...options, signal: asked },
    });
    try {
      const found = await resultOf(client, key, options);
      if (found !== undefined) return decode(found);
      const result = await underLock(work, hold);
      return decode(await storeResult(client, hold, key, codec.encode(result)));
    } finally {
      await hold.release();
    }
  } catch (error) {
    if (stopWaiting.signal.reason instanceof ResultArrived && !signal?.aborted) {
      return decode(stopWaiting.signal.reason.record);
    }
    throw error;
  } finally {
    stopWaiting.abort(new EngineError("CLOSED", "the wait for the result was canceled"));
  }
}

/** The abort reason used when another process stores the result first. */
class ResultArrived {
  readonly record: KeyRecord;

  constructor(record: KeyRecord) {
    this.record = record;
  }
}

async function resultOf(
  client: CoordinationClient,
  key: string,
  { signal, timeoutMs }: AcquireOptions,
): Promise<KeyRecord | undefined> {
  const bounds = { ...(signal && { signal }), ...(timeoutMs !== undefined && { timeoutMs }) };
  return (await client.range(key, { ...bounds, consistency: "linearizable" })).entries[0];
}

/** Watches for the result. Returns `undefined` on cancellation or a permanent watch failure. */
async function watchResult(
  client: CoordinationClient,
  key: string,
  signal: AbortSignal,
): Promise<KeyRecord | undefined> {
  const clock = AbstractKvClient.clockOf(client);
  const backoff = retryBackoff(clock);
  for (;;) {
    try {
      for await (const { events } of client.watch(key, { signal })) {
        const [event] = events;
        if (event?.kind === "put") return event.record;
      }
      return undefined;
    } catch (error) {
      if (signal.aborted || !isPassing(error)) return undefined;
    }
    // The watch can miss an earlier write, so the caller checks again after acquiring the lock.
    await sleep(clock, backoff.nextMs(), { signal }).catch(() => undefined);
  }
}

/**
 * Stores the result unless one exists, and returns the stored result. Retries until the outcome is
 * known, which is safe because only the first write has any effect.
 */
async function storeResult(
  client: CoordinationClient,
  hold: Lock,
  key: string,
  value: ReturnType<Codec["encode"]>,
): Promise<KeyRecord> {
  const clock = AbstractKvClient.clockOf(client);
  const backoff = retryBackoff(clock);
  for (;;) {
    try {
      const { results } = await hold
        .txn()
        .if({ key, exists: false })
        .then({ kind: "put", key, value }, { kind: "range", keys: key })
        .else({ kind: "range", keys: key })
        .commit();
      const stored = results.flatMap((one) => (one.kind === "range" ? one.entries : []))[0];
      if (stored !== undefined) return stored;
      throw new EngineError("INVALID_RESPONSE", "the response did not include the stored result");
    } catch (error) {
      if (isEngineError(error, "LOCK_LOST")) {
        // An earlier attempt whose response was lost may have stored the result.
        const stored = await resultOf(client, key, {});
        if (stored !== undefined) return stored;
      }
      if (!isPassing(error)) throw error;
    }
    await sleep(clock, backoff.nextMs(), { signal: hold.signal }).catch(() => undefined);
  }
}
