import { checkTimeout } from "../../base/check-timeout.ts";
import { EngineError, isEngineError } from "../../base/errors.ts";
import { abortable, sleep } from "../../base/timing/sleep.ts";
import { isFunction, isOptions } from "../../client/api/arguments/checks.ts";
import { declareCall } from "../../client/api/arguments/declare-call.ts";
import { CALL_CHECKS, type CallOptions } from "../../client/api/client-types.ts";
import { AbstractKvClient } from "../../client/api/kv/abstract-kv-client.ts";
import { restacked } from "../../client/api/traced.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { isPassing } from "../internal/passing-errors.ts";
import { spread } from "../internal/retry-backoff.ts";
import { underTransaction } from "../internal/scopes.ts";
import { gateOf } from "../promised/start-gate.ts";
import { isClient } from "../recipe-checks.ts";
import { pausedMsOf, runningOn } from "../recipe-ports.ts";
import { Attempt } from "./attempt.ts";
import type { Carrier } from "./shared-commits.ts";
import type { Transaction } from "./transaction.ts";
import { Turn } from "./turn.ts";

/** Options for `transact`. */
export interface TransactOptions extends CallOptions {
  /**
   * How long to keep retrying after conflicts, in milliseconds. It does not interrupt an attempt,
   * and leaves each of its calls at least two seconds.
   * @defaultValue 30000
   */
  readonly timeoutMs?: number;
}

const checkTransact = declareCall("transact", {
  client: isClient,
  work: isFunction,
  options: isOptions<TransactOptions>(CALL_CHECKS),
});

export const TRANSACT_TIMEOUT_MS = 30_000;
/** A commit that got only the rest of a short timeout would often have an unknown outcome. */
const callMsMin = 2_000;
/** The delay after a conflict without a turn is random, up to a ceiling that doubles between these two. */
const ceilingMs = { first: 2, max: 500 };

/**
 * Runs `work` as a transaction, and resolves to its result. All writes through `tx` are committed
 * together. If `work` throws, nothing is written.
 *
 * Transactions are serializable: they act as if they ran one after another. If something that
 * `work` has read changes before the commit, `work` runs again. That includes ranges, and keys that
 * were missing. Transactions that conflict take turns, so `work` also runs again if it would overtake
 * one that is waiting. It must therefore have no side effects except through `tx`. The retries end
 * after `timeoutMs`, which is 30 seconds by default.
 *
 * In a cluster, the first attempt reads this machine's copy of the store. If that was out of date,
 * its result or error is discarded, and `work` runs again.
 *
 * By default, a transaction may read 10,000 keys and write 10,000 keys; see the setting
 * `txnOperationsMax`. A range counts as two keys, whatever its size.
 *
 * A transaction is never retried if its commit may have taken effect. With a `SharedEngine` or a
 * session, the outcome of a commit is unknown only if the engine stays unreachable.
 *
 * @example
 * await transact(client, async (tx) => {
 *   const [from, to] = await Promise.all([tx.getString("cents/ann"), tx.getString("cents/bob")]);
 *   if (Number(from ?? 0) < 500) throw new Error("not enough money");
 *   tx.put("cents/ann", String(Number(from) - 500));
 *   tx.put("cents/bob", String(Number(to ?? 0) + 500));
 * });
 * @throws EngineError `WAIT_TIMEOUT` if every attempt conflicted, which leaves nothing written;
 *   `OUTCOME_UNKNOWN` if the commit got no response; or any error of a read or of `work`
 */
export async function transact<T>(
  client: CoordinationClient | PromiseLike<CoordinationClient>,
  work: (tx: Transaction) => Promise<T> | T,
  options: TransactOptions = {},
): Promise<T> {
  checkTransact({ client, work, options });
  if ("then" in client)
    return await gateOf(client).call(options, (given, left) => transact(given, work, left));
  return await transactWith(client, work, options);
}

