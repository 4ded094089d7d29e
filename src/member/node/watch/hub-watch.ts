import { EngineError } from "../../../base/errors.ts";
import { isUnreadableState } from "../driver/unreadable-state.ts";
import type { LocalWatch, WatchMessage, WatchSpec } from "./local-watch.ts";
import {
  type EventForm,
  NO_DELETE,
  NO_PUT,
  type RangeEvents,
  WITH_PREVIOUS,
} from "./shared-event-batch.ts";
import type { UnreadEvents } from "./unread-events.ts";
import { type BufferLimits, WatchBuffer } from "./watch-buffer.ts";
import type { WatchSpan } from "./watch-span.ts";

/**
 * - `reading`: is catching up from the history, starting at revision `next`.
 * - `parked`: like `reading`, but paused until its reader drains the buffer.
 * - `live`: is caught up, and receives new events from revision `next` on.
 * - `ended`: receives no more events. `error` is the reason, unless the reader closed it.
 */
export type WatchPhase =
  | { readonly kind: "reading" | "parked" | "live"; readonly next: number }
  | { readonly kind: "ended"; readonly error: unknown };

export interface WatchOwner {
  /** The latest revision delivered to live watches. */
  readonly revision: number;
  readonly unread: UnreadEvents;
  taken(watch: HubWatch): void;
  closed(watch: HubWatch): void;
  /** Ends a watch that cannot be given `revision`. */
  oversized(watch: HubWatch, revision: number): void;
  wake(watch: HubWatch): void;
}

/** The hub's state for one watch: its filter, position and unread events. */
export class HubWatch implements LocalWatch {
  readonly span: WatchSpan;
  readonly revision: number;
  readonly wantsProgress: boolean;
  onReadable: (() => void) | undefined;
  phase: WatchPhase;
  wakeQueued = false;
  /** Removes the watch's abort listener and other registrations. */
  release: (() => void) | undefined;
  /** Whether events were delivered since the hub's last progress check. */
  deliveredSinceCheck = false;
  /** The latest revision reported to the reader. */
  reportedRevision: number;
  readonly #owner: WatchOwner;
  readonly #buffer: WatchBuffer;
  readonly #form: EventForm;
  #takenEvents = 0;
  /** The pending progress message. `asked` is always sent, `news` only if the revision rose. */
  #progressDue: "asked" | "news" | undefined;
  #waiting: Waiting | undefined;
  #iterated = false;
  #over = false;

  constructor(
    owner: WatchOwner,
    spec: WatchSpec,
    span: WatchSpan,
    next: number,
    bounds: BufferLimits,
  ) {
    this.#owner = owner;
    this.span = span;
    this.revision = next - 1;
    this.reportedRevision = this.revision;
    this.phase = { kind: next > owner.revision ? "live" : "reading", next };
    this.wantsProgress = spec.progress === true;
    this.#form =
      (spec.prevKv === true ? WITH_PREVIOUS : 0) |
      (spec.noPut === true ? NO_PUT : 0) |
      (spec.noDelete === true ? NO_DELETE : 0);
    this.#buffer = new WatchBuffer(bounds, owner.unread);
  }

  /** Whether the buffer is full enough to pause catching up. */
  get isHalfFull(): boolean {
    return this.#buffer.isHalfFull;
  }

  get isFiltering(): boolean {
    return this.#buffer.isFiltering;
  }

  get oldestUnread(): number | undefined {
    return this.#buffer.oldestRevision;
  }

