import type { Consistency } from "@d-engine/client";
import type { CancelSignal, LogIndex } from "@d-engine/core";

export interface DeadlineOptions {
  /** An `AbortSignal`, or as much of one as is needed. */
  readonly signal?: CancelSignal | undefined;
  /** Milliseconds from now. */
  readonly timeoutMs?: number | undefined;
}

export interface MembershipChangeOptions extends DeadlineOptions {
  /**
   * The index of the configuration entry that the caller has seen: with another one in effect the
   * change is refused with `VERSION_CONFLICT`. `undefined` takes any.
   */
  readonly version?: LogIndex | undefined;
}

export interface DriverReadOptions extends DeadlineOptions {
  /** `undefined`: the node's default policy. */
  readonly consistency?: Consistency | undefined;
}
