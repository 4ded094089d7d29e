import type { LogIndex } from "../../../base/ids.ts";
import { InvariantViolation } from "../../../base/invariant.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { Entry } from "../../../raft/entry.ts";
import { APPLY_AGAIN, type StateMachine } from "../../../raft/ports/state-machine.ts";
import { Fifo } from "./fifo.ts";
import type { AppliedConfiguration } from "./membership/applied-configuration.ts";

/** Why an apply loop ended. Only after "more" may the slice continue. */
type StretchEnd = "all" | "more" | "long entry" | "many bytes";

export interface ApplyPipelineSetup<Result> {
  readonly stateMachine: StateMachine<Result>;
  /** Tracks the configuration as entries are applied. */
  readonly configuration: AppliedConfiguration;
  readonly clock: Clock;
  /** Longest time that one slice may block the event loop. */
  readonly sliceMs: number;
  /** Called after each entry. `result` is `undefined` for an entry without a command. */
  readonly onEntry: (entry: Entry, result: Result | undefined) => void;
  /** Called at the end of each slice with the last applied index. */
  readonly onSlice: (upTo: LogIndex) => void;
  /** Called with the duration of each slice, even one that ends in the middle of an entry. */
  readonly onWorked?: (tookMs: number) => void;
  /** Whether applying must wait. Call `resume` when that may have changed. @defaultValue never */
  readonly isHeld?: () => boolean;
  /** Called if the state machine throws, which is fatal for the node. */
  readonly onError: (error: unknown) => void;
  /** Maps an error thrown by an apply to the error for `onError`. @defaultValue no change */
  readonly explain?: (index: LogIndex, error: unknown) => unknown;
}

/**
 * Applies committed entries to the state machine in log order, normally right away. A long run of
 * entries is split into time slices so that the event loop can send heartbeats in between. A slow
 * entry is split too, if the state machine applies it incrementally. The slice ends when such an
 * entry finishes, so that waiting reads run before the next entry starts.
 *
 * The callers that a slice resumes prepare their next writes in the same event-loop iteration, and
 * that often takes longer than the slice. So slices are short, unless other work keeps the loop busy.
 *
 * The queue is bounded because its entries are also held in the core's size-limited cache.
 */
export class ApplyPipeline<Result> {
  readonly #setup: ApplyPipelineSetup<Result>;
  readonly #runs = new Fifo<readonly Entry[]>();
  /** Offset of the next entry in the oldest queued run of entries. */
  #offset = 0;
  #isWithinEntry = false;
  #sliceScheduled = false;
  #stopped = false;
  #slices = 0;
  /** The bytes of commands that the current slice may still apply. */
  #bytesLeft = 0;

  constructor(setup: ApplyPipelineSetup<Result>) {
    this.#setup = setup;
  }

  get lastApplied(): LogIndex {
    return this.#setup.stateMachine.lastApplied;
  }

  /** Number of times that the pipeline yielded to the event loop. */
  get slices(): number {
    return this.#slices;
  }

  /** Whether the state machine has applied only part of the current entry. */
  get isWithinEntry(): boolean {
    return this.#isWithinEntry;
  }

  push(entries: readonly Entry[]): void {
    if (this.#stopped) return;
    this.#runs.push(entries);
    if (!this.#sliceScheduled) this.#runSlice(0);
  }

  /** Continues after `isHeld` was true. */
  resume(): void {
    if (!this.#sliceScheduled && !this.#stopped && this.#runs.length > 0) this.#scheduleSlice();
  }

  /** Discards queued entries after a snapshot that includes them has replaced the state. */
  drop(): void {
    while (this.#runs.shift() !== undefined);
    this.#offset = 0;
    this.#isWithinEntry = false;
  }

  /** Stops applying entries permanently. */
  stop(): void {
    this.#stopped = true;
  }

  /** `waitedMs` is how long the slice has waited for its turn. */
  #runSlice(waitedMs: number): void {
    const { stateMachine, clock, sliceMs, onSlice, onWorked, onError, isHeld } = this.#setup;
    if (isHeld?.()) return;
    const startMs = clock.nowMs();
    const isLoopBusy = waitedMs > busyLoopMs;
    const endMs = startMs + (isLoopBusy ? sliceMs : sliceMs * shortSlice.share);
    this.#bytesLeft = isLoopBusy ? Number.POSITIVE_INFINITY : shortSlice.bytes;
    const before = stateMachine.lastApplied;
    try {
      let end: StretchEnd;
      let stretch = stretchEntriesMin;
      // Always apply at least once, so that a slice makes progress even if its time is already up.
      do {
        end = this.#applyStretch(stretch);
        stretch = Math.min(stretch * 2, stretchEntriesMax);
      } while (end === "more" && !this.#stopped && clock.nowMs() < endMs && !isHeld?.());
    } catch (error) {
      this.#stopped = true;
      onError(error);
      return;
    }
    onWorked?.(clock.nowMs() - startMs);
    if (this.#runs.length > 0) this.resume();
    const { lastApplied } = stateMachine;
    if (lastApplied !== before) onSlice(lastApplied);
  }

  /** Applies up to `entries` entries, stopping early at a multi-part entry. */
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
      if (entry.payload.kind === "command") this.#bytesLeft -= entry.payload.command.length;
      if (this.#bytesLeft <= 0) return "many bytes";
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
    const { clock } = this.#setup;
    const scheduledMs = clock.nowMs();
    clock.defer(() => {
      this.#sliceScheduled = false;
      if (!this.#stopped) this.#runSlice(clock.nowMs() - scheduledMs);
    });
  }
}

/** Applies one entry, or skips it if it has no command. Entries must be contiguous. */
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

/** Like `applyEntry`, but may apply only one part and return `APPLY_AGAIN` to be called again. */
export function applyPart<Result>(
  stateMachine: StateMachine<Result>,
  configuration: AppliedConfiguration,
  entry: Entry,
): Result | typeof APPLY_AGAIN | undefined {
  const { index, payload } = entry;
  const { lastApplied } = stateMachine;
  if (index !== lastApplied + 1) {
    throw new InvariantViolation(
      `cannot apply entry ${index}: the last applied entry is ${lastApplied}`,
    );
  }
  if (payload.kind === "command") return stateMachine.apply(index, payload.command);
  const changed = configuration.follow(entry);
  stateMachine.skip(index);
  if (changed) stateMachine.configured?.(configuration.current);
  return undefined;
}

/**
 * Number of entries applied between clock checks. Applying the maximum number of simple writes
 * takes well under a millisecond. A slice starts with the minimum, since one entry can expire a
 * thousand keys.
 */
const stretchEntriesMin = 2;
const stretchEntriesMax = 64;

/** The limits of a short slice: its share of `sliceMs`, and the size of its commands. */
const shortSlice = { share: 0.4, bytes: 512 * 1024 };
/** If a slice waits this long, shorter ones would cost throughput and not improve latency. */
const busyLoopMs = 30;
