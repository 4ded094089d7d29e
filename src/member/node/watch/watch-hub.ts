import { EngineError } from "../../../base/errors.ts";
import type { CancelSignal } from "../../../base/ports/cancel-signal.ts";
import type { Clock, Timer } from "../../../base/ports/clock.ts";
import { countWork } from "../../../base/work.ts";
import { DamagedPage } from "../../../raft/ports/page-store.ts";
import type { RevisionEvents } from "../../../store/kv/history/revision-events.ts";
import { type KeyRange, lowestByte } from "../../../store/kv/prefix-range.ts";
import { notServing } from "../driver/driver-errors.ts";
import { isUnreadableState } from "../driver/unreadable-state.ts";
import { CatchUp } from "./catch-up.ts";
import { HubWatch, type WatchOwner } from "./hub-watch.ts";
import { LeaderSilence } from "./leader-silence.ts";
import type { LocalWatch, WatchSpec } from "./local-watch.ts";
import { comparisonsPerStep, type RangeEvents } from "./shared-event-batch.ts";
import { UnreadEvents } from "./unread-events.ts";
import { WakeQueue } from "./wake-queue.ts";
import type { WatchBounds } from "./watch-bounds.ts";
import { type BufferLimits, bufferLimits } from "./watch-buffer.ts";
import { WatchIndex } from "./watch-index.ts";
import type { WatchSource } from "./watch-source.ts";
import { watchSpanOf } from "./watch-span.ts";

export interface HubWatchOptions {
  /** Aborting this signal ends the watch with the signal's reason. */
  readonly signal?: CancelSignal | undefined;
  /** Throws if the watch is not permitted. Called again whenever permissions may have changed. */
  readonly check?: () => void;
}

export interface WatchHubSetup {
  readonly source: WatchSource;
  readonly clock: Clock;
  readonly options: WatchBounds;
  readonly keyBytesMax: number;
  /**
   * Maximum size of the unread events across all watches, counting shared events once. Above this
   * limit, the watches furthest behind are ended.
   * @defaultValue 268435456
   */
  readonly unreadBytesMax?: number;
  /** Returns the error that has stopped the node, whose store may hold half a command. @internal */
  readonly failure?: () => Error | undefined;
  /** Keeps the source's current files until the returned function is called. @internal */
  readonly holdFiles?: () => () => void;
}

/** A hub's current counters and gauges. */
export interface WatchMetrics {
  readonly watches: number;
  /** Open watches that are still catching up. */
  readonly watchesBehind: number;
  readonly watchesOpened: number;
  /** Watches rejected because of `watchesMax`. */
  readonly watchesRefused: number;
  /** Watches ended because their reader was too slow. */
  readonly watchesOverflowed: number;
  /** Watches ended or rejected because their history was compacted. */
  readonly watchesCompacted: number;
  readonly watchSlices: number;
  /** Size of all unread events, counting shared events once. */
  readonly watchUnreadBytes: number;
}

/**
 * Manages all watches of a node in any role. An applied revision goes straight into the buffers of
 * matching live watches, as one list shared by watches on the same keys, and readers are notified
 * later. A revision therefore costs O(events + watches). A watch that starts at a past revision
 * first replays the history in slices. It switches to live events in the same event-loop iteration
 * as its last slice, so that no event is missed or repeated.
 *
 * Invariant: outside `onEvents`, every live watch has received all events up to `revision`.
 */
export class WatchHub implements WatchOwner {
  readonly #setup: WatchHubSetup;
  readonly #watches = new Set<HubWatch>();
  readonly #live = new WatchIndex<HubWatch>();
  readonly #progressing = new Set<HubWatch>();
  readonly #needingLeader = new Set<HubWatch>();
  readonly #leaderSilence = new LeaderSilence();
  readonly #limits: BufferLimits;
  readonly #unreadBytesMax: number;
  readonly #catchUp: CatchUp;
  readonly #wakes: WakeQueue;
  readonly unread: UnreadEvents;
  #revision: number;
  /** The permission check of each watch that has one. */
  readonly #checked = new Map<HubWatch, () => void>();
  #offeredCount = 0;
  #overflowed: HubWatch[] = [];
  #timer: Timer | undefined;
  #closed: { readonly error: unknown } | undefined;
  #opened = 0;
  #refused = 0;
  #overflows = 0;
  #compactions = 0;