/** Like `transact`, with checked arguments. `carrier` sends the commit of the first attempt. */
export async function transactWith<T>(
  client: CoordinationClient,
  work: (tx: Transaction) => Promise<T> | T,
  options: TransactOptions | undefined,
  carrier?: Carrier,
): Promise<T> {
  const { signal, timeoutMs: given } = options ?? {};
  const timeoutMs = checkTimeout(given ?? TRANSACT_TIMEOUT_MS);
  const clock = AbstractKvClient.clockOf(client);
  const nowMs = (): number => clock.nowMs() - (given === undefined ? pausedMsOf(client) : 0);
  const deadlineMs = nowMs() + timeoutMs;
  // Without an explicit timeout, each call has the client's usual one.
  const bounds = (): CallOptions => ({
    ...(signal && { signal }),
    ...(given !== undefined && { timeoutMs: Math.max(callMsMin, deadlineMs - clock.nowMs()) }),
  });
  return await runningOn(client, async () => {
    const turn = new Turn(client);
    try {
      for (let attempts = 1, delays = 0; ; attempts++) {
        signal?.throwIfAborted();
        turn.beginAttempt();
        const attempt = new Attempt(client, bounds, turn, attempts === 1);
        const done = await runAttempt(attempt, work, signal, attempts === 1 ? carrier : undefined);
        if (done !== undefined) return done.result;
        // This member may just have lagged, or a carrier have held the commit. Neither is a reason to wait.
        if (attempt.isUnconfirmed || (attempts === 1 && carrier !== undefined)) continue;
        const ceiling = turn.retryNow
          ? 0
          : Math.min(ceilingMs.max, ceilingMs.first * 2 ** delays++);
        const delayMs = ceiling * spread(clock.nowMs() + conflictsOf(client));
        if (nowMs() + delayMs >= deadlineMs) throw tooManyConflicts(attempts, timeoutMs);
        if (!turn.retryNow) await sleep(clock, delayMs, { signal });
      }
    } finally {
      void turn.end();
    }
  });
}

/** Resolves to `undefined` after a conflict. */
async function runAttempt<T>(
  attempt: Attempt,
  work: (tx: Transaction) => Promise<T> | T,
  signal: AbortSignal | undefined,
  carrier: Carrier | undefined,
): Promise<{ readonly result: T } | undefined> {
  let result: T;
  try {
    const run = async (): Promise<T> => {
      const returned = await underTransaction(work, attempt);
      await attempt.validated();
      return returned;
    };
    result = await abortable(run(), signal);
  } catch (error) {
    attempt.end();
    if (attempt.isStale || (await isDueToLag(attempt, error, signal))) return undefined;
    throw error === signal?.reason ? error : restacked(error);
  }
  attempt.end();
  try {
    return !attempt.isStale && (await attempt.commit(carrier)) ? { result } : undefined;
  } catch (error) {
    if (await isDueToLag(attempt, error, signal)) return undefined;
    throw error;
  }
}

/** Whether an attempt that has had no effect may have failed only because it read stale data. */
async function isDueToLag(
  attempt: Attempt,
  error: unknown,
  signal: AbortSignal | undefined,
): Promise<boolean> {
  if (!attempt.isUnconfirmed || signal?.aborted) return false;
  if (isPassing(error) || (isEngineError(error) && error.outcome === "unknown")) return false;
  return !(await attempt.confirm());
}

const conflicts = new WeakMap<CoordinationClient, number>();

/** Counts a conflict. The count separates the delays of calls that fail at the same instant. */
function conflictsOf(client: CoordinationClient): number {
  const count = (conflicts.get(client) ?? 0) + 1;
  conflicts.set(client, count);
  return count;
}

function tooManyConflicts(attempts: number, timeoutMs: number): EngineError {
  const what = `the transaction conflicted with other writes in all ${attempts} attempts within ${timeoutMs} ms`;
  return new EngineError(
    "WAIT_TIMEOUT",
    `${what}; read fewer keys, take a lock, or raise timeoutMs`,
  );
}
