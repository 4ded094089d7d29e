import type { LogIndex } from "../../../base/ids.ts";
import type { CancelSignal } from "../../../base/ports/cancel-signal.ts";
import type { Consistency } from "../../../client/api/client-types.ts";

export interface DeadlineOptions {
  /** An `AbortSignal`, or a compatible subset of one. */
  readonly signal?: CancelSignal | undefined;
  /** Timeout in milliseconds. */
  readonly timeoutMs?: number | undefined;
  /** Whether `timeoutMs` is what is left of the default timeout (rule: blocked-calls). @internal */
  readonly isDefaultTimeout?: boolean | undefined;
}

export interface MembershipChangeOptions extends DeadlineOptions {
  /**
   * The expected configuration version (the index of its entry). The change fails with
   * `VERSION_CONFLICT` if a different version is in effect. `undefined` accepts any version.
   */
  readonly version?: LogIndex | undefined;
}

export interface DriverReadOptions extends DeadlineOptions {
  /** Defaults to the node's `defaultConsistency`. */
  readonly consistency?: Consistency | undefined;
  /** Makes the read linearizable, whatever clients may ask for. @internal */
  readonly confirmsLeader?: boolean | undefined;
}
