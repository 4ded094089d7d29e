import type { WorkerOptions } from "bullmq";
import type { EngineClient } from "../../../client/api/engine-client.ts";
import { BLOCKED_MS_MAX } from "../../../client/api/kv/standby.ts";
import { internalsOf } from "../../../coordination/recipe-ports.ts";
import type { LeaseTerms } from "../../../jobs/core/lease-share.ts";
import { numberOf } from "../numbers.ts";

export const TTL_MS_DEFAULT = 10_000;
const lockMsDefault = 30_000;
const ttlMsMax = 7 * 24 * 3_600_000;

/** For how long a worker keeps its jobs without a sign of life. */
export interface LockTerms {
  readonly lease: LeaseTerms;
  /** BullMQ's `lockDuration`. */
  readonly lockMs: number;
  /** How much longer a lock lasts while the worker's lease does. */
  readonly graceMs: number;
}

/** `ttlMs` is the backend's option, if the application has set it. */
export function lockTermsOf(
  client: EngineClient,
  options: Partial<WorkerOptions>,
  ttlMs: number | undefined,
): LockTerms {
  const lockMs = numberOf(options.lockDuration ?? lockMsDefault);
  if (ttlMs !== undefined) return { lease: { ttlMs, outlastsBlocks: false }, lockMs, graceMs: 0 };
  const hasStandby = internalsOf(client).standby?.isAvailable === true;
  // A lease survives a block of half its TTL, whenever that begins.
  const forLockMs = Math.min(ttlMsMax, Math.ceil(2 * lockMs) || 0);
  const isCovered = hasStandby && lockMs <= BLOCKED_MS_MAX;
  const lease = {
    ttlMs: isCovered ? TTL_MS_DEFAULT : Math.max(TTL_MS_DEFAULT, forLockMs),
    outlastsBlocks: true,
  };
  // An application that shortens its locks, or renews them itself, wants them to expire.
  const isLenient = hasStandby && lockMs >= lockMsDefault && !options.skipLockRenewal;
  return { lease, lockMs, graceMs: isLenient ? BLOCKED_MS_MAX : 0 };
}