  /** Buffers the matching events of a revision, if any. Returns false if they do not fit. */
  append(batch: RangeEvents, room: "bounded" | "enough"): boolean {
    const group = batch.in(this.#form);
    return group.made?.length === 0 || this.#buffer.add(group, room);
  }

  /** Ends the watch. `unread` says whether the reader still receives the buffered events. */
  end(error: unknown, unread: "kept" | "dropped"): void {
    this.phase = { kind: "ended", error };
    if (unread === "dropped") return this.#buffer.clear();
    try {
      this.#buffer.settle(Number.POSITIVE_INFINITY);
    } catch (failure) {
      if (!isUnreadableState(failure)) throw failure;
      // The reader resumes after the last event that it has taken.
      this.#buffer.clear();
    }
  }

  take(bytesMax: number = Number.POSITIVE_INFINITY): WatchMessage | undefined {
    const batch = this.#buffer.take(bytesMax);
    if (batch !== undefined) {
      this.deliveredSinceCheck = true;
      this.reportedRevision = batch.revision;
      this.#takenEvents += batch.events.length;
      this.#owner.taken(this);
      return { kind: "events", events: batch.events, revision: batch.revision };
    }
    const { phase } = this;
    if (phase.kind !== "ended" && !this.#buffer.isEmpty) return undefined;
    if (phase.kind === "ended") {
      if (phase.error !== undefined) throw phase.error;
      return undefined;
    }
    const due = this.#progressDue;
    this.#progressDue = undefined;
    if (due === undefined || (due === "news" && this.#position <= this.reportedRevision)) {
      return undefined;
    }
    this.reportedRevision = this.#position;
    return { kind: "progress", revision: this.reportedRevision };
  }

  requestProgress(): void {
    if (this.phase.kind === "ended") return;
    this.#progressDue = "asked";
    this.#owner.wake(this);
  }

  /** Reports the watch's position, with a progress notification if there are no events. */
  reportPosition(): void {
    this.#progressDue ??= "news";
    this.#owner.wake(this);
  }

  close(): void {
    if (this.phase.kind === "ended") this.#buffer.clear();
    else this.#owner.closed(this);
    this.#over = true;
    this.#settle();
  }

  /** Notifies the reader that messages may be available. Returns the number of events processed. */
  notify(): number {
    if (!this.#buffer.settle(settledEvents)) {
      this.#owner.wake(this);
      return settledEvents;
    }
    const { oversizedRevision } = this.#buffer;
    if (oversizedRevision !== undefined) this.#owner.oversized(this, oversizedRevision);
    this.#takenEvents = 0;
    if (this.#waiting === undefined) this.onReadable?.();
    else this.#settle();
    return this.#takenEvents;
  }

  next(): Promise<IteratorResult<WatchMessage, undefined>> {
    return new Promise((resolve, reject) => {
      if (this.#waiting !== undefined) {
        reject(
          new EngineError(
            "INVALID_REQUEST",
            "a watch can have only one reader: await the pending next() first",
          ),
        );
        return;
      }
      this.#waiting = { resolve, reject };
      this.#settle();
    });
  }

  async return(): Promise<IteratorResult<WatchMessage, undefined>> {
    this.close();
    return { done: true, value: undefined };
  }

  [Symbol.asyncIterator](): this {
    if (this.#iterated) {
      throw new EngineError(
        "INVALID_REQUEST",
        "a watch can have only one reader, and this one is already being iterated",
      );
    }
    this.#iterated = true;
    return this;
  }

  /** The revision up to which the reader has all events, once it has drained the buffer. */
  get #position(): number {
    const { phase } = this;
    if (phase.kind === "ended") return this.revision;
    // A watch that starts at a future revision has missed nothing before that revision.
    return phase.kind === "live" ? Math.max(this.#owner.revision, phase.next - 1) : phase.next - 1;
  }

  /** Settles the pending `next` call, if a result is available. An error ends the iteration. */
  #settle(): void {
    const waiting = this.#waiting;
    if (waiting === undefined) return;
    try {
      const message = this.#over ? undefined : this.take();
      if (message === undefined && !this.#over) return;
      this.#waiting = undefined;
      if (message === undefined) waiting.resolve({ done: true, value: undefined });
      else waiting.resolve({ done: false, value: message });
    } catch (error) {
      this.#over = true;
      this.#waiting = undefined;
      waiting.reject(error);
    }
  }
}

/**
 * Number of events from a large revision to process per event-loop iteration (1 to 2 ms of work).
 */
const settledEvents = 4_000;

interface Waiting {
  readonly resolve: (result: IteratorResult<WatchMessage, undefined>) => void;
  readonly reject: (error: unknown) => void;
}
