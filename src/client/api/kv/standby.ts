/**
 * Keeps leases alive while an event loop is blocked, so that their renewals cannot reach the log
 * (rule: standby-renewals). In a cluster, only `outlastBlocks` has an effect, and only while the member runs.
 * @internal
 */
export interface Standby {
  /** Whether `outlastBlocks` is sure to have an effect at the moment. */
  readonly isAvailable: boolean;
  /** The total time for which a host was starting or busy. Default timeouts do not count it. */
  readonly pausedMs: number;
  /** Starts to look after a lease that this process renews. */
  watch(lease: { readonly id: number; readonly ttlMs: number }): StandbyRenewal;
}

/** The standby renewals of one lease. By default they only make up for a blocked host. @internal */
export interface StandbyRenewal {
  /** For how long the lease is certain to last because of standby renewals. May be negative. */
  readonly leftMs: number;
  /** Reports an acknowledged grant or renewal, after which the lease lasts at least `leftMs`. */
  renewed(leftMs: number): void;
  /**
   * Also renews the lease while this process is blocked. That may take a thread, which is not started
   * for a lease that `isSecondary`.
   */
  outlastBlocks(options?: { readonly isSecondary: boolean }): void;
  end(): void;
}

/** A process that is blocked for longer is probably in an endless loop, and loses its leases. @internal */
export const BLOCKED_MS_MAX = 10 * 60_000;

/** A standby renewal is trusted for this fraction of the TTL. @internal */
export const STANDBY_CREDIT = 0.45;
