import type { CancelSignal } from "../../../base/ports/cancel-signal.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import { Alarm } from "../../../client/connections/operations/alarm.ts";
import type { Access } from "../../../store/kv/auth/access.ts";
import type { ChannelSubscription, HubResponse } from "../../../wire/codec/channel.ts";
import { Fifo } from "../driver/fifo.ts";

/** An encoded event. All links that have not acknowledged it share the bytes. */
export interface SharedEvent {
  readonly bytes: Uint8Array;
  readers: number;
}

export interface LinkSubscription extends Readonly<ChannelSubscription> {
  readonly link: ChannelLink;
}

export interface ChannelLinkSetup {
  readonly clock: Clock;
  /** The memory that the events of all links take. Each link keeps it up to date. */
  readonly usage: { bufferedBytes: number };
  readonly onExpired: (link: ChannelLink) => void;
}

interface Receiver {
  readonly resolve: (response: HubResponse) => void;
  readonly signal: CancelSignal | undefined;
}

/** An unused link is dropped after this long. */
const idleMs = 60_000;
/** The same, after a receive was canceled. Its client has probably gone. */
const canceledMs = 5_000;
/** A response ends with the event that reaches either limit. */
const receivedBytesMax = 256 * 1024;
const receivedEventsMax = 1_000;
/** Estimates of the memory for an event beyond its bytes, and for its slot in one link. */
const eventOverheadBytes = 200;
const slotBytes = 16;

/** What the leader knows about one client: its subscriptions, unread events and latest requests. */
export class ChannelLink {
  readonly id: number;
  /** `undefined` while authentication is off. */
  readonly user: string | undefined;
  /** Returns the current permissions of the latest request's sender. */
  accessOf: () => Access | undefined = () => undefined;
  readonly subscriptions = new Map<number, LinkSubscription>();
  lastChange = 0;
  lastPublish: { readonly sequence: number; readonly response: HubResponse } | undefined;
  /** The memory that the unacknowledged events would take if no other link shared them. */
  bufferedBytes = 0;
  readonly #setup: ChannelLinkSetup;
  readonly #events = new Fifo<SharedEvent>();
  readonly #alarm: Alarm;
  #acknowledged = 0;
  #receiver: Receiver | undefined;
  /** When the receiver gets an empty response or, if there is none, when the link expires. */
  #dueMs = 0;

  constructor(id: number, user: string | undefined, setup: ChannelLinkSetup) {
    this.id = id;
    this.user = user;
    this.#setup = setup;
    this.#alarm = new Alarm(setup.clock, () => this.#ring());
  }

  /** Notes a request, which keeps the link from expiring. */
  usedBy(accessOf: () => Access | undefined): void {
    this.accessOf = accessOf;
    if (this.#receiver === undefined) this.#dueIn(idleMs);
  }

  /** Adds an event, unless it was the last one added. Call `flush` afterwards. */
  push(event: SharedEvent): void {
    if (this.#events.peekLast() === event) return;
    const bytes = event.bytes.length + eventOverheadBytes;
    this.#events.push(event);
    this.bufferedBytes += bytes;
    this.#setup.usage.bufferedBytes += slotBytes + (event.readers++ === 0 ? bytes : 0);
  }

  /** Responds to the waiting receive, if there are events for it. */
  flush(): void {
    if (this.#receiver !== undefined && this.#events.length > 0) this.#respond(this.#response());
  }

  /** Drops the first `received` events of the link, and resolves to a response with the next ones. */
  receive(
    received: number,
    waitMs: number,
    signal: CancelSignal | undefined,
  ): Promise<HubResponse> {
    // A delayed copy of an earlier request must not disturb the current one.
    if (received < this.#acknowledged) return Promise.resolve(this.#empty());
    while (this.#acknowledged < received && this.#events.length > 0) this.#dropOldest();
    if (this.#events.length > 0) return Promise.resolve(this.#response());
    if (this.#receiver !== undefined) this.#respond(this.#empty());
    return new Promise((resolve) => {
      this.#receiver = { resolve, signal };
      signal?.addEventListener("abort", this.#onCancel);
      this.#dueIn(Math.min(waitMs, idleMs));
    });
  }

  /** Frees the events, and tells a waiting receiver that the link is lost. */
  close(): void {
    while (this.#events.length > 0) this.#dropOldest();
    if (this.#receiver !== undefined) this.#respond({ link: 0 });
    this.#alarm.clear();
  }

  #dropOldest(): void {
    const event = this.#events.shift()!;
    const bytes = event.bytes.length + eventOverheadBytes;
    this.#acknowledged += 1;
    this.bufferedBytes -= bytes;
    this.#setup.usage.bufferedBytes -= slotBytes + (--event.readers === 0 ? bytes : 0);
  }

  #response(): HubResponse {
    const events: Uint8Array[] = [];
    let size = 0;
    for (const { bytes } of this.#events) {
      size += bytes.length;
      if (events.push(bytes) >= receivedEventsMax || size >= receivedBytesMax) break;
    }
    return { link: this.id, events };
  }

  #empty(): HubResponse {
    return { link: this.id };
  }

  #respond(response: HubResponse): void {
    const { resolve, signal } = this.#receiver!;
    this.#receiver = undefined;
    signal?.removeEventListener("abort", this.#onCancel);
    this.#dueIn(idleMs);
    resolve(response);
  }

  readonly #onCancel = (): void => {
    this.#respond(this.#empty());
    this.#dueIn(canceledMs);
  };

  #dueIn(delayMs: number): void {
    this.#dueMs = this.#setup.clock.nowMs() + delayMs;
    this.#alarm.set(this.#dueMs);
  }

  #ring(): void {
    if (this.#setup.clock.nowMs() < this.#dueMs) this.#alarm.set(this.#dueMs);
    else if (this.#receiver !== undefined) this.#respond(this.#empty());
    else this.#setup.onExpired(this);
  }
}
