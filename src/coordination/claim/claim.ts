import { EngineError, isEngineError } from "../../base/errors.ts";
import { sleep } from "../../base/timing/sleep.ts";
import type { Bytes } from "../../client/api/client-types.ts";
import { AbstractKvClient } from "../../client/api/kv/abstract-kv-client.ts";
import type { TxnResult } from "../../client/api/kv/txn.ts";
import type { KeyRecord } from "../../client/api/watch-types.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { isPassing } from "../internal/passing-errors.ts";
import { retryBackoff } from "../internal/retry-backoff.ts";
import { programDateMsOf } from "../internal/test-date.ts";
import { internalsOf } from "../recipe-ports.ts";

/** The lease is never renewed; only its ID is needed. */
const leaseMs = 1_000;

/** How long to retry a claim while the cluster is unavailable. */
const timeoutMsDefault = 30_000;
/** Timeout per attempt, so that one lost response does not use up the whole timeout. */
const attemptMsMax = 5_000;

export interface ClaimOptions {
  /** How long the key stays claimed, measured from the call in real time. */
  readonly ttlMs: number;
  /** Remembers the caller's last claim, which its next one may replace at any time. */
  readonly own?: { value?: string } | undefined;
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
 * claimant, so a retry recognizes its own claim. It also holds the time at which the claim ends,
 * because the key's TTL stands still while the engine is stopped. Callers compare that time with
 * their own clocks, so the cluster's wall clock plays no part.
 *
 * Rejects with the error that prevented the claim. If an attempt may still be applied, the outcome
 * is unknown, and the key may end up claimed without any caller getting `true`.
 */
export async function claim(
  client: CoordinationClient,
  key: Bytes,
  { ttlMs, own, timeoutMs = timeoutMsDefault }: ClaimOptions,
): Promise<boolean> {
  const clock = AbstractKvClient.clockOf(client);
  const backoff = retryBackoff(clock);
  const calledMs = clock.nowMs();
  const dateMs = Math.floor(programDateMsOf(clock));
  let id: string | undefined;
  /** The revision of the ended claim to replace, or 0 if the key is expected to be free. */
  let modRevision = 0;
  /** The error from an earlier attempt that may still be applied. */
  let unknown: EngineError | undefined;
  for (;;) {
    try {
      id ??= `${await newClaimant(internalsOf(client).leaseOwner ?? client)} ${dateMs + ttlMs}`;
      const sinceMs = clock.nowMs() - calledMs;
      const restMs = Math.max(1, Math.ceil(ttlMs - sinceMs));
      const result = await client
        .txn()
        .if({ key, modRevision: { less: modRevision + 1 } })
        .then({ kind: "put", key, value: id, ttlMs: restMs })
        .else({ kind: "range", keys: key })
        .commit({ timeoutMs: Math.min(attemptMsMax, Math.max(1, timeoutMs - sinceMs)) });
      const found = result.succeeded ? undefined : claimIn(result);
      if (found !== undefined && found.value !== id) {
        if (dateMs < found.untilMs && found.value !== own?.value) return false;
        modRevision = found.modRevision;
        continue;
      }
      if (own !== undefined) own.value = id;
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

/** Claims of version 0.2.0 have no end time, and last until their TTL ends. */
function claimIn({ results: [found] }: TxnResult) {
  const record: KeyRecord | undefined = found?.kind === "range" ? found.entries[0] : undefined;
  const value = new TextDecoder().decode(record?.value);
  const untilMs = Number(value.split(" ")[1] ?? Number.POSITIVE_INFINITY);
  return {
    value,
    untilMs: Number.isNaN(untilMs) ? Number.POSITIVE_INFINITY : untilMs,
    modRevision: record?.modRevision ?? 0,
  };
}

interface Claimant {
  readonly leaseId: Promise<number>;
  issued: number;
}

const ofClient = new WeakMap<CoordinationClient, Claimant>();

/**
 * Returns a cluster-wide unique ID, based on a lease ID because those are never reused. A random ID
 * would work too, but would make simulations nondeterministic. Costs one request per engine.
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
