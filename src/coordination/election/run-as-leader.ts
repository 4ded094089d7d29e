import { isEngineError } from "../../base/errors.ts";
import { sleep } from "../../base/timing/sleep.ts";
import { isBoolean, isFunction, isOptions } from "../../client/api/arguments/checks.ts";
import { declareCall } from "../../client/api/arguments/declare-call.ts";
import { AbstractKvClient } from "../../client/api/kv/abstract-kv-client.ts";
import { withCaller } from "../../client/api/traced.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { isPassing } from "../internal/passing-errors.ts";
import { retryBackoff } from "../internal/retry-backoff.ts";
import { registerCopy } from "../internal/running-copies.ts";
import { gateOf } from "../promised/start-gate.ts";
import { recipeChecks } from "../recipe-checks.ts";
import { runningOn, scopeOf } from "../recipe-ports.ts";
import { campaign, ELECT_CHECKS, type ElectOptions } from "./elect.ts";
import type { HeldLeadership, Leadership } from "./leadership.ts";

/** Describes how a leader lost leadership without resigning. */
export interface LeadershipLoss {
  readonly name: string;
  readonly token: number;
  /** The reason with which the work's signal was aborted. */
  readonly reason: unknown;
  /** The error that the work rejected with after the abort, or `undefined` if there was none. */
  readonly failure: unknown;
}

/** Options for `runAsLeader`. */
export interface RunAsLeaderOptions extends Omit<ElectOptions, "timeoutMs"> {
  /** Called if leadership was lost while the work was running, once the work has finished. */
  readonly onLost?: (loss: LeadershipLoss) => void;
  /**
   * Whether to stop other `runAsLeader` calls with this name in this process, such as the one that a
   * development server left running when it reloaded the module. They resolve to `undefined`.
   * @defaultValue false, which warns about such calls
   */
  readonly replace?: boolean;
}

const { timeoutMs: _, ...standing } = ELECT_CHECKS;
const checkRunAsLeader = declareCall("runAsLeader", {
  ...recipeChecks,
  work: isFunction,
  options: isOptions<RunAsLeaderOptions>({ ...standing, onLost: isFunction, replace: isBoolean }),
});

/**
 * Runs `work` in one process at a time. Call it with the same `name` in every process that can do
 * the work. One process becomes the leader and runs `work`, while the others wait. If the leader
 * dies, another process takes over within about `ttlMs`, which is 10 seconds by default.
 *
 * The call resolves to the result of `work`, or rejects with its error. Pass the `signal` that
 * `work` receives to everything that `work` calls. That signal aborts in these cases:
 *
 * - This process loses the leadership. The signal aborts before another process can lead; see
 *   `Held` for the exceptions. Once `work` has ended, this process waits to lead again, and the
 *   call stays pending. It also keeps trying while no node is reachable.
 * - `options.signal` aborts. The call still ends with the result or error of `work`. If this
 *   process was only waiting, the call rejects with the signal's reason.
 * - The engine closes. `engine.close()` waits for `work`, and another process takes over at once.
 *   The call resolves to the result of `work`. It resolves to `undefined` if this process was only
 *   waiting, or if `work` rejected because of the abort.
 *
 * @example
 * await runAsLeader(client, "reports", async ({ signal, token }) => {
 *   while (!signal.aborted) await writeNextReport({ signal, fencingToken: token });
 * });
 * @throws EngineError on errors that a retry cannot fix, such as missing permissions
 */
export async function runAsLeader<T>(
  client: CoordinationClient | PromiseLike<CoordinationClient>,
  name: string,
  work: (leadership: Leadership) => Promise<T> | T,
  options: RunAsLeaderOptions = {},
): Promise<T> {
  checkRunAsLeader({ client, name, work, options });
  if ("then" in client)
    return await gateOf(client).call(options, (given, left) =>
      runAsLeader(given, name, work, left),
    );
  const closing = scopeOf(client)?.stopReason;
  if (closing !== undefined) throw withCaller(closing);
  const { signal: given, replace = false, onLost, ...rest } = options;
  const ended = new AbortController();
  let stopReason: unknown;
  const { promise: done, resolve: onDone } = Promise.withResolvers<void>();
  const stop = (reason: unknown): Promise<void> => {
    stopReason ??= reason;
    forget();
    ended.abort(reason);
    return done;
  };
  const forward = (): void => ended.abort(given?.reason);
  if (given?.aborted) forward();
  else given?.addEventListener("abort", forward, { once: true });
  const forget = registerCopy({
    client,
    what: `runAsLeader ${JSON.stringify(name)}`,
    replace,
    stop,
  });
  try {
    return await runningOn(client, async () => {
      for (;;) {
        const leadership = await campaignAgain(client, name, { ...rest, signal: ended.signal });
        const tenure = await lead(leadership, work);
        if (tenure.kind === "ended") return tenure.result;
        if (stopReason !== undefined) throw stopReason;
        const { token, signal } = leadership;
        onLost?.({ name, token, reason: signal.reason, failure: tenure.failure });
      }
    });
  } catch (error) {
    // The released signature promises a `T`, which work that runs until shutdown does not have.
    if (stopReason !== undefined && isCausedBy(error, stopReason)) return undefined as T;
    throw error;
  } finally {
    forget();
    onDone();
    given?.removeEventListener("abort", forward);
  }
}

/** Whether `error` is how work usually reacts to an abort, or to an engine that has closed. */
function isCausedBy(error: unknown, reason: unknown): boolean {
  if (error === reason || isEngineError(error, "CLOSED")) return true;
  const { name, cause } = Object(error) as Partial<Error>;
  return name === "AbortError" || cause === reason;
}

type Tenure<T> =
  | { readonly kind: "ended"; readonly result: T }
  | { readonly kind: "lost"; readonly failure: unknown };

async function lead<T>(
  leadership: HeldLeadership,
  work: (leadership: Leadership) => Promise<T> | T,
): Promise<Tenure<T>> {
  let failure: unknown;
  try {
    const result = await work(leadership);
    if (!isLost(leadership)) return { kind: "ended", result };
  } catch (error) {
    if (!isLost(leadership)) throw error;
    failure = error;
  } finally {
    await leadership.resign();
  }
  return { kind: "lost", failure };
}

/** Uses `assertHeld`, because after a process stall the signal may not have aborted yet. */
function isLost(leadership: HeldLeadership): boolean {
  if (leadership.isResigned) return false;
  try {
    leadership.assertHeld();
    return false;
  } catch {
    return true;
  }
}

/** Campaigns until elected, retrying on transient errors. */
async function campaignAgain(
  client: CoordinationClient,
  name: string,
  options: RunAsLeaderOptions,
): Promise<HeldLeadership> {
  const clock = AbstractKvClient.clockOf(client);
  const backoff = retryBackoff(clock);
  for (;;) {
    try {
      return await campaign(client, name, options);
    } catch (error) {
      options.signal?.throwIfAborted();
      if (!isPassing(error)) throw error;
    }
    await sleep(clock, backoff.nextMs(), { signal: options.signal });
  }
}
