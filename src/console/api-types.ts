/**
 * The JSON messages between the page and the node. Types only, because the page is compiled against
 * them too. Keys and values are bytes, sent as base64. `null` means unknown.
 */

/**
 * How much access the console gives.
 *
 * - `off`: the console is disabled.
 * - `status`: members, roles, lag and charts, which `/metrics` also exposes; no keys.
 * - `readOnly`: also keys, leases and locks.
 * - `full`: also allows changes.
 */
export type ConsoleLevel = "off" | "status" | "readOnly" | "full";

/** Response of `/api/session`. */
export interface SessionAnswer {
  readonly level: ConsoleLevel;
  readonly nodeId: number;
  readonly clusterId: string;
  /** Whether users must sign in to see keys. */
  readonly asksForUsers: boolean;
  /** The user that the request's token belongs to; `null` if anonymous. */
  readonly user: string | null;
  /** The reason why keys are hidden from all users on this connection; `null` if visible. */
  readonly closed: string | null;
  /** The data directory, if there is one and the page is not served by a node. */
  readonly directory?: string;
  /** Set if an application serves the page. With a remote cluster, `nodeId` is then 0. */
  readonly mounted?: true;
}

/** Response of `/api/login`. */
export interface LoginAnswer {
  readonly token: string;
}

/** Body of every error response. */
export interface Refusal {
  readonly code: string;
  readonly message: string;
  /** `unknown` means that the change may still take effect. */
  readonly outcome: "rejected" | "unknown";
}

/** A key with a preview of its value. */
export interface KeyEntry {
  readonly key: string;
  /** The first bytes of the value. */
  readonly preview: string;
  readonly valueBytes: number;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  /** 0 if the key has no lease. */
  readonly lease: number;
}

/** Response of `/api/keys`. */
export interface KeysAnswer {
  readonly entries: readonly KeyEntry[];
  /** Number of keys from the start of this page to the end of the range. */
  readonly count: number;
  /** Number of internal keys with the prefix that `hideInternal` left out. */
  readonly hidden: number;
  readonly more: boolean;
  /** The store revision that this node has applied. */
  readonly revision: number;
}

/** Response of `/api/key`. */
export interface KeyAnswer {
  /** `null` if the key does not exist. */
  readonly entry: KeyEntry | null;
  /** The value, truncated to the display limit. */
  readonly value: string;
  readonly lease: LeaseEntry | null;
  readonly revision: number;
}

/** A lease held by a client. */
export interface LeaseEntry {
  readonly id: number;
  readonly ttlMs: number;
  readonly remainingMs: number;
  /** `null` if the caller lacks permission to read all of the lease's keys. */
  readonly keyCount: number | null;
  /** The first few keys attached to the lease. */
  readonly keys: readonly string[];
}

/** Response of `/api/leases`. */
export interface LeasesAnswer {
  readonly leases: readonly LeaseEntry[];
  readonly count: number;
}

/** A process, as it names itself. */
export interface ProcessEntry {
  readonly machine: string;
  readonly pid: number;
  /** `process.title` if the program has set it, or else the file name of its script. */
  readonly name: string;
}

/** A process that has the data directory open. */
export interface SharerEntry {
  /** `null` for a process of version 0.2.0, which does not name itself. */
  readonly process: ProcessEntry | null;
  /** True for the process that made the list. */
  readonly self: boolean;
}

/** Response of `/api/processes`. */
export interface ProcessesAnswer {
  /** `null` between two hosts, and for a store without a directory. */
  readonly host:
    | (SharerEntry & {
        /** When it became the host, in milliseconds since the epoch. */
        readonly since: number;
        /** Whether it does not respond, because it is suspended or blocked. */
        readonly silent: boolean;
      })
    | null;
  readonly guests: readonly SharerEntry[];
  /** Whether the list of guests was truncated. */
  readonly more: boolean;
}

/** A holder or waiter in a queue. */
export interface PlaceEntry {
  readonly key: string;
  /** The fencing token. */
  readonly token: number;
  readonly holds: boolean;
  /**
   * When the process began to hold or to wait, by its own clock. For up to 1.5 s, a new holder still
   * shows when it began to wait. `null` for a client before version 0.4.0.
   */
  readonly since: number | null;
  /** The time from `since` to this response. */
  readonly elapsedMs: number | null;
  readonly lease: number;
  /** Time until the lease expires unless renewed; `null` if it has expired or there is no lease. */
  readonly remainingMs: number | null;
  /** The first bytes of the value that identifies an election candidate. */
  readonly value: string;
  readonly valueBytes: number;
  /** `null` for a client of version 0.2.0 or earlier. */
  readonly process: ProcessEntry | null;
}

