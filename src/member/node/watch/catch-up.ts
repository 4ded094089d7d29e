import type { Clock } from "../../../base/ports/clock.ts";
import { countWork } from "../../../base/work.ts";
import { DamagedPage } from "../../../raft/ports/page-store.ts";
import type { KvEvent } from "../../../store/kv/history/kv-event.ts";
import type { RevisionEvents } from "../../../store/kv/history/revision-events.ts";
import type { HubWatch } from "./hub-watch.ts";
import { comparisonsPerStep, ListedEvents, type RangeEvents } from "./shared-event-batch.ts";
import type { UnreadEvents } from "./unread-events.ts";
import { WatchIndex } from "./watch-index.ts";
import type { WatchSource } from "./watch-source.ts";

export interface CatchUpSetup {
  readonly source: WatchSource;
  readonly clock: Clock;
  readonly sliceEvents: number;
  readonly unread: UnreadEvents;
  readonly wake: (watch: HubWatch) => void;
  /** Called when a watch has received the whole history and can switch to live events. */
  readonly caughtUp: (watch: HubWatch) => void;
  /** Called when the next revision that a watch needs has been compacted. */
  readonly compacted: (watch: HubWatch) => void;
  /** Called when the history that a watch has yet to read is damaged. */
  readonly damaged: (watch: HubWatch, error: DamagedPage) => void;
  /** Runs a slice, unless the store can no longer be read. */
  readonly reading: (slice: () => void) => void;
}

/**
 * Replays the history to lagging watches, one slice per event-loop iteration. Each pass over the
 * history serves every watch whose position it covers, so thousands of reconnecting watches cost
 * about as much as the one furthest behind.
 *
 * Passes start alternately at the watch furthest behind and the one furthest ahead, so that a watch
 * that has almost caught up does not wait for a long replay.
 *
 * A watch whose buffer is half full is parked (paused) until its reader drains the buffer.
 */
export class CatchUp {
  slices = 0;
  readonly #setup: CatchUpSetup;
  readonly #reading = new WatchIndex<HubWatch>();
  #parking: HubWatch[] = [];
  #scheduled = false;
  #fromAhead = false;
  #start = 0;
  #cost = 0;
  /** The last revision that the current slice may have delivered to a watch. */
  #offered = 0;

  constructor(setup: CatchUpSetup) {
    this.#setup = setup;
  }

  get size(): number {
    return this.#reading.size;
  }

  add(watch: HubWatch): void {
    this.#reading.add(watch);
    this.#schedule();
  }

  delete(watch: HubWatch): void {
    this.#reading.delete(watch);
  }

  #schedule(): void {
    if (this.#scheduled || this.#reading.size === 0) return;
    this.#scheduled = true;
    this.#setup.clock.defer(() => {
      this.#scheduled = false;
      this.#setup.reading(() => this.#slice());
      this.#schedule();
    });
  }

  #slice(): void {
    const { source } = this.#setup;
    // Check before every slice, because a compaction may have overtaken a watch.
    for (const watch of [...this.#reading]) {
      if (nextOf(watch) >= source.oldestEventRevision) continue;
      this.#reading.delete(watch);
      this.#setup.compacted(watch);
    }
    if (this.#reading.size === 0) return;
    this.#fromAhead = !this.#fromAhead;
    this.#start = this.#chooseStart();
    this.slices += 1;
    const reached = this.#walkUntilDamage();
    for (const watch of this.#parking) this.#reading.delete(watch);
    this.#parking = [];
    for (const watch of [...this.#reading]) this.#advance(watch, reached);
  }

  /** After damage, ends the watches that the slice has reached, and advances none. */
  #walkUntilDamage(): number {
    this.#offered = this.#start;
    try {
      return this.#walk();
    } catch (error) {
      if (!(error instanceof DamagedPage)) throw error;
      for (const watch of [...this.#reading]) {
        const next = nextOf(watch);
        if (next >= this.#start && next <= this.#offered) this.#setup.damaged(watch, error);
      }
      return 0;
    }
  }

  #chooseStart(): number {
    let chosen: number | undefined;
    for (const watch of this.#reading) {
      const next = nextOf(watch);
      if (chosen === undefined || (this.#fromAhead ? next > chosen : next < chosen)) chosen = next;
    }
    return chosen ?? 0;
  }

  /** Delivers one slice of events. Returns the last revision delivered in full. */
  #walk(): number {
    const { source, sliceEvents, unread } = this.#setup;
    let reached: number | undefined;
    let long: RevisionEvents | undefined;
    let events: KvEvent[] = [];
    this.#cost = 0;
    const known = unread.large(this.#start);
    if (known !== undefined) {
      this.#reading.dispatchShared(known, this.#offer);
      countWork(
        "telling watches",
        Math.ceil(known.source.length / comparisonsPerStep) + this.#cost,
      );
      return known.revision;
    }
    source.events(this.#start, undefined, (event) => {
      const [first] = events;
      if (first !== undefined && first.revision !== event.revision) {
        this.#deliver(events);
        events = [];
        // Stop only between revisions, because a revision is never split.
        if (this.#cost >= sliceEvents || unread.large(event.revision) !== undefined) {
          reached = event.revision - 1;
          return false;
        }
      }
      this.#cost += 1;
      // A long revision is not listed here, because its events hold their small values.
      if (events.push(event) > sliceEvents) long = source.eventsOf?.(event.revision);
      return long === undefined;
    });
    if (long !== undefined) this.#reading.dispatch(long, sliceEvents, this.#offer);
    else if (events.length > 0) this.#deliver(events);
    countWork("telling watches", this.#cost);
    return long?.revision ?? reached ?? source.revision;
  }

  #deliver(events: readonly KvEvent[]): void {
    this.#reading.dispatch(new ListedEvents(events), this.#setup.sliceEvents, this.#offer);
  }

  readonly #offer = (watch: HubWatch, batch: RangeEvents): void => {
    const { phase } = watch;
    if (phase.kind !== "reading") return;
    const { revision } = batch.of;
    // Skip watches that are behind this pass (they would see a gap) or already past this revision.
    if (phase.next < this.#start || revision < phase.next) return;
    this.#offered = revision;
    this.#cost += 1;
    if (watch.isHalfFull) {
      watch.phase = { kind: "parked", next: revision };
      this.#parking.push(watch);
      return;
    }
    watch.append(batch, "enough");
    this.#setup.wake(watch);
  };

  #advance(watch: HubWatch, reached: number): void {
    const next = nextOf(watch);
    if (next < this.#start || next > reached + 1) return;
    watch.phase = { kind: "reading", next: reached + 1 };
    if (reached < this.#setup.source.revision) return;
    this.#reading.delete(watch);
    this.#setup.caughtUp(watch);
  }
}

function nextOf(watch: HubWatch): number {
  return watch.phase.kind === "ended" ? 0 : watch.phase.next;
}
