import { type Clock, countWork } from "@d-engine/core";
import type { KvEvent } from "@d-engine/kv";
import type { HubWatch } from "./hub-watch.js";
import { ListedEvents, looksPerStep, type ToldEvents } from "./shared-event-batch.js";
import type { UnreadEvents } from "./unread-events.js";
import { WatchIndex } from "./watch-index.js";
import type { WatchSource } from "./watch-source.js";

export interface CatchUpSetup {
  readonly source: WatchSource;
  readonly clock: Clock;
  readonly sliceEvents: number;
  readonly unread: UnreadEvents;
  /** It has something to read. */
  readonly wake: (watch: HubWatch) => void;
  /** It has every event of the history; the hub takes it over. */
  readonly caughtUp: (watch: HubWatch) => void;
  /** What it needs next is gone. */
  readonly compacted: (watch: HubWatch) => void;
}

/**
 * Leads watches through the history to the present, a slice of it in a turn of the event loop. One
 * walk serves every watch that has come to where it begins, so that thousands that come back after
 * a broken connection cost about as much as the one that was away longest.
 *
 * The walk begins in turns at the watch that is furthest behind and at the one that is furthest
 * ahead: nobody who is nearly there waits for somebody else's long way.
 *
 * A watch whose reader has enough is parked; reading its history goes on when that was read.
 */
export class CatchUp {
  slices = 0;
  readonly #setup: CatchUpSetup;
  readonly #reading = new WatchIndex<HubWatch>();
  #parking: HubWatch[] = [];
  #scheduled = false;
  #fromAhead = false;
  /** Where the walk of this slice began. */
  #start = 0;
  #cost = 0;

  constructor(setup: CatchUpSetup) {
    this.#setup = setup;
  }

  /** Watches that are on their way. */
  get size(): number {
    return this.#reading.size;
  }

  /** Takes on a watch that is `reading`. */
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
      this.#slice();
      this.#schedule();
    });
  }

  #slice(): void {
    const { source } = this.#setup;
    // Before each slice: a compaction may have overtaken a watch since the last one (scenario 68).
    for (const watch of [...this.#reading]) {
      if (nextOf(watch) >= source.oldestEventRevision) continue;
      this.#reading.delete(watch);
      this.#setup.compacted(watch);
    }
    if (this.#reading.size === 0) return;
    this.#fromAhead = !this.#fromAhead;
    this.#start = this.#beginning();
    this.slices += 1;
    const reached = this.#walk();
    for (const watch of this.#parking) this.#reading.delete(watch);
    this.#parking = [];
    for (const watch of [...this.#reading]) this.#advance(watch, reached);
  }

  #beginning(): number {
    let chosen: number | undefined;
    for (const watch of this.#reading) {
      const next = nextOf(watch);
      if (chosen === undefined || (this.#fromAhead ? next > chosen : next < chosen)) chosen = next;
    }
    return chosen ?? 0;
  }

  /** Hands out a slice of events; returns the last revision of which all were. */
  #walk(): number {
    const { source, sliceEvents, unread } = this.#setup;
    let reached: number | undefined;
    let events: KvEvent[] = [];
    this.#cost = 0;
    const known = unread.large(this.#start);
    if (known !== undefined) {
      this.#reading.tellAgain(known, this.#offer);
      countWork("telling watches", Math.ceil(known.source.length / looksPerStep) + this.#cost);
      return known.revision;
    }
    source.events(this.#start, undefined, (event) => {
      const [first] = events;
      if (first !== undefined && first.revision !== event.revision) {
        this.#tell(events);
        events = [];
        // A revision is never split, whatever its size (W4).
        if (this.#cost >= sliceEvents || unread.large(event.revision) !== undefined) {
          reached = event.revision - 1;
          return false;
        }
      }
      this.#cost += 1;
      events.push(event);
      return true;
    });
    if (events.length > 0) this.#tell(events);
    countWork("telling watches", this.#cost);
    return reached ?? source.revision;
  }

  /** Hands out all events of a revision. */
  #tell(events: readonly KvEvent[]): void {
    this.#reading.tell(new ListedEvents(events), this.#setup.sliceEvents, this.#offer);
  }

  readonly #offer = (watch: HubWatch, told: ToldEvents): void => {
    const { phase } = watch;
    if (phase.kind !== "reading") return;
    const { revision } = told.of;
    // Who is behind the walk has not been given what lies between.
    if (phase.next < this.#start || revision < phase.next) return;
    this.#cost += 1;
    if (watch.hasEnough) {
      watch.phase = { kind: "parked", next: revision };
      this.#parking.push(watch);
      return;
    }
    watch.gather(told, "enough");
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
