/** The JSON messages about job queues. They keep the shapes of the public API, without `undefined`. */
import type { FailureGroup, FailureReport } from "../jobs/api/failure-types.ts";
import type { QueueStatus, StepInfo } from "../jobs/api/inspection-types.ts";
import type { JobReason } from "../jobs/api/job-types.ts";
import type { OutputEvent } from "../jobs/api/output-types.ts";
import type { JobSchedule } from "../jobs/api/schedule-types.ts";
import type { SearchPage } from "../jobs/api/search-types.ts";
import type {
  InspectedDetails,
  InspectedJob,
  InspectedState,
} from "../jobs/inspect/queue-inspector.ts";

export type { AttemptInfo, QueueMinute } from "../jobs/api/inspection-types.ts";
export type { JobError, JobReason } from "../jobs/api/job-types.ts";
export type { InspectedState };

/** A queue of `d-engine/jobs`, or of the BullMQ backend. Each kind has its own names. */
export type QueueKind = "jobs" | "bullmq";

/** Names a queue. */
export interface QueueRef {
  /** The library that the queue belongs to. */
  readonly kind: QueueKind;
  /** `PREFIX:NAME` for a BullMQ queue with a prefix other than the default. */
  readonly name: string;
}

/** The status of either kind of queue. */
export interface AnyQueueStatus extends QueueRef, Omit<QueueStatus, "counts"> {
  /** The number of jobs in each state. Only BullMQ has `waiting-children`. */
  readonly counts: QueueStatus["counts"] & { readonly "waiting-children"?: number };
}

/** Response of `/api/queue-list`. */
export interface QueueList {
  readonly queues: readonly AnyQueueStatus[];
  /** The queues whose keys cannot be interpreted. */
  readonly unreadable: readonly (QueueRef & { readonly message: string })[];
  /** The kinds of queue that the caller has no permission to list. */
  readonly denied: readonly QueueKind[];
  /** Whether the list of queues was truncated. */
  readonly more: boolean;
}

/** The start of a value, as JSON. */
export interface JsonText {
  readonly json: string;
  /** The length of the whole text, if this is only its start. */
  readonly wholeChars?: number;
}

/** A job in a list. Its error has no stack, and `attempts` includes one that is in a wait. */
export interface JobRow extends Omit<InspectedJob, "data" | "result" | "progress"> {
  readonly data: JsonText | undefined;
  readonly result: JsonText | undefined;
  readonly progress: JsonText | undefined;
}

/** The jobs in a state, or one of the two kinds of delayed job. */
export interface JobKind {
  readonly state: InspectedState;
  readonly only?: "backoff" | "planned" | undefined;
}

export interface JobRows extends JobKind {
  readonly jobs: readonly JobRow[];
  /** The `after` that selects the next page. */
  readonly next: string | undefined;
}

/** Response of `/api/queue`. */
export interface QueueAnswer {
  /** `null` if the queue does not exist. */
  readonly status: AnyQueueStatus | null;
  /** One list for the chosen state, or one for each state if none was chosen. */
  readonly lists: readonly JobRows[];
  /** The job whose id was asked for with `find`. */
  readonly found: JobRow | undefined;
}

export interface FailureRow extends Omit<FailureGroup, "example"> {
  /** The start of the latest error's message. */
  readonly example: string;
}

/** Response of `/api/queue-failures`. */
export interface FailuresAnswer extends Omit<FailureReport, "groups"> {
  readonly groups: readonly FailureRow[];
}

/** Response of `/api/search-jobs`. */
export type SearchAnswer = SearchPage<JobRow>;

export interface StepRow extends Omit<StepInfo, "result"> {
  readonly result: JsonText | undefined;
}

/** Response of `/api/job`. */
export interface JobAnswer {
  /** `null` if the job does not exist. */
  readonly job:
    | (JobRow &
        Pick<InspectedDetails, "attemptLog" | "logs"> & { readonly steps: readonly StepRow[] })
    | null;
  /** The server's time, to which open steps and attempts are drawn. */
  readonly now: number;
}

/** An event of a job's output. A value is a string as it was emitted, or else its JSON. */
export type OutputEntry =
  | Exclude<OutputEvent, { readonly kind: "value" }>
  | (Omit<OutputEvent, "kind"> & { readonly kind: "text" | "json"; readonly text: string });

/** Response of `/api/job-output`. */
export interface OutputAnswer {
  readonly entries: readonly OutputEntry[];
  /** Whether events before `entries` were left out. */
  readonly isCut: boolean;
  /** The `after` for the next call. `undefined` if there was nothing new. */
  readonly next: string | undefined;
  /** Whether more output is stored already. */
  readonly more: boolean;
}

/** A stored schedule in a list. */
export interface ScheduleRow extends Omit<JobSchedule, "data"> {
  readonly data: JsonText | undefined;
}

/** Response of `/api/queue-schedules`. */
export interface QueueSchedulesAnswer {
  /** `null` if the queue does not exist. */
  readonly status: AnyQueueStatus | null;
  readonly schedules: readonly ScheduleRow[];
  /** The `after` that selects the next page. */
  readonly next: string | undefined;
  /** The server's time, which decides whether a schedule is overdue. */
  readonly now: number;
}

/** A queue, and the number of its stored schedules. `/api/scheduling-queues` responds with a list. */
export interface SchedulingQueue {
  readonly name: string;
  readonly schedules: number;
}

/** Response of a call that changes the jobs of a whole state. */
export interface CountAnswer {
  readonly count: number;
}

/** A job or queue with the reason why it waits. */
export interface Explained {
  readonly reason?: JobReason | undefined;
}