  /** Takes over the source's listener callbacks. */
  constructor(setup: WatchHubSetup) {
    const { source, clock, options } = setup;
    this.#setup = setup;
    this.#revision = source.revision;
    this.#limits = bufferLimits(options.watchEventsMax, options.watchBytesMax);
    this.#unreadBytesMax = setup.unreadBytesMax ?? unreadBytesDefault;
    const isFiltering = (): boolean => [...this.#watches].some((watch) => watch.isFiltering);
    this.unread = new UnreadEvents({ clock, holdFiles: setup.holdFiles, isFiltering });
    this.#wakes = new WakeQueue(clock, options.watchSliceEvents, (watch) => this.#notify(watch));
    this.#catchUp = new CatchUp({
      source,
      clock,
      sliceEvents: options.watchSliceEvents,
      unread: this.unread,
      wake: (watch) => this.wake(watch),
      caughtUp: (watch) => this.#caughtUp(watch),
      compacted: (watch) => this.#compacted(watch),
      damaged: (watch, error) => this.#end(watch, error, "kept"),
      reading: (slice) => this.#readHistory(slice),
    });
    source.onEvents = (events) => this.#onEvents(events);
    source.onCompacted = () => this.#onCompacted();
    source.onReplaced = () => this.#onReplaced();
  }

  get revision(): number {
    return this.#revision;
  }

  /** Yields the keys of each open watch. @internal */
  *ranges(): Generator<KeyRange, void> {
    for (const { span } of this.#watches)
      yield span.kind === "key" ? { from: span.key, to: span.key + lowestByte } : span;
  }

  metrics(): WatchMetrics {
    return {
      watches: this.#watches.size,
      watchesBehind: this.#watches.size - this.#live.size,
      watchesOpened: this.#opened,
      watchesRefused: this.#refused,
      watchesOverflowed: this.#overflows,
      watchesCompacted: this.#compactions,
      watchSlices: this.#catchUp.slices,
      watchUnreadBytes: this.unread.bytes,
    };
  }

  /**
   * Opens a watch. Aborting the signal ends it with the signal's reason.
   *
   * @throws any error from `check`, or EngineError `INVALID_REQUEST` for invalid keys, `COMPACTED`
   *   if the start revision is compacted, `RATE_LIMITED` at `watchesMax`, `CLOSED`, or
   *   `CLUSTER_UNAVAILABLE` if the watch needs a leader and there is none
   */
  watch(spec: WatchSpec, { signal, check }: HubWatchOptions = {}): LocalWatch {
    signal?.throwIfAborted();
    check?.();
    if (this.#closed !== undefined) throw this.#closed.error;
    const needsLeader = spec.needsLeader === true;
    if (needsLeader && this.#leaderSilence.refusal !== undefined) throw this.#leaderSilence.refusal;
    const span = watchSpanOf(spec, this.#setup.keyBytesMax);
    const next = this.#nextOf(spec.startRevision ?? 0);
    this.#admit();
    const watch = new HubWatch(this, spec, span, next, this.#limits);
    this.#opened += 1;
    this.#watches.add(watch);
    if (watch.phase.kind === "live") this.#live.add(watch);
    else this.#catchUp.add(watch);
    if (watch.wantsProgress) this.#progressing.add(watch);
    if (needsLeader) this.#needingLeader.add(watch);
    if (check !== undefined) this.#checked.set(watch, check);
    this.#schedule();
    if (signal !== undefined) this.#endOnAbort(watch, signal);
    return watch;
  }

  /** Ends the watches that need a leader if the leader has been silent for too long. */
  review(leaderSilentMs: number): void {
    const error = this.#leaderSilence.review(leaderSilentMs);
    if (error === undefined) return;
    for (const watch of [...this.#needingLeader]) this.#end(watch, error, "kept");
  }

  /** Ends the watches whose readers have lost permission, and drops their unread events. */
  reviewReaders(): void {
    for (const [watch, check] of [...this.#checked]) {
      try {
        check();
      } catch (error) {
        this.#end(watch, error, "dropped");
      }
    }
  }

  /** Ends all watches with `error` and rejects new ones. */
  close(error: unknown): void {
    if (this.#closed !== undefined) return;
    this.#closed = { error };
    const { source } = this.#setup;
    source.onEvents = undefined;
    source.onCompacted = undefined;
    source.onReplaced = undefined;
    for (const watch of [...this.#watches]) this.#end(watch, error, "kept");
    this.unread.close();
  }

  taken(watch: HubWatch): void {
    const { phase } = watch;
    if (phase.kind !== "parked" || watch.isHalfFull) return;
    watch.phase = { kind: "reading", next: phase.next };
    this.#catchUp.add(watch);
  }

  closed(watch: HubWatch): void {
    this.#end(watch, undefined, "dropped");
  }

  /** Uses `COMPACTED`, because every client then reads the keys again instead of resuming. @internal */
  oversized(watch: HubWatch, revision: number): void {
    if (watch.phase.kind === "ended") return;
    this.#compactions += 1;
    const message =
      `revision ${revision} has more than ${this.#limits.previousBytesMax} bytes of previous ` +
      "values for this watch; read the keys again and start a new watch. To avoid this, watch " +
      "without previous values, delete in batches, or set watchBytesMax above the revision's size";
    this.#end(
      watch,
      new EngineError("COMPACTED", message, { oldestRevision: revision + 1 }),
      "kept",
    );
  }

  wake(watch: HubWatch): void {
    this.#wakes.add(watch);
  }

  #readHistory(slice: () => void): void {
    const failure = this.#setup.failure?.();
    if (failure !== undefined) return this.close(failure);
    try {
      slice();
    } catch (error) {
      this.#closeIfUnreadable(error);
    }
  }

  #notify(watch: HubWatch): number {
    try {
      return watch.notify();
    } catch (error) {
      if (error instanceof DamagedPage) this.#end(watch, error, "kept");
      else this.#closeIfUnreadable(error);
      return 0;
    }
  }

  /** Ends the watches with an error after which their readers resume on another node. */
  #closeIfUnreadable(error: unknown): void {
    if (!isUnreadableState(error)) throw error;
    this.close(error.code === "CLOSED" ? error : notServing(error));
  }

  #nextOf(startRevision: number): number {
    const { source } = this.#setup;
    if (!Number.isSafeInteger(startRevision) || startRevision < 0) {
      const message = `a watch's start revision must be a non-negative integer, got ${startRevision}`;
      throw new EngineError("INVALID_REQUEST", message);
    }
    if (startRevision === 0) return source.revision + 1;
    if (startRevision >= source.oldestEventRevision) return startRevision;
    this.#compactions += 1;
    throw compacted(startRevision, source.oldestEventRevision);
  }

  #admit(): void {
    const { watchesMax } = this.#setup.options;
    if (this.#watches.size < watchesMax) return;
    this.#refused += 1;
    const message = `${watchesMax} watches are open on this node (watchesMax); close some`;
    throw new EngineError("RATE_LIMITED", message, { retryAfterMs: 1_000 });
  }

  #endOnAbort(watch: HubWatch, signal: CancelSignal): void {
    const onAbort = (): void => this.#end(watch, signal.reason, "dropped");
    signal.addEventListener("abort", onAbort);
    watch.release = () => signal.removeEventListener("abort", onAbort);
  }

  #onEvents(events: RevisionEvents): void {
    this.#revision = events.revision;
    if (this.#live.size === 0) return;
    this.#offeredCount = 0;
    this.#live.dispatch(events, this.#setup.options.watchSliceEvents, this.#offer);
    countWork(
      "telling watches",
      Math.ceil(events.length / comparisonsPerStep) + this.#offeredCount,
    );
    if (this.unread.bytes > this.#unreadBytesMax) this.#evictSlowest();
    if (this.#overflowed.length > 0) this.#dropOverflowed();
  }

  readonly #offer = (watch: HubWatch, batch: RangeEvents): void => {
    const { phase } = watch;
    const { revision } = batch.of;
    if (phase.kind !== "live" || revision < phase.next) return;
    this.#offeredCount += 1;
    if (watch.append(batch, "bounded")) {
      this.#wakes.add(watch);
      return;
    }
    // Removal from the index is deferred, because the index must not change during a search.
    this.#overflow(watch);
  };

  #overflow(watch: HubWatch): void {
    watch.end(overflow(this.#revision), "dropped");
    this.#overflowed.push(watch);
  }

  /** Ends the watches furthest behind. The latest revision alone never ends a watch. */
  #evictSlowest(): void {
    const behind = [...this.#watches]
      .map((watch) => ({ watch, oldest: watch.oldestUnread ?? this.#revision }))
      .filter(({ watch, oldest }) => oldest < this.#revision && watch.phase.kind !== "ended")
      .sort((one, other) => one.oldest - other.oldest);
    // Free more than necessary, so that this does not run again for every revision.
    const enough = 0.75 * this.#unreadBytesMax;
    for (const { watch } of behind) {
      if (this.unread.bytes <= enough) return;
      this.#overflow(watch);
    }
  }

  #dropOverflowed(): void {
    this.#overflows += this.#overflowed.length;
    for (const watch of this.#overflowed) this.#forget(watch);
    this.#overflowed = [];
  }

  /**
   * Sends progress notifications to idle watches, which would otherwise try to resume on another
   * node from a compacted revision. Watches positioned in the newer half of the history can wait
   * until the next compaction.
   */
  #onCompacted(): void {
    if (this.#setup.source.revision > this.#revision) this.#onSkipped();
    const middle = (this.#setup.source.oldestEventRevision + this.#revision) / 2;
    for (const watch of this.#live) if (watch.reportedRevision < middle) watch.reportPosition();
    countWork("telling watches", Math.ceil(this.#live.size / comparisonsPerStep));
  }

  /**
   * A restored cluster has skipped revisions (rule: restore-as-new-cluster). A watch that was up to
   * date has missed nothing. A watch that waits for a skipped revision got it from another store.
   */
  #onSkipped(): void {
    const had = this.#revision;
    this.#revision = this.#setup.source.revision;
    for (const watch of [...this.#live]) {
      if (watch.phase.kind !== "live" || watch.phase.next > this.#revision) continue;
      if (watch.phase.next > had + 1) this.#compacted(watch);
    }
  }

  /** After a snapshot is installed, live watches must catch up on the revisions that it skipped. */
  #onReplaced(): void {
    const { source } = this.#setup;
    const had = this.#revision;
    this.#revision = source.revision;
    this.reviewReaders();
    for (const watch of [...this.#live]) {
      if (watch.phase.kind !== "live") continue;
      const next = Math.max(watch.phase.next, had + 1);
      watch.phase = { kind: next > source.revision ? "live" : "reading", next };
      if (watch.phase.kind === "live") continue;
      this.#live.delete(watch);
      this.#catchUp.add(watch);
    }
  }

  #caughtUp(watch: HubWatch): void {
    if (watch.phase.kind !== "reading") return;
    const { next } = watch.phase;
    // Do not switch to live events with a half-full buffer, which the next burst would overflow.
    watch.phase = { kind: watch.isHalfFull ? "parked" : "live", next };
    if (watch.phase.kind === "live") this.#live.add(watch);
  }

  #compacted(watch: HubWatch): void {
    if (watch.phase.kind === "ended") return;
    this.#compactions += 1;
    const error = compacted(watch.phase.next, this.#setup.source.oldestEventRevision);
    this.#end(watch, error, "kept");
  }

  #end(watch: HubWatch, error: unknown, unread: "kept" | "dropped"): void {
    if (watch.phase.kind === "ended") return;
    watch.end(error, unread);
    this.#forget(watch);
  }

  #forget(watch: HubWatch): void {
    this.#watches.delete(watch);
    this.#live.delete(watch);
    this.#catchUp.delete(watch);
    this.#progressing.delete(watch);
    this.#needingLeader.delete(watch);
    this.#checked.delete(watch);
    watch.release?.();
    watch.release = undefined;
    this.#wakes.add(watch);
    if (this.#progressing.size > 0) return;
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #schedule(): void {
    if (this.#progressing.size === 0 || this.#timer !== undefined) return;
    this.#timer = this.#setup.clock.setTimer(this.#setup.options.watchProgressMs, () => {
      this.#timer = undefined;
      for (const watch of this.#progressing) {
        if (!watch.deliveredSinceCheck) watch.requestProgress();
        watch.deliveredSinceCheck = false;
      }
      this.#schedule();
    });
  }
}

const unreadBytesDefault = 256 * 1024 * 1024;

function compacted(wanted: number, oldestRevision: number): EngineError {
  const message = `revision ${wanted} is compacted; the oldest one left is ${oldestRevision}`;
  return new EngineError("COMPACTED", message, { oldestRevision });
}

function overflow(revision: number): EngineError {
  return new EngineError(
    "WATCH_BUFFER_OVERFLOW",
    `the watch's reader was too slow, so events up to revision ${revision} were dropped; start a new watch after the last event received`,
  );
}
