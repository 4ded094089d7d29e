import {
  APPLY_AGAIN,
  type Clock,
  type Entry,
  InvariantViolation,
  type LogIndex,
  type StateMachine,
} from "@d-engine/core";
import { Fifo } from "./fifo.js";
import type { AppliedConfiguration } from "./membership/applied-configuration.js";

/** Nothing is left; there is more; or the last part of a long entry was done. */
type StretchEnd = "all" | "more" | "long entry";

export interface ApplyPipelineSetup<Result> {
  readonly stateMachine: StateMachine<Result>;
  /** Follows the entries as they are applied. */
  readonly configuration: AppliedConfiguration;
  readonly clock: Clock;
  /** Longest time that applying keeps the event loop at a stretch. */
  readonly sliceMs: number;
  /** After each entry; `result` is `undefined` for an entry without a command. */
  readonly onEntry: (entry: Entry, result: Result | undefined) => void;
  /** At the end of each slice: the state machine holds everything up to here. */
  readonly onSlice: (upTo: LogIndex) => void;
  /** After each slice, also one within an entry: how long it has taken. */
  readonly onWorked?: (tookMs: number) => void;
  /** The state machine threw, which it must not: the node cannot go on. */
  readonly onError: (error: unknown) => void;
  /** Turns what applying an entry threw into the error for `onError`. @defaultValue no change */
  readonly explain?: (index: LogIndex, error: unknown) => unknown;
}

/**
 * Feeds committed entries to the state machine, in log order. Normally at once; a long run is cut
 * into slices, between which the event loop turns and heartbeats go out. So is a long entry, if the
 * state machine applies it in parts; when it is done the slice ends, so that waiting reads get a turn
 * before the next one begins.
 *
 * What waits here is held by the core's cache as well, which bounds it.
 */
export class ApplyPipeline<Result> {
  readonly #setup: ApplyPipelineSetup<Result>;
  readonly #runs = new Fifo<readonly Entry[]>();
  /** Offset of the next entry in the oldest run. */
  #offset = 0;
  #isWithinEntry = false;
  #sliceScheduled = false;
  #stopped = false;
  #slices = 0;

  constructor(setup: ApplyPipelineSetup<Result>) {
    this.#setup = setup;
  }

  get lastApplied(): LogIndex {
    return this.#setup.stateMachine.lastApplied;
  }

  /** How often a run was cut to let the event loop turn. */
  get slices(): number {
    return this.#slices;
  }

  /** Whether the state machine has done a part of an entry, and not the rest. */
  get isWithinEntry(): boolean {
    return this.#isWithinEntry;
  }

  push(entries: readonly Entry[]): void {
    if (this.#stopped) return;
    this.#runs.push(entries);
    if (!this.#sliceScheduled) this.#runSlice();
  }

  /** Forgets what waits: the state was replaced by one that holds it already. */
  drop(): void {
    while (this.#runs.shift() !== undefined);
    this.#offset = 0;
    this.#isWithinEntry = false;
  }

  /** After this nothing is applied any more. */
  stop(): void {
    this.#stopped = true;
  }

  #runSlice(): void {
    const { clock, sliceMs, onSlice, onWorked, onError } = this.#setup;
    const startMs = clock.nowMs();
    const endMs = startMs + sliceMs;
    const before = this.lastApplied;
    try {
      let end: StretchEnd;
      let stretch = stretchEntriesMin;
      // At least one stretch a slice, so that a clock at its bound cannot stop all progress.
      do {
        end = this.#applyStretch(stretch);
        stretch = Math.min(stretch * 2, stretchEntriesMax);
      } while (end === "more" && !this.#stopped && clock.nowMs() < endMs);
    } catch (error) {
      this.#stopped = true;
      onError(error);
      return;
    }
    onWorked?.(clock.nowMs() - startMs);
    if (this.#runs.length > 0 && !this.#stopped) this.#scheduleSlice();
    if (this.lastApplied !== before) onSlice(this.lastApplied);
  }

  /** Applies up to so many entries, fewer when one of them is long. */
  #applyStretch(entries: number): StretchEnd {
    const { onEntry } = this.#setup;
    for (let left = entries; left > 0; left -= 1) {
      const run = this.#runs.peek();
      if (run === undefined) return "all";
      const entry = run[this.#offset] as Entry;
      const result = this.#applyPart(entry);
      const wasLong = this.#isWithinEntry;
      this.#isWithinEntry = result === APPLY_AGAIN;
      if (result === APPLY_AGAIN) return "more";
      this.#offset += 1;
      if (this.#offset === run.length) {
        this.#runs.shift();
        this.#offset = 0;
      }
      onEntry(entry, result);
      if (wasLong) return "long entry";
    }
    return this.#runs.length === 0 ? "all" : "more";
  }

  #applyPart(entry: Entry): Result | typeof APPLY_AGAIN | undefined {
    const { stateMachine, configuration, explain } = this.#setup;
    try {
      return applyPart(stateMachine, configuration, entry);
    } catch (error) {
      throw explain === undefined ? error : explain(entry.index, error);
    }
  }

  #scheduleSlice(): void {
    this.#sliceScheduled = true;
    this.#slices += 1;
    this.#setup.clock.defer(() => {
      this.#sliceScheduled = false;
      if (!this.#stopped) this.#runSlice();
    });
  }
}

/** Applies one entry, or moves past it when it carries no command. Entries come without gaps. */
export function applyEntry<Result>(
  stateMachine: StateMachine<Result>,
  configuration: AppliedConfiguration,
  entry: Entry,
): Result | undefined {
  for (;;) {
    const result = applyPart(stateMachine, configuration, entry);
    if (result !== APPLY_AGAIN) return result;
  }
}

/** The same, or only a part of it: then it returns `APPLY_AGAIN`, and has to be called again. */
export function applyPart<Result>(
  stateMachine: StateMachine<Result>,
  configuration: AppliedConfiguration,
  entry: Entry,
): Result | typeof APPLY_AGAIN | undefined {
  const { index, payload } = entry;
  const { lastApplied } = stateMachine;
  if (index !== lastApplied + 1) {
    throw new InvariantViolation(`entry ${index} after ${lastApplied} in the state machine`);
  }
  if (payload.kind === "command") return stateMachine.apply(index, payload.command);
  const changed = configuration.follow(entry);
  stateMachine.skip(index);
  if (changed) stateMachine.configured?.(configuration.current);
  return undefined;
}

/**
 * Entries between two looks at the clock: well under a millisecond of plain writes at the most. A
 * slice begins with few, since one entry may expire a thousand keys.
 */
const stretchEntriesMin = 2;
const stretchEntriesMax = 64;
