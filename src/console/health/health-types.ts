import type { NodeReport } from "../../client/api/admin/cluster-admin.ts";
import type { AnyQueueStatus } from "../queue-types.ts";

/** Something that may need an operator. */
export interface Problem {
  /** An `error` stops work or risks data. A `warning` may be intended, or may pass by itself. */
  readonly severity: "error" | "warning";
  /** `jobs` and `bullmq` are the two kinds of queue. */
  readonly area: "node" | "store" | "backup" | "jobs" | "bullmq" | "schedule" | "lock";
  /** The name of the queue, schedule or lock. */
  readonly name?: string;
  /** The problem in whole sentences. Its wording may change in any release. */
  readonly message: string;
}

/** The answer to "is anything wrong?". */
export interface Health {
  /** Errors come first. An empty list means that all is well, if `unchecked` is empty too. */
  readonly problems: readonly Problem[];
  /** The locks that have waiters, but have not been held for long enough to be a problem. */
  readonly contended: readonly { readonly name: string; readonly message: string }[];
  /** One sentence for each part that could not be checked, or only partly. */
  readonly unchecked: readonly string[];
  /** The status of the host, or of a node of the cluster. `undefined` if it did not respond. */
  readonly node: NodeReport | undefined;
  /** Up to 100 queues of each kind. */
  readonly queues: readonly AnyQueueStatus[];
}

/** Response of `/api/health`. */
export interface OverviewAnswer extends Health {
  readonly directoryBytes: number | undefined;
  /** The server's time, since a browser's clock may be off. */
  readonly now: number;
}
