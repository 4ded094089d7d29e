import type { Clock } from "../../../base/ports/clock.ts";
import type { Entry } from "../../../raft/entry.ts";

/** Reads timestamps from commands and from the applied state. */
export interface StampSource {
  /** Returns the timestamp that a leader put on this command, if any. */
  stampOf(command: Uint8Array): number | undefined;
  /** The highest timestamp in the state, or 0 if there is none. */
  readonly lastStampMs: number;
  /** Returns a command that only logs `stampMs`, or `undefined` if no deadline depends on it. */
  timeCommand?(stampMs: number): Uint8Array | undefined;
  /**
   * Whether every promise would still hold if a restart lost `command`, which is the next one to be
   * applied (rule: unsealed-renewals).
   */
  isSafeToLose?(command: Uint8Array): boolean;
}

/** Less cluster time than this is never worth a log entry. */
export const STAMP_GAP_MS_MIN = 500;

/** Cluster time before the first timestamp is logged. */
const originMs = 1;

/**
 * Cluster time is the highest timestamp in the log plus the monotonic time since this node received
 * it. The leader uses it to timestamp commands, never going below a timestamp in its log, so
 * deadlines survive leader changes, restarts and pauses. Wall clocks are never used, and time stops
 * while the whole cluster is down (rule: cluster-time).
 *
 * A leader does not resync to its own timestamps, because each resync would lose the interval
 * between timestamping and writing an entry, thousands of times a second. A follower resyncs to
 * every higher timestamp, so its clock drift accumulates only between two timestamps.
 *
 * A timestamped entry can be overwritten by a new leader whose cluster time lags because it was
 * down. A node that kept counting from the overwritten timestamp would, once elected, expire leases
 * that the new leader has just renewed. So a node also resyncs to the first timestamp of a
 * different term, and to the timestamp of an installed snapshot. Invariant: cluster time is never
 * below the highest timestamp.
 */
export class ClusterTime {
  readonly clock: Clock;
  readonly #source: StampSource | undefined;
  #newestStampMs = 0;
  /** Term of the entry with the newest timestamp, or 0 if unknown. */
  #stampTerm = 0;
  /** Cluster time at the moment the local clock read `#baseAtMs`. */
  #baseMs = originMs;
  #baseAtMs: number;

  /** Entries are ignored if there is no `source`. */
  constructor(clock: Clock, source?: StampSource) {
    this.clock = clock;
    this.#source = source;
    this.#baseAtMs = clock.nowMs();
  }

  /** Whether the state machine uses timestamps. */
  get follows(): boolean {
    return this.#source !== undefined;
  }

  /** Returns whole milliseconds, never less than the highest timestamp in the log. */
  nowMs(): number {
    return Math.floor(this.#baseMs + this.clock.nowMs() - this.#baseAtMs);
  }

  /** The highest timestamp in the log and state, or 0 if there is none. */
  get newestStampMs(): number {
    return this.#newestStampMs;
  }

  /** Whether the log has a timestamp that the state does not include yet. */
  get hasUnappliedStamp(): boolean {
    return this.#newestStampMs > (this.#source?.lastStampMs ?? 0);
  }

  /** Returns a command that logs the time since the newest timestamp, if that is worth saving. */
  unloggedTime(): Uint8Array | undefined {
    const nowMs = this.nowMs();
    if (nowMs - this.#newestStampMs < STAMP_GAP_MS_MIN) return undefined;
    return this.#source?.timeCommand?.(nowMs);
  }

  /** See `StampSource.isSafeToLose`. */
  isSafeToLose({ payload }: Entry): boolean {
    return payload.kind === "command" && this.#source?.isSafeToLose?.(payload.command) === true;
  }

  /** Resyncs after the state is replayed or replaced. `unapplied` holds the unapplied log entries. */
  restored(unapplied: readonly Entry[] = []): void {
    if (this.#source === undefined) return;
    const stampMs = Math.max(
      this.#source.lastStampMs,
      highestStamp(this.#source, unapplied).stampMs,
    );
    this.#stampTerm = 0;
    if (stampMs > 0 && stampMs !== this.#newestStampMs) this.#resync(stampMs);
  }

  /** Tracks appended entries. `own` is true if this node is the leader that timestamped them. */
  received(entries: readonly Entry[], own: boolean): void {
    if (this.#source === undefined) return;
    const { stampMs, term } = highestStamp(this.#source, entries);
    const mayReplace = !own && term !== this.#stampTerm;
    if (stampMs <= (mayReplace ? this.#source.lastStampMs : this.#newestStampMs)) return;
    this.#stampTerm = term;
    if (own && stampMs <= this.nowMs()) this.#newestStampMs = stampMs;
    else this.#resync(stampMs);
  }

  #resync(stampMs: number): void {
    this.#newestStampMs = stampMs;
    this.#baseMs = stampMs;
    this.#baseAtMs = this.clock.nowMs();
  }
}

/** Returns the highest timestamp and its entry's term, or zeros if no entry has a timestamp. */
function highestStamp(source: StampSource, entries: readonly Entry[]) {
  const highest = { stampMs: 0, term: 0 };
  for (const { payload, term } of entries) {
    if (payload.kind !== "command") continue;
    const stampMs = source.stampOf(payload.command);
    if (stampMs === undefined || stampMs <= highest.stampMs) continue;
    highest.stampMs = stampMs;
    highest.term = term;
  }
  return highest;
}
