import type { Bytes, TxnResult } from "@d-engine/client";
import { AbstractKvClient } from "@d-engine/client/internal";
import { EngineError, isEngineError, sleep } from "@d-engine/core";
import type { CoordinationClient } from "../coordination-client.js";
import { isPassing } from "../internal/passing-errors.js";
import { retryBackoff } from "../internal/retry-backoff.js";

/** The lease is never renewed; only its ID is needed. */
const leaseMs = 1_000;

/** How long to retry a claim while the cluster is unavailable. */
const timeoutMsDefault = 30_000;
/** Timeout per attempt, so that one lost response does not use up the whole timeout. */
const attemptMsMax = 5_000;

export interface ClaimOptions {
  /** How long the key stays claimed, measured from the call in cluster time. */
  readonly ttlMs: number;
  /**
   * How long to retry while the cluster is unavailable. A claim that is confirmed later than this
   * does not count.
   * @defaultValue 30000
   */
  readonly timeoutMs?: number | undefined;
}

/**
 * Returns whether this call is the first to claim `key`. The key stays claimed for `ttlMs`, even if
 * the claimant dies. Attempts whose response is lost are retried. The value identifies the
 * claimant, so a retry recognizes its own claim.
 *
 * Rejects with the error that prevented the claim. If an attempt may still be applied, the outcome
 * is unknown, and the key may end up claimed without any caller getting `true`.
 */
export async function claim(
  client: CoordinationClient,
  key: Bytes,
  { ttlMs, timeoutMs = timeoutMsDefault }: ClaimOptions,
): Promise<boolean> {
  const clock = AbstractKvClient.clockOf(client);
  const backoff = retryBackoff(clock);
  const calledMs = clock.nowMs();
  let id: string | undefined;
  /** The error from an earlier attempt that may still be applied. */
  let unknown: EngineError | undefined;
  for (;;) {
    try {
      id ??= await newClaimant(client);
      const sinceMs = clock.nowMs() - calledMs;
      const restMs = Math.max(1, Math.ceil(ttlMs - sinceMs));
      const result = await client
        .txn()
        .if({ key, exists: false })
        .then({ kind: "put", key, value: id, ttlMs: restMs })
        .else({ kind: "range", keys: key })
        .commit({ timeoutMs: Math.min(attemptMsMax, Math.max(1, timeoutMs - sinceMs)) });
      if (!result.succeeded && claimantOf(result) !== id) return false;
      if (clock.nowMs() - calledMs <= timeoutMs) return true;
      throw new EngineError(
        "OUTCOME_UNKNOWN",
        `the claim was not confirmed within ${timeoutMs} ms`,
      );
    } catch (error) {
      if (id !== undefined && isEngineError(error) && error.outcome === "unknown")
        unknown ??= error;
      const pauseMs = backoff.nextMs();
      const isOver = clock.nowMs() + pauseMs - calledMs >= timeoutMs;
      if (isOver || !isPassing(error)) throw unknown ?? error;
      await sleep(clock, pauseMs);
    }
  }
}

function claimantOf({ results }: TxnResult): string | undefined {
  const [found] = results;
  const value = found?.kind === "range" ? found.entries[0]?.value : undefined;
  return value && new TextDecoder().decode(value);
}

interface Claimant {
  readonly leaseId: Promise<number>;
  issued: number;
}

const ofClient = new WeakMap<CoordinationClient, Claimant>();

/**
 * Returns a cluster-wide unique ID, based on a lease ID because those are never reused. A random ID
 * would work too, but would make simulations nondeterministic. Costs one request per client.
 */
async function newClaimant(client: CoordinationClient): Promise<string> {
  let claimant = ofClient.get(client);
  if (claimant === undefined) {
    const granted = client.grantLease(leaseMs, { keepAlive: false });
    claimant = { leaseId: granted.then(({ id }) => id), issued: 0 };
    ofClient.set(client, claimant);
  }
  try {
    const leaseId = await claimant.leaseId;
    claimant.issued += 1;
    return `${leaseId}-${claimant.issued}`;
  } catch (error) {
    if (ofClient.get(client) === claimant) ofClient.delete(client);
    throw error;
  }
}