/** The queue of one lock, semaphore or election. */
export interface QueueEntry {
  readonly kind: string;
  readonly name: string;
  readonly limit: number;
  readonly places: readonly PlaceEntry[];
  /** Number of further holders and waiters that are not listed. */
  readonly hidden: number;
  /** Whether callers wait while every holder has held it for a minute. Never for an election. */
  readonly stuck: boolean;
}

/** Response of `/api/locks`. */
export interface LocksAnswer {
  readonly queues: readonly QueueEntry[];
  /** Whether the list of queues was truncated. */
  readonly more: boolean;
}

/** One schedule; times are milliseconds since the epoch. */
export interface ScheduleEntry {
  readonly name: string;
  /** The cron expression and time zone; `null` until a process of this version joins. */
  readonly cron: string | null;
  readonly timezone: string | null;
  /**
   * State of the last run. `stopped` means that its process went away mid-run, and `unreadable` that
   * the schedule's record cannot be interpreted.
   */
  readonly state: "running" | "done" | "failed" | "timed out" | "stopped" | "never" | "unreadable";
  /** The scheduled time of the last run. */
  readonly latest: number | null;
  /** Whether the last run was started by hand. `latest` is then its start. */
  readonly manual: boolean;
  /** A later scheduled time that no process could run. */
  readonly leftOut: number | null;
  /** The first scheduled time since the last run that is over a minute ago and has not run. */
  readonly missedAt: number | null;
  readonly next: number | null;
  /** Why the last finished run failed or timed out, or why the record is unreadable. */
  readonly error: string | null;
  /** The process that is running the job. */
  readonly process: ProcessEntry | null;
}

/** Response of `/api/schedules`. */
export interface SchedulesAnswer {
  readonly schedules: readonly ScheduleEntry[];
  /** Whether the list of schedules was truncated. */
  readonly more: boolean;
}

/** Response of `/api/run-schedule`. */
export interface RunScheduleAnswer {
  /** Why no run was started; `null` if one was. */
  readonly problem: string | null;
  /** The process that took the run. */
  readonly process: ProcessEntry | null;
}

/** Response of a call that changes state. */
export interface ChangeAnswer {
  /** False if the call had no effect. */
  readonly changed: boolean;
}

/** A cluster member, as seen by the serving node and the leader. */
export interface MemberEntry {
  readonly id: number;
  readonly address: string;
  readonly status: "active" | "promotable" | "readOnly";
  /** The member's `zone` setting. */
  readonly zone: string | null;
  /** True for the node that serves the page. */
  readonly self: boolean;
  /** `null` if the member is not responding. */
  readonly role: string | null;
  /** Why the member is not responding. */
  readonly problem: string | null;
  readonly term: number | null;
  readonly commitIndex: number | null;
  readonly appliedIndex: number | null;
  /** Number of the leader's log entries that the member has not acknowledged. */
  readonly lagEntries: number | null;
  /** Time since the member last responded to the leader. */
  readonly silentMs: number | null;
  readonly revision: number | null;
  readonly keys: number | null;
  readonly logBytes: number | null;
}

/** The `cluster` event of `/api/overview`. */
export interface ClusterEvent {
  readonly nodeId: number;
  readonly leaderId: number | null;
  readonly term: number;
  readonly version: number;
  readonly ready: boolean;
  /** The node's health problems. Not all of them make it unready. */
  readonly reasons: readonly string[];
  readonly asksForUsers: boolean;
  readonly members: readonly MemberEntry[];
}

/** Measurements of the serving node, taken once a second. */
export interface Sample {
  /** Unix time in seconds. */
  readonly at: number;
  readonly writes: number;
  readonly applied: number;
  readonly reads: number;
  /**
   * In milliseconds; `null` if nothing was committed in that second or this node is not the leader.
   */
  readonly commitP50: number | null;
  readonly commitP99: number | null;
  readonly syncP99: number | null;
  /** Entries committed but not yet applied. */
  readonly applyLag: number;
  /** Lag of the slowest member; `null` if this node is not the leader. */
  readonly memberLag: number | null;
  readonly residentBytes: number;
  readonly heapBytes: number;
  readonly loopP50: number;
  readonly loopMax: number;
}

/** A change reported by a watch. */
export interface ChangeEntry {
  readonly kind: "put" | "delete";
  readonly revision: number;
  readonly key: string;
  /** The new entry for a put; `null` for a delete. */
  readonly entry: KeyEntry | null;
}

/** The `changes` event of `/api/watch`. */
export interface ChangesEvent {
  readonly changes: readonly ChangeEntry[];
  /** Number of earlier changes that were dropped because they arrived too fast to display. */
  readonly skipped: number;
  readonly revision: number;
}
