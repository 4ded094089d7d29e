import type { Clock, Entry } from "@d-engine/core";

/** Where stamps are found: in commands, and in the state that came of them. */
export interface StampSource {
  /** The stamp that a leader gave to this command of the log, if it did. */
  stampOf(command: Uint8Array): number | undefined;
  /** The highest stamp in the state; 0 before the first. */
  readonly lastStampMs: number;
}

/** What a cluster without a single stamp begins at. */
const originMs = 1;

/**
 * The time of the cluster (rule R15): the highest stamp in the log, plus the monotonic time since
 * it was received here. The leader writes stamps from it, and never below one in its log, so
 * deadlines survive a change of leader, restarts and pauses; a wall clock never counts, nor does
 * the time in which no node of the cluster runs.
 *
 * While this node leads it stamps by its own reading, which then only grows: to begin anew at each
 * of its own stamps would lose the time between stamping and writing, thousands of times a second.
 * A follower begins anew at every higher stamp. So its clock may be fast or slow for the time
 * between two stamps only, and not for as long as the cluster runs.
 *
 * A stamp may leave the log, overwritten by a leader whose time is behind because it was down. A node
 * that went on from such a stamp would, once elected, end the leases that this leader has just renewed.
 * So it also begins anew at the first stamp of another term, and at that of an installed snapshot.
 * Invariant: the time is never below the highest stamp.
 */
export class ClusterTime {
  readonly clock: Clock;
  readonly #source: StampSource | undefined;
  #newestStampMs = 0;
  /** Of the entry with that stamp; 0 if it is not known. */
  #stampTerm = 0;
  /** The time of the cluster at `#baseAtMs` of the clock. */
  #baseMs = originMs;
  #baseAtMs: number;

  /** Without a source no entry is looked at. */
  constructor(clock: Clock, source?: StampSource) {
    this.clock = clock;
    this.#source = source;
    this.#baseAtMs = clock.nowMs();
  }

  /** Whether there are stamps to be followed. */
  get follows(): boolean {
    return this.#source !== undefined;
  }

  /** Whole milliseconds, at least the highest stamp in the log. */
  nowMs(): number {
    return Math.floor(this.#baseMs + this.clock.nowMs() - this.#baseAtMs);
  }

  /** The highest stamp in log and state; 0 when there is none. */
  get newestStampMs(): number {
    return this.#newestStampMs;
  }

  /** The state was replayed or replaced; `behind` are the entries of the log that it lacks. */
  restored(behind: readonly Entry[] = []): void {
    if (this.#source === undefined) return;
    const stampMs = Math.max(this.#source.lastStampMs, highestStamp(this.#source, behind).stampMs);
    this.#stampTerm = 0;
    if (stampMs > 0 && stampMs !== this.#newestStampMs) this.#see(stampMs);
  }

  /** Entries are handed to the log; `own` when this node leads, and so has stamped them. */
  received(entries: readonly Entry[], own: boolean): void {
    if (this.#source === undefined) return;
    const { stampMs, term } = highestStamp(this.#source, entries);
    const mayReplace = !own && term !== this.#stampTerm;
    if (stampMs <= (mayReplace ? this.#source.lastStampMs : this.#newestStampMs)) return;
    this.#stampTerm = term;
    if (own && stampMs <= this.nowMs()) this.#newestStampMs = stampMs;
    else this.#see(stampMs);
  }

  #see(stampMs: number): void {
    this.#newestStampMs = stampMs;
    this.#baseMs = stampMs;
    this.#baseAtMs = this.clock.nowMs();
  }
}

/** With the term of its entry; 0 when none of the entries has one. */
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
