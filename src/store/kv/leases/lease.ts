import { LEASE_KEYS_MAX } from "./bounds.ts";

/**
 * A time to live shared by keys, which are deleted when it ends. Immutable: a keep-alive creates a
 * new object with the same ID, so a snapshot never sees the later deadline.
 */
export interface Lease extends LeaseOptions {
  readonly id: number;
  readonly ttlMs: number;
  /** The earliest cluster time at which the lease may expire. */
  readonly deadlineMs: number;
  /** Whether the lease is an exactly-once session. */
  readonly session: boolean;
  /** True for the implicit lease of a put with a TTL. It is hidden and ends with its key. */
  readonly own: boolean;
}

/** Optional lease properties. */
export interface LeaseOptions {
  /** The ID that etcd clients use; absent if they use the native ID. */
  readonly alias?: bigint;
  /** The lease's key limit, if it differs from `LEASE_KEYS_MAX`. */
  readonly keysMax?: number;
  /** Set for the implicit lease of a put with `expiresAtMs`, whose deadline is a Unix time. */
  readonly wallClock?: true;
}

/** The first ID of the implicit leases. Client lease IDs are below it. */
export const OWN_LEASE_IDS_FROM = 2 ** 52;

/**
 * Whether an etcd lease ID needs an alias. An ID in the native range refers to that lease directly.
 */
export function isAlias(alias: bigint): boolean {
  return alias < 0n || alias >= BigInt(OWN_LEASE_IDS_FROM);
}

/** Returns the lease ID that clients see, which is 0 for the implicit lease of a TTL key. */
export function visibleLease(id: number): number {
  return id < OWN_LEASE_IDS_FROM ? id : 0;
}

/** Returns a lease's key limit. */
export function keysMaxOf({ own, keysMax = LEASE_KEYS_MAX }: Lease): number {
  return own ? 1 : keysMax;
}
