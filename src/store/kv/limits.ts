import { EngineError } from "../../base/errors.ts";
import type { MemoryQuota } from "./room/memory-quota.ts";

/**
 * Limits on what one node admits to the log. They are checked at validation, never at apply time:
 * nodes may be configured differently but must apply commands identically.
 */
export interface KvLimits extends KvBounds {
  /**
   * The store's quota. The history uses at most a quarter of it.
   * @defaultValue no limit
   */
  readonly room?: MemoryQuota | undefined;
}

/** The numeric limits. */
export interface KvBounds {
  /**
   * Maximum key size in bytes, 1 to 65,536. Keys cannot be empty.
   * @defaultValue 4096
   */
  readonly keyBytesMax: number;
  /**
   * Maximum value size in bytes, from 0 to just under 512 MiB: a compare-and-swap carries two values,
   * which must fit in `requestBytesMax` and `segmentBytes`. Also applies to its expected value.
   * @defaultValue 1048576 (1 MiB)
   */
  readonly valueBytesMax: number;
  /**
   * Maximum number of keys, 1 to 2^48. At the limit, new keys are rejected with `RATE_LIMITED`.
   * @defaultValue 2^48, which no store reaches
   */
  readonly keysMax: number;
  /**
   * Maximum operations per transaction, counting both branches and nested transactions, 1 to
   * 100,000. The same limit applies separately to compares.
   * @defaultValue 10000
   */
  readonly txnOperationsMax: number;
  /**
   * Maximum number of leases, 1 to 2^23. At the limit, new leases are rejected with `RATE_LIMITED`.
   * Puts with their own time to live do not count.
   * @defaultValue 1000000
   */
  readonly leasesMax: number;
  /**
   * Number of history events at which the oldest quarter is compacted, 1 to 10,000,000. The
   * leader's value applies to all nodes, because compaction is a logged command.
   * @defaultValue 100000
   */
  readonly historyEventsMax: number;
  /**
   * History size in bytes at which the oldest quarter is compacted, 1,024 to 2^36. The latest
   * revision's events are always kept.
   * @defaultValue 67108864 (64 MiB)
   */
  readonly historyBytesMax: number;
}

/** The limits that refuse commands. The others only decide when the history is compacted. */
const writeLimits = [
  "keyBytesMax",
  "valueBytesMax",
  "keysMax",
  "txnOperationsMax",
  "leasesMax",
] as const;

type WriteLimit = (typeof writeLimits)[number];

/** The limits that other members of the cluster have set lower, each with that member's id. */
export type LoweredLimits = Readonly<
  Partial<Record<WriteLimit, { readonly value: number; readonly setBy: number }>>
>;

/** A node's own limits, with some replaced by those of other members. */
export interface AdmissionLimits extends KvLimits {
  readonly lowered?: LoweredLimits;
}

export function withLowered(own: KvLimits, lowered: LoweredLimits): AdmissionLimits {
  const limits = { ...own, lowered };
  for (const name of writeLimits) limits[name] = lowered[name]?.value ?? own[name];
  return limits;
}

/** Returns " on node 2" if the limit is that of another member, for use in error messages. */
export function originOf({ lowered }: AdmissionLimits, name: WriteLimit): string {
  const setBy = lowered?.[name]?.setBy;
  return setBy === undefined ? "" : ` on node ${setBy}`;
}

/** Members parse limits of up to 15 digits. */
const KEYS_UNLIMITED = 2 ** 48;

export const KV_LIMITS_DEFAULTS: KvBounds = Object.freeze({
  keyBytesMax: 4096,
  valueBytesMax: 1_048_576,
  keysMax: KEYS_UNLIMITED,
  txnOperationsMax: 10_000,
  leasesMax: 1_000_000,
  historyEventsMax: 100_000,
  historyBytesMax: 67_108_864,
});

/** The valid range of each limit. All are integers. */
export const KV_LIMIT_BOUNDS: {
  readonly [Field in keyof KvBounds]: readonly [min: number, max: number];
} = {
  keyBytesMax: [1, 65_536],
  valueBytesMax: [0, 2 ** 30],
  keysMax: [1, KEYS_UNLIMITED],
  txnOperationsMax: [1, 100_000],
  leasesMax: [1, 2 ** 23],
  historyEventsMax: [1, 10_000_000],
  historyBytesMax: [1024, 2 ** 36],
};

/** Applies defaults and freezes the limits. Throws `INVALID_REQUEST` listing all bad fields. */
export function resolveKvLimits({ room, ...given }: Partial<KvLimits> = {}): KvLimits {
  const limits = { ...KV_LIMITS_DEFAULTS };
  const problems: string[] = [];
  for (const field of Object.keys(KV_LIMIT_BOUNDS) as (keyof KvBounds)[]) {
    const [min, max] = KV_LIMIT_BOUNDS[field];
    const value = given[field] ?? limits[field];
    if (Number.isInteger(value) && value >= min && value <= max) limits[field] = value;
    else problems.push(`${field} must be an integer from ${min} to ${max}, got ${value}`);
  }
  for (const field of Object.keys(given)) {
    if (!Object.hasOwn(KV_LIMIT_BOUNDS, field)) problems.push(`${field} is not a limit`);
  }
  if (problems.length > 0) {
    throw new EngineError("INVALID_REQUEST", `invalid key-value limits: ${problems.join("; ")}`);
  }
  if (room === undefined) return Object.freeze(limits);
  const [bytesMin] = KV_LIMIT_BOUNDS.historyBytesMax;
  return Object.freeze({
    ...limits,
    room,
    get historyBytesMax(): number {
      return Math.min(limits.historyBytesMax, Math.max(bytesMin, room.historyBytesMax));
    },
  });
}
