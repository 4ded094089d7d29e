import { checkTimeout } from "../../base/check-timeout.ts";
import { EngineError } from "../../base/errors.ts";
import { realTime } from "../../base/timing/real-time.ts";
import { ChannelPort } from "../../client/api/channels/channel-port.ts";
import { inCleanContext } from "../../client/api/clean-context.ts";
import type { BackendClient } from "../../client/api/kv/backend-client.ts";
import { CHANNEL_NAME_BYTES_MAX, type ChannelMessage } from "../../wire/codec/channel.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import type { WaitOptions } from "../internal/waiting.ts";
import { Publisher } from "./publisher.ts";
import { Subscriber } from "./subscriber.ts";

export type ListenEvent =
  | { readonly kind: "message"; readonly channel: string; readonly value: unknown }
  | { readonly kind: "missed" }
  /** The last event. `error` is `CLOSED` if the client or its engine was closed. */
  | { readonly kind: "ended"; readonly error: unknown };

export interface ListenOptions extends WaitOptions {
  readonly prefix?: boolean | undefined;
}

export interface Listening {
  /** Stops the events at once, and resolves when publishers no longer count this subscription. */
  close(): Promise<void>;
}

interface Ends {
  readonly publisher: Publisher;
  readonly subscriber: Subscriber;
}

const endsByOwner = new WeakMap<object, Ends>();
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const missed: ListenEvent = Object.freeze({ kind: "missed" });

/** All clients of one engine share a publisher and a subscriber. Throws `CLOSED` for a closed client. */
export function endsOf(client: CoordinationClient): Ends {
  const { leaseOwner, isClosed, recipeScope } = client as BackendClient;
  if (isClosed) throw closedError();
  let ends = endsByOwner.get(leaseOwner);
  if (ends === undefined) {
    const port = new ChannelPort(leaseOwner as BackendClient, recipeScope);
    ends = { publisher: new Publisher(port), subscriber: new Subscriber(port) };
    endsByOwner.set(leaseOwner, ends);
  }
  return ends;
}

/** @throws EngineError `INVALID_REQUEST` if the name is too long, or not valid Unicode */
export function checkChannelName(name: string): void {
  if (/\p{Surrogate}/u.test(name))
    throw new EngineError("INVALID_REQUEST", "the name of the channel has an unpaired surrogate");
  const bytes = Buffer.byteLength(name);
  if (bytes <= CHANNEL_NAME_BYTES_MAX) return;
  const message = `the name of the channel is ${bytes} bytes long; the limit is ${CHANNEL_NAME_BYTES_MAX}`;
  throw new EngineError("INVALID_REQUEST", message);
}

/**
 * Subscribes without a buffer. The listeners of one process are called in the order of the messages,
 * whatever their channels, and may be called before the promise's callbacks. `signal` and `timeoutMs`
 * limit only the wait for the subscription. An error of the listener is an uncaught exception.
 *
 * @param listener its second argument is the size of the message
 */
export function listen(
  client: CoordinationClient,
  name: string,
  { prefix = false, signal, timeoutMs }: ListenOptions,
  listener: (event: ListenEvent, bytes: number) => void,
): Promise<Listening> {
  return new Promise((resolve, reject) => {
    checkChannelName(name);
    signal?.throwIfAborted();
    if (timeoutMs !== undefined) checkTimeout(timeoutMs);
    const { subscriber } = endsOf(client);
    const own = client as BackendClient;
    let hasBegun = false;
    const emit = (event: ListenEvent, bytes = 0): void => {
      try {
        // All subscriptions share one connection, which has the context of the first.
        inCleanContext(() => listener(event, bytes));
      } catch (error) {
        realTime.queueMicrotask(() => {
          throw error;
        });
      }
    };
    const remove = subscriber.add({
      name,
      isPrefix: prefix,
      hasTimeout: timeoutMs !== undefined,
      onBegun() {
        hasBegun = true;
        endWait();
        resolve({ close });
      },
      onMessage: (message) => emit(eventOf(message), message.name.length + message.value.length),
      onMissed: () => emit(missed),
      onEnded: end,
    });
    const onAbort = (): void => end(signal?.reason);
    const onTimeout = (): void =>
      end(new EngineError("CLUSTER_UNAVAILABLE", `could not subscribe in ${timeoutMs} ms`));
    const { clock } = subscriber;
    const timer = timeoutMs === undefined ? undefined : clock.setTimer(timeoutMs, onTimeout);
    signal?.addEventListener("abort", onAbort);
    // An engine closes the shared client once its jobs and locks have ended.
    const clients = [...new Set([own, own.recipeScope?.leaseOwner ?? own])];
    const forgetClients = clients.map((one) => one.onClose(() => end(closedError())));

    function endWait(): void {
      timer?.cancel();
      signal?.removeEventListener("abort", onAbort);
    }

    function close(): Promise<void> {
      endWait();
      for (const forget of forgetClients) forget();
      return remove();
    }

    function end(error: unknown): void {
      void close();
      if (hasBegun) emit({ kind: "ended", error });
      else reject(error);
    }
  });
}

/** Each subscription gets its own copy of the value. */
function eventOf({ name: channel, value, isJson }: ChannelMessage): ListenEvent {
  if (!isJson) return { kind: "message", channel, value: new Uint8Array(value) };
  try {
    return { kind: "message", channel, value: JSON.parse(decoder.decode(value)) };
  } catch {
    // Only another implementation of the protocol can send this. It must not end the subscription.
    return missed;
  }
}

function closedError(): EngineError {
  return new EngineError("CLOSED", "the client is closed");
}
