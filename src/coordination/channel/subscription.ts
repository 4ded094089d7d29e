import { isEngineError } from "../../base/errors.ts";
import { SingleReader } from "../../client/api/single-reader.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { type ListenEvent, type Listening, type ListenOptions, listen } from "./listen.ts";

/** Some messages did not arrive. Later ones will, so this is the time to reload what they would have changed. */
export interface MissedEvent {
  readonly kind: "missed";
}

/** What a subscription to one channel yields. */
export type ChannelEvent<T> = { readonly kind: "message"; readonly value: T } | MissedEvent;

/** What a subscription by prefix yields. `channel` is the full name. */
export type PrefixEvent<T> =
  { readonly kind: "message"; readonly channel: string; readonly value: T } | MissedEvent;

/**
 * The events of a channel, for one consumer. It keeps the process alive until it ends, which it does with
 * `close`, `break`, its signal, or its client. It throws if the user loses the permission or the engine fails.
 */
export interface Subscription<Event>
  extends AsyncIterableIterator<Event, undefined>,
    AsyncDisposable {
  /** Ends the subscription and drops its unread events. Idempotent. */
  close(): void;
}

/** Beyond either limit, the unread messages are replaced by one `missed`. */
const unreadMax = 10_000;
const unreadBytesMax = 16 * 1024 * 1024;

type AnyEvent = ChannelEvent<unknown> | PrefixEvent<unknown>;

/** Buffers the events of `listen`, so that a slow consumer holds up no other. */
export class BufferedSubscription extends SingleReader<AnyEvent> implements Subscription<AnyEvent> {
  readonly #isPrefix: boolean;
  #unread: ({ readonly event: AnyEvent; readonly bytes: number } | undefined)[] = [];
  #first = 0;
  #unreadBytes = 0;
  #listening: Listening | undefined;
  #released: Promise<void> | undefined;

  static async open(
    client: CoordinationClient,
    name: string,
    options: ListenOptions,
  ): Promise<BufferedSubscription> {
    const subscription = new BufferedSubscription(options);
    subscription.#listening = await listen(client, name, options, (event, bytes) =>
      subscription.#add(event, bytes),
    );
    subscription.open();
    return subscription;
  }

  private constructor({ signal, prefix = false }: ListenOptions) {
    super("subscription", signal);
    this.#isPrefix = prefix;
  }

  /** Like `close`, but also waits until publishers no longer count this subscription. */
  override async return(): Promise<IteratorResult<AnyEvent, undefined>> {
    const result = await super.return();
    await this.#released;
    return result;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return();
  }

  protected take(): IteratorYieldResult<AnyEvent> | undefined {
    const next = this.#unread[this.#first];
    if (next === undefined) return undefined;
    this.#unread[this.#first++] = undefined;
    this.#unreadBytes -= next.bytes;
    if (this.#first === this.#unread.length || this.#first >= unreadMax) {
      this.#unread = this.#unread.slice(this.#first);
      this.#first = 0;
    }
    return { done: false, value: next.event };
  }

  protected release(): void {
    this.#released = this.#listening?.close();
  }

  #add(event: ListenEvent, bytes: number): void {
    if (event.kind === "ended") {
      const isClosed = isEngineError(event.error, "CLOSED") && event.error.cause === undefined;
      this.end(isClosed ? undefined : event.error);
      return;
    }
    if (this.#unread.length - this.#first >= unreadMax || this.#unreadBytes > unreadBytesMax) {
      this.#unread = [{ event: { kind: "missed" }, bytes: 0 }];
      this.#first = 0;
      this.#unreadBytes = 0;
    }
    if (event.kind === "missed" && this.#unread.at(-1)?.event.kind === "missed") return;
    const hidesName = event.kind === "message" && !this.#isPrefix;
    this.#unread.push({
      event: hidesName ? { kind: "message", value: event.value } : event,
      bytes,
    });
    this.#unreadBytes += bytes;
    this.wake();
  }
}
