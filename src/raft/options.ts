import { EngineError } from "../base/errors.ts";

/** Settings of one Raft node. Times are in milliseconds and sizes in bytes. */
export interface RaftOptions {
  /**
   * How long a follower waits without hearing from a leader before it campaigns. Each wait is
   * randomized between one and two times this value. Must be at least three times
   * `heartbeatIntervalMs`. Too low causes needless elections; too high slows failover.
   */
  readonly electionTimeoutMs: number;
  /** The heartbeat interval. An idle leader may stretch it to a quarter of the election timeout. */
  readonly heartbeatIntervalMs: number;
  /**
   * How long the leader may serve lease reads after a confirmed round, counted from when the round
   * was sent. Must be below `electionTimeoutMs` minus the allowed clock drift.
   */
  readonly leaseDurationMs: number;
  /** Maximum clock drift between two members, as a fraction of elapsed time. Must be below 0.5. */
  readonly clockDriftMax: number;
  /** Maximum number of entries in one append request. */
  readonly appendEntriesMax: number;
  /** Maximum bytes of entries in one append request. A larger entry is sent on its own. */
  readonly appendBytesMax: number;
  /** Maximum number of unacknowledged append requests per peer, not counting heartbeats. */
  readonly inflightMessagesMax: number;
  /** Maximum bytes of unacknowledged entries per peer. */
  readonly inflightBytesMax: number;
  /** A leader with more uncommitted bytes than this refuses proposals with `RATE_LIMITED`. */
  readonly uncommittedBytesMax: number;
  /** Limit on unconfirmed local and forwarded reads. Further reads fail with `RATE_LIMITED`. */
  readonly pendingReadsMax: number;
  /** Size of the log cache. Applied, durable entries beyond it are read from disk on demand. */
  readonly logCacheBytes: number;
  /** Whether the leader promotes learners that have caught up, keeping the number of voters odd. */
  readonly autoPromote: boolean;
  /** Maximum number of entries that a learner may lag behind and still be promoted. */
  readonly promotionLagMax: number;
}

export const RAFT_DEFAULTS: RaftOptions = Object.freeze({
  electionTimeoutMs: 1000,
  heartbeatIntervalMs: 100,
  leaseDurationMs: 800,
  clockDriftMax: 0.1,
  appendEntriesMax: 4096,
  appendBytesMax: 1024 * 1024,
  inflightMessagesMax: 64,
  inflightBytesMax: 16 * 1024 * 1024,
  uncommittedBytesMax: 64 * 1024 * 1024,
  pendingReadsMax: 10_000,
  logCacheBytes: 64 * 1024 * 1024,
  autoPromote: true,
  promotionLagMax: 1000,
});

/** Partial settings. An `undefined` property counts as absent. */
export type RaftOptionsInput = { readonly [K in keyof RaftOptions]?: RaftOptions[K] | undefined };

/** The valid range of a numeric setting. */
export type NumberBound = readonly [min: number, max: number, integer: boolean];

/** The valid range of each numeric Raft setting. */
export const RAFT_BOUNDS: Readonly<Record<Exclude<keyof RaftOptions, "autoPromote">, NumberBound>> =
  {
    electionTimeoutMs: [10, 600_000, false],
    heartbeatIntervalMs: [1, 60_000, false],
    leaseDurationMs: [0, 600_000, false],
    clockDriftMax: [0, 0.49, false],
    appendEntriesMax: [1, 1_000_000, true],
    appendBytesMax: [1024, 3 * 1024 * 1024, true],
    inflightMessagesMax: [1, 10_000, true],
    inflightBytesMax: [1024, 1024 * 1024 * 1024, true],
    uncommittedBytesMax: [1024, 4 * 1024 * 1024 * 1024, true],
    pendingReadsMax: [1, 10_000_000, true],
    logCacheBytes: [0, 16 * 1024 * 1024 * 1024, true],
    promotionLagMax: [0, 1_000_000_000, true],
  };

/**
 * Fills in defaults and validates each option and the constraints between them. The default lease
 * duration is derived from the election timeout.
 *
 * @throws EngineError `INVALID_REQUEST`, listing every invalid option
 */
export function resolveRaftOptions(input: RaftOptionsInput = {}): RaftOptions {
  const given = Object.fromEntries(Object.entries(input).filter(([, v]) => v !== undefined));
  const merged = { ...RAFT_DEFAULTS, ...given } as RaftOptions;
  const options: RaftOptions =
    input.leaseDurationMs === undefined
      ? { ...merged, leaseDurationMs: Math.floor((leaseLimitOf(merged) * 8) / 9) }
      : merged;
  const problems = [
    ...fieldProblems(options),
    ...raftConflicts(options).map(({ problem }) => problem),
  ];
  if (problems.length > 0) {
    throw new EngineError("INVALID_REQUEST", `invalid raft options: ${problems.join("; ")}`);
  }
  return Object.freeze(options);
}

function fieldProblems(options: RaftOptions): string[] {
  const problems: string[] = [];
  for (const name of Object.keys(options)) {
    if (name !== "autoPromote" && !(name in RAFT_BOUNDS)) problems.push(`${name} is not an option`);
  }
  if (typeof options.autoPromote !== "boolean") {
    problems.push(`autoPromote must be true or false, got ${String(options.autoPromote)}`);
  }
  for (const [name, [min, max, integer]] of Object.entries(RAFT_BOUNDS)) {
    const value: unknown = options[name as keyof RaftOptions];
    const fits = typeof value === "number" && value >= min && value <= max;
    if (!fits || (integer && !Number.isInteger(value))) {
      const kind = integer ? "an integer" : "a number";
      problems.push(`${name} must be ${kind} from ${min} to ${max}, got ${String(value)}`);
    }
  }
  return problems;
}

/** Settings that are valid individually but conflict with each other. */
export interface SettingConflict {
  /** The names of the conflicting settings. */
  readonly settings: readonly string[];
  /** The violated constraint, including the actual values. */
  readonly problem: string;
  /** How to resolve the conflict. */
  readonly fix: string;
}

/** Returns the conflicts between settings that are each within their range. */
export function raftConflicts(options: RaftOptions): SettingConflict[] {
  const { electionTimeoutMs, heartbeatIntervalMs, leaseDurationMs } = options;
  const conflicts: SettingConflict[] = [];
  if (electionTimeoutMs < 3 * heartbeatIntervalMs) {
    conflicts.push({
      settings: ["electionTimeoutMs", "heartbeatIntervalMs"],
      problem:
        `electionTimeoutMs (${electionTimeoutMs}) must be at least three times ` +
        `heartbeatIntervalMs (${heartbeatIntervalMs})`,
      fix: `raise electionTimeoutMs to ${3 * heartbeatIntervalMs}, or lower heartbeatIntervalMs`,
    });
  }
  const leaseLimit = leaseLimitOf(options);
  if (leaseDurationMs >= leaseLimit) {
    conflicts.push({
      settings: ["leaseDurationMs", "electionTimeoutMs", "clockDriftMax"],
      problem:
        `leaseDurationMs (${leaseDurationMs}) must be below electionTimeoutMs x ` +
        `(1 - clockDriftMax) = ${leaseLimit}`,
      fix: "lower leaseDurationMs, or omit it to derive it from electionTimeoutMs",
    });
  }
  return conflicts;
}

/**
 * A lease must be shorter than this, or it could outlast the promise of a voter with a fast clock.
 */
function leaseLimitOf(options: RaftOptions): number {
  return options.electionTimeoutMs * (1 - options.clockDriftMax);
}
