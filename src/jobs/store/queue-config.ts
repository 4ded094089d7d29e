import type { QueueSettings, Retention } from "../api/job-types.ts";
import { NEVER, parse } from "./job-record.ts";

export interface Rate {
  readonly max: number;
  readonly perMs: number;
}

/** The settings of a queue, with the defaults filled in. */
export interface QueueConfig {
  readonly isPaused: boolean;
  /** No job starts before this time, because a handler has asked for that. */
  readonly pausedUntil?: number | undefined;
  readonly concurrency: number | null;
  readonly rate: Rate | null;
  readonly groupConcurrency: number;
  readonly groupRate?: Rate | undefined;
  readonly jobsMax: number;
  /** Unset until it is configured. Read it with `stepsMaxOf`. */
  readonly stepsMax?: number | undefined;
  readonly keep: { readonly completed: Required<Retention>; readonly failed: Required<Retention> };
}

/** Version 0.6.0 held older workers back with a `pausedUntil` that newer ones must not obey. */
export interface StoredConfig extends QueueConfig {
  /** Set with such a `pausedUntil`: the pause that holds for all workers, or 0. */
  readonly allPausedUntil?: number | undefined;
  /** The end of such a hold. With a group rate, the hold has no end. */
  readonly olderHeldUntil?: number | undefined;
}

export type ConfigChange = QueueSettings & { readonly isPaused?: boolean };

const hourMs = 3_600_000;

const defaults: QueueConfig = {
  isPaused: false,
  concurrency: null,
  rate: null,
  groupConcurrency: 1,
  jobsMax: 100_000,
  keep: {
    completed: { count: 1_000, forMs: hourMs },
    failed: { count: 10_000, forMs: 7 * 24 * hourMs },
  },
};

export function parseConfig(stored: Uint8Array | undefined): QueueConfig {
  return configOf(stored && parse(stored));
}

export function configOf(stored: StoredConfig = defaults): QueueConfig {
  if (stored.allPausedUntil === undefined) return stored;
  const { allPausedUntil, olderHeldUntil = 0, ...config } = stored;
  // An older process may have resumed or paused the queue since.
  const heldUntil = config.groupRate ? NEVER : olderHeldUntil;
  const isHeld = config.pausedUntil === Math.max(allPausedUntil, heldUntil);
  return isHeld ? { ...config, pausedUntil: allPausedUntil || undefined } : config;
}

/** Returns the most steps of a job, which is also the most signals or messages that it can be sent. */
export function stepsMaxOf({ stepsMax = 10_000 }: QueueConfig): number {
  return stepsMax;
}

export function changedConfig(config: QueueConfig, change: ConfigChange): QueueConfig {
  const { concurrency = config.concurrency, rate = config.rate, group, keep } = change;
  const { rate: groupRate = config.groupRate } = group ?? {};
  return {
    ...config,
    isPaused: change.isPaused ?? config.isPaused,
    pausedUntil: change.isPaused === false ? undefined : config.pausedUntil,
    concurrency,
    rate: rate && { max: rate.max, perMs: rate.perMs },
    groupConcurrency: group?.concurrency ?? change.groupConcurrency ?? config.groupConcurrency,
    groupRate: groupRate ? { max: groupRate.max, perMs: groupRate.perMs } : undefined,
    jobsMax: change.jobsMax ?? config.jobsMax,
    stepsMax: change.stepsMax ?? config.stepsMax,
    keep: {
      completed: changedRetention(config.keep.completed, keep?.completed),
      failed: changedRetention(config.keep.failed, keep?.failed),
    },
  };
}

function changedRetention(old: Required<Retention>, change?: Retention): Required<Retention> {
  // JSON has no Infinity.
  const finite = (value: number) => Math.min(Math.floor(value), Number.MAX_SAFE_INTEGER);
  return { count: finite(change?.count ?? old.count), forMs: finite(change?.forMs ?? old.forMs) };
}
