import { AbstractKvClient, declareCall, isFunction, isOptions } from "@d-engine/client/internal";
import { sleep } from "@d-engine/core";
import type { CoordinationClient } from "../coordination-client.js";
import { isPassing } from "../internal/passing-errors.js";
import { retryBackoff } from "../internal/retry-backoff.js";
import { recipeChecks } from "../recipe-checks.js";
import { campaign, ELECT_CHECKS, type ElectOptions } from "./elect.js";
import type { HeldLeadership, Leadership } from "./leadership.js";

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
}

const { timeoutMs: _, ...standing } = ELECT_CHECKS;
const checkRunAsLeader = declareCall("runAsLeader", {
  ...recipeChecks,
  work: isFunction,
  options: isOptions<RunAsLeaderOptions>({ ...standing, onLost: isFunction }),
});

/**
 * Runs `work` while this process is the leader of the election `name`. Call it in every process
 * that can do the work: one runs it while the others stand by.
 *
 * If this process loses leadership while `work` is running, the signal passed to `work` aborts
 * before another process can lead (see `Held` for the exceptions). Once `work` has finished, the
 * process becomes a candidate again. It also keeps retrying while no node is reachable.
 *
 * Resolves or rejects with the outcome of `work`, unless leadership was lost. If `options.signal`
 * aborts while the process is waiting, the call rejects with the signal's reason. If it aborts
 * while `work` is running, the abort is forwarded to `work`, whose outcome is returned.
 *
 * @example
 * await runAsLeader(
 *   client,
 *   "reports",
 *   async ({ signal, token }) => {
 *     while (!signal.aborted) await writeNextReport({ signal, fencingToken: token });
 *   },
 *   { value: "10.0.0.7:8080", signal: shutdown.signal },
 * );
 * @throws EngineError on errors that a retry cannot fix, such as missing permissions
 */
export async function runAsLeader<T>(
  client: CoordinationClient,
  name: string,
  work: (leadership: Leadership) => Promise<T> | T,
  options: RunAsLeaderOptions = {},
): Promise<T> {
  checkRunAsLeader({ client, name, work, options });
  for (;;) {
    const leadership = await campaignAgain(client, name, options);
    const tenure = await lead(leadership, work);
    if (tenure.kind === "ended") return tenure.result;
    const { token, signal } = leadership;
    options.onLost?.({ name, token, reason: signal.reason, failure: tenure.failure });
  }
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
