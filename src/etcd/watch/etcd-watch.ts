import { type Outgoing, PumpedWatch } from "../../member/node/streams/watch/watch-pump.ts";
import type { LocalWatch, WatchMessage } from "../../member/node/watch/local-watch.ts";
import type { KvEvent } from "../../store/kv/history/kv-event.ts";
import type { LeaseNames } from "../../store/kv/store-state.ts";
import type { Slab } from "../../wire/codec/slab.ts";
import type { ProgressSource } from "./progress-round.ts";
import type { RecentEvents } from "./recent-events.ts";
import { encodeEvents, encodeInFragments } from "./watch-answers.ts";
import type { WatchId } from "./watch-id.ts";
import type { WatchPace } from "./watch-pace.ts";
import type { EtcdWatchSpec } from "./watch-request.ts";

/** The services that a stream provides to its watches. */
export interface WatchHost {
  readonly events: RecentEvents;
  readonly pace: WatchPace;
  /** One slab per stream, so a slow reader's queued responses do not pin other streams' memory. */
  readonly answers: Slab;
  header(revision: number): Uint8Array;
  leaseNames(): LeaseNames;
  /** Runs `work` in a later event-loop iteration. */
  defer(work: () => void): void;
  has(watch: EtcdWatch): boolean;
  /** Called when `message` is about to be sent. Returns whether the client wants it. */
  told(watch: EtcdWatch, message: WatchMessage): boolean;
  ended(watch: EtcdWatch, error: unknown): void;
}

/** Events to encode per event-loop iteration, a few milliseconds of work. */
const eventsPerTurn = 2_000;

/** One watch on a stream. Encodes its events for the client. */
export class EtcdWatch extends PumpedWatch implements ProgressSource {
  readonly id: WatchId;
  readonly watch: LocalWatch;
  readonly startRevision: number;
  /** All events up to this revision have been sent. */
  sentRevision: number;
  readonly #spec: EtcdWatchSpec;
  readonly #host: WatchHost;

  constructor(id: WatchId, watch: LocalWatch, spec: EtcdWatchSpec, host: WatchHost) {
    super();
    this.id = id;
    this.watch = watch;
    this.startRevision = watch.revision + 1;
    this.sentRevision = watch.revision;
    this.#spec = spec;
    this.#host = host;
  }

  get requestedStart(): number {
    return this.#spec.requestedStart;
  }

  get isWanted(): boolean {
    return this.#host.has(this);
  }

  requestProgress(): void {
    this.watch.requestProgress();
  }

  override take(bytesMax: number): WatchMessage | undefined {
    const { pace } = this.#host;
    if (pace.holdsBack(this.watch)) return undefined;
    // A message has at least one revision. Like etcd, merge those that are replayed from the history.
    const isSingle = this.sentRevision >= this.#spec.requestedAt && pace.isQuiet;
    const message = this.watch.take(isSingle ? 1 : bytesMax);
    if (message === undefined) return undefined;
    pace.told(this.watch, isMerged(message));
    // Revision 1, which begins the store, has no event, so the watch has not noticed it.
    return message.revision === 0 ? { ...message, revision: 1 } : message;
  }

  encode(message: WatchMessage, later: (outgoing: Outgoing) => void): Outgoing | undefined {
    const { revision } = message;
    this.sentRevision = revision;
    const events = message.kind === "events" ? message.events : [];
    if (events.length <= eventsPerTurn) return this.#outgoing(message, this.#encoded(events));
    this.#encodeOn(message, events, [], later);
    return undefined;
  }

  ended(error: unknown): void {
    this.#host.ended(this, error);
  }

  /** Encodes a large revision across event-loop iterations, but always as a single message. */
  #encodeOn(
    message: WatchMessage,
    events: readonly KvEvent[],
    encoded: Uint8Array[],
    later: (outgoing: Outgoing) => void,
  ): void {
    const part = events.slice(encoded.length, encoded.length + eventsPerTurn);
    encoded.push(...this.#encoded(part));
    if (encoded.length === events.length) return later(this.#outgoing(message, encoded));
    this.#host.defer(() => this.#encodeOn(message, events, encoded, later));
  }

  #encoded(events: readonly KvEvent[]): Uint8Array[] {
    const leases = this.#host.leaseNames();
    const { prevKv = false, compactedRevision } = this.#spec;
    return events.map((event) =>
      this.#host.events.encode(event, prevKv && event.revision > compactedRevision, leases),
    );
  }

  #outgoing(message: WatchMessage, events: readonly Uint8Array[]): Outgoing {
    const isTold = this.#host.told(this, message);
    if (!isTold) return { kind: "many", messages: nothing() };
    const header = this.#host.header(message.revision);
    // Send fragments back to back, because clients discard the fragments received so far if another
    // message comes in between.
    return this.#spec.isSplit
      ? {
          kind: "together",
          messages: encodeInFragments(this.#host.answers, header, this.id, events),
        }
      : { kind: "one", bytes: encodeEvents(this.#host.answers, header, this.id, events) };
  }
}

function nothing(): Iterator<Uint8Array, undefined> {
  return { next: () => ({ done: true, value: undefined }) };
}

function isMerged(message: WatchMessage): boolean {
  return message.kind === "events" && message.events[0]?.revision !== message.revision;
}
