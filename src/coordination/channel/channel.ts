import { types } from "node:util";
import { EngineError } from "../../base/errors.ts";
import { isBoolean } from "../../client/api/arguments/checks.ts";
import { declareCall, declareOptions } from "../../client/api/arguments/declare-call.ts";
import { checkNoOptions } from "../../client/api/arguments/no-options.ts";
import { CALL_CHECKS, type CallOptions } from "../../client/api/client-types.ts";
import { tracedError } from "../../client/api/traced.ts";
import { CHANNEL_VALUE_BYTES_MAX } from "../../wire/codec/channel.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { refuseLossy } from "../internal/refuse-lossy.ts";
import { waits, withClient } from "../promised/with-client.ts";
import { constructorChecks } from "../recipe-checks.ts";
import { checkChannelName, endsOf } from "./listen.ts";
import {
  BufferedSubscription,
  type ChannelEvent,
  type PrefixEvent,
  type Subscription,
} from "./subscription.ts";

/** Options for `Channel.subscribe`. */
export interface SubscribeOptions {
  /** Receives from every channel whose name begins with this channel's. @defaultValue false */
  readonly prefix?: boolean;
  /** Ends the subscription, or the wait for it, with the signal's reason. */
  readonly signal?: AbortSignal;
  /** Limits the wait for the subscription, in milliseconds. @defaultValue the client's timeout */
  readonly timeoutMs?: number;
}

const checkChannel = declareCall("channel", constructorChecks);
const checkPublish = declareOptions<CallOptions>("publish", CALL_CHECKS);
const checkSubscribe = declareOptions<SubscribeOptions>("subscribe", {
  ...CALL_CHECKS,
  prefix: isBoolean,
});

/**
 * Returns the channel `name`, which passes messages to the processes that are subscribed right now.
 * Messages are never stored. For work that must happen, use a queue.
 *
 * @example
 * const chat = channel<{ text: string }>(client, "chat/lobby");
 * await using events = await chat.subscribe();
 * await chat.publish({ text: "hello" });
 * for await (const event of events) {
 *   if (event.kind === "message") console.log(event.value.text);
 *   break;
 * }
 * @throws EngineError `INVALID_REQUEST` if the name is empty or longer than 1,024 bytes
 */
export function channel<T = unknown>(
  client: CoordinationClient | PromiseLike<CoordinationClient>,
  name: string,
  ...extra: []
): Channel<T> {
  checkNoOptions("channel", extra);
  return withClient<Channel<T>>(client, (given) => new Channel(given, name), {
    publish: waits({ data: 0, bounds: 1 }),
    subscribe: waits({ bounds: 0 }),
  });
}

/**
 * A named channel. Each subscriber gets a message at most once, and the messages of one publisher in the order
 * in which they were published. A subscriber that may have lost some gets a `missed` event.
 */
export class Channel<T = unknown> {
  readonly name: string;
  readonly #client: CoordinationClient;

  /** Use `channel` instead of calling the constructor. */
  constructor(client: CoordinationClient, name: string, ...extra: []) {
    checkNoOptions("channel", extra);
    checkChannel({ client, name });
    if (name === "") throw new EngineError("INVALID_REQUEST", "the name of a channel is empty");
    checkChannelName(name);
    this.#client = client;
    this.name = name;
  }

  /**
   * Sends `value`, which is JSON or a `Uint8Array`, and resolves to the number of subscriptions that it was
   * passed to. It does not wait for them to read it.
   *
   * @example
   * await channel(client, "cache/invalidate").publish({ key: "user/7" });
   * @throws EngineError `INVALID_REQUEST` if the value is larger than 1 MiB or is not JSON;
   *   `PERMISSION_DENIED`;
   *   `RATE_LIMITED` if 100,000 messages or 64 MiB are waiting to be sent; `OUTCOME_UNKNOWN` if the
   *   engine became unreachable after the message was sent
   */
  async publish(value: T, options?: CallOptions): Promise<number> {
    checkPublish(options);
    const isJson = !types.isUint8Array(value);
    const bytes = isJson ? Buffer.from(this.#json(value)) : Buffer.from(value);
    if (bytes.length > CHANNEL_VALUE_BYTES_MAX) {
      const message = `a message for ${this.#what} has ${bytes.length} bytes; the limit is ${CHANNEL_VALUE_BYTES_MAX}; store the data under a key, and publish the key`;
      throw new EngineError("INVALID_REQUEST", message);
    }
    const bounds = options ? boundsOf(options) : undefined;
    try {
      return await endsOf(this.#client).publisher.publish(this.name, bytes, isJson, bounds);
    } catch (error) {
      throw tracedError(error, options?.signal);
    }
  }

  /**
   * Resolves once every later message will arrive, or be reported as missed. A subscription outlasts
   * takeovers and failovers. It keeps up to 10,000 unread messages or 16 MiB, and then reports them as missed.
   *
   * @example
   * await using events = await channel(client, "chat/").subscribe({ prefix: true });
   * await channel(client, "chat/lobby").publish("hello");
   * const { value: event } = await events.next();
   * if (event?.kind === "message") console.log(event.channel, event.value);
   * @throws EngineError `PERMISSION_DENIED`; `CLUSTER_UNAVAILABLE`; `RATE_LIMITED` if there are too many subscriptions
   */
  subscribe(
    options: SubscribeOptions & { readonly prefix: true },
  ): Promise<Subscription<PrefixEvent<T>>>;
  subscribe(options?: SubscribeOptions): Promise<Subscription<ChannelEvent<T>>>;
  async subscribe(options?: SubscribeOptions): Promise<Subscription<ChannelEvent<unknown>>> {
    checkSubscribe(options);
    const given = { prefix: options?.prefix ?? false, ...boundsOf(options ?? {}) };
    try {
      return await BufferedSubscription.open(this.#client, this.name, given);
    } catch (error) {
      throw tracedError(error, given.signal);
    }
  }

  get #what(): string {
    return `channel ${JSON.stringify(this.name)}`;
  }

  #json(value: unknown): string {
    try {
      if (value === undefined) throw new TypeError("it is undefined");
      return JSON.stringify(value, typeof value === "string" ? undefined : refuseLossy);
    } catch (cause) {
      const why = cause instanceof Error ? cause.message : String(cause);
      const message = `a message for ${this.#what} must be JSON or a Uint8Array, but ${why}`;
      throw new EngineError("INVALID_REQUEST", message, { cause });
    }
  }
}

/** As everywhere, an option that is `null` counts as not set. */
function boundsOf({ signal, timeoutMs }: CallOptions) {
  return { signal: signal ?? undefined, timeoutMs: timeoutMs ?? undefined };
}
