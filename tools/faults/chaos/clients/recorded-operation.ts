import type { Consistency } from "d-engine/client";

/**
 * An operation as a client saw it: one line of a history file. Times are monotonic nanoseconds
 * since the run began. An `unknown` operation may take effect at any time; `fail` never does.
 */
export interface RecordedOperation {
  readonly client: string;
  /** The node queried. Set only for eventual reads, whose guarantees are per node. */
  readonly node?: string;
  readonly op: "put" | "get" | "cas" | "delete";
  readonly key: string;
  readonly value?: string | undefined;
  readonly expect?: string | undefined;
  readonly done?: boolean;
  readonly rev?: number;
  readonly call: number;
  readonly return?: number;
  readonly status: "ok" | "unknown" | "fail";
  /** Marks an eventual read. */
  readonly stale?: true;
  /** `level` and `error` are for debugging; the checker ignores them. */
  readonly level?: Consistency;
  readonly error?: string;
}
