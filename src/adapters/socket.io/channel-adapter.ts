import {
  ClusterAdapterWithHeartbeat,
  type ClusterMessage,
  type ClusterResponse,
  MessageType,
} from "socket.io-adapter";
import { isEngineError } from "../../base/errors.ts";
import { assertNever } from "../../base/invariant.ts";
import type { EngineClient } from "../../client/api/engine-client.ts";
import { type Channel, channel } from "../../coordination/channel/channel.ts";
import { type ListenEvent, type Listening, listen } from "../../coordination/channel/listen.ts";
import { gateOf, isPromised } from "../../coordination/promised/start-gate.ts";
import { warn } from "../warn.ts";
import { decodeMessage, encodeMessage } from "./message-codec.ts";
import { MessageParts } from "./message-parts.ts";
import type { SocketAdapterOptions } from "./options.ts";

/** The part of Socket.IO's namespace that the adapter reads. */
export interface Namespace {
  readonly name: string;
  readonly server: { readonly opts: { readonly connectionStateRecovery?: unknown } };
}

/** Browsers can choose the name of a namespace, so a long one is cut to fit a channel's. */
const namespaceBytesMax = 200;

/**
 * Carries the messages of Socket.IO's cluster protocol for one namespace. Requests and responses share one
 * channel, so a process's last response cannot be passed by the news that it has closed.
 */
export class ChannelAdapter extends ClusterAdapterWithHeartbeat {
  readonly #client: EngineClient | PromiseLike<EngineClient>;
  readonly #options: SocketAdapterOptions;
  readonly #channel: Channel<Uint8Array>;
  readonly #parts = new MessageParts(this.uid);
  readonly #closing = new AbortController();
  /** Unset after a failure. The next message subscribes again, and the heartbeat ensures that there is one. */
  #listening: Promise<Listening | undefined> | undefined;
  #lastSent: Promise<unknown> = Promise.resolve();
  #hasGap = false;
  #hasWarned = false;

  constructor(
    namespace: Namespace,
    client: EngineClient | PromiseLike<EngineClient>,
    options: SocketAdapterOptions,
  ) {
    const name = Buffer.from(namespace.name).toString("utf8", 0, namespaceBytesMax);
    // The base class starts a timer, so whatever can throw comes first.
    const messages = channel<Uint8Array>(client, (options.prefix ?? "socket.io") + name);
    super(namespace, {
      heartbeatInterval: options.heartbeatInterval ?? 5_000,
      heartbeatTimeout: options.heartbeatTimeout ?? 10_000,
    });
    this.#client = client;
    this.#options = options;
    this.#channel = messages;
    this.#listening = this.#listen();
  }

  /** Resolves once this process receives, or has failed to. Not every version of Socket.IO calls it. */
  override async init(): Promise<void> {
    await this.#listening;
  }

  /** Resolves once the other processes have been notified, so that the engine can be closed next. */
  override async close(): Promise<void> {
    if (!this.#closing.signal.aborted) {
      super.close();
      this.#closing.abort();
    }
    await (await this.#listening)?.close();
    await this.#lastSent;
  }

  /** Resolves at once, because Socket.IO holds back the local sockets' copy until then. */
  protected async doPublish(message: ClusterMessage | ClusterResponse): Promise<string> {
    if (this.#closing.signal.aborted) return "";
    const isLast = message.type === MessageType.ADAPTER_CLOSE;
    if (!isLast) this.#listening ??= this.#listen();
    this.#lastSent = this.#send(message).catch((error) => isLast || this.#report(error));
    return "";
  }

  protected async doPublishResponse(_requester: string, response: ClusterResponse): Promise<void> {
    await this.doPublish(response);
  }

  async #send(message: object): Promise<void> {
    const parts = this.#parts.split(encodeMessage(message));
    await Promise.all(parts.map((part) => this.#channel.publish(part)));
    if (!this.#hasGap) this.#hasWarned = false;
  }

  async #listen(): Promise<Listening | undefined> {
    const [client, { signal }] = [this.#client, this.#closing];
    const subscribe = (given: EngineClient) =>
      listen(given, this.#channel.name, { signal }, (event) => this.#onEvent(event));
    try {
      const listening = await (isPromised(client)
        ? gateOf(client).call({ signal }, subscribe)
        : subscribe(client));
      // An error of `onMissed` belongs to the application, so it must not be caught below.
      void Promise.resolve().then(() => this.#onSubscribed(this.#hasGap));
      return listening;
    } catch (error) {
      if (!signal.aborted) this.#onEnded(error);
      return undefined;
    }
  }

  #onEvent(event: ListenEvent): void {
    if (this.#closing.signal.aborted) return;
    switch (event.kind) {
      case "message":
        return this.#receive(event.value);
      case "missed":
        return this.#onSubscribed(true);
      case "ended":
        return this.#onEnded(event.error);
      default:
        assertNever(event);
    }
  }

  #receive(value: unknown): void {
    let message: ClusterMessage | undefined;
    try {
      const { buffer, byteOffset, length } = value as Uint8Array;
      const bytes = this.#parts.join(Buffer.from(buffer, byteOffset, length));
      message = bytes && (decodeMessage(bytes) as ClusterMessage);
    } catch (cause) {
      const what = `channel ${JSON.stringify(this.#channel.name)} has a message of another program`;
      this.#report(new Error(`${what}; give the Socket.IO adapter its own prefix`, { cause }));
    }
    if (message !== undefined && message?.nsp === this.nsp.name) this.onMessage(message);
  }

  /** Asks the other processes to introduce themselves, now that their responses will arrive. */
  #onSubscribed(hasGap: boolean): void {
    if (this.#closing.signal.aborted) return;
    this.#hasGap = false;
    super.init();
    if (!hasGap) return;
    this.#parts.forget();
    this.#options.onMissed?.(this.nsp.name);
  }

  #onEnded(error: unknown): void {
    const isFinal = isEngineError(error, "CLOSED");
    const hadGap = this.#hasGap;
    this.#hasGap = true;
    // Closing stops the timers, which would keep the process alive. A heartbeat starts them.
    if (isFinal) void this.close();
    else if (!hadGap) this.publish({ type: MessageType.HEARTBEAT });
    this.#listening = undefined;
    if (!isFinal || error.cause !== undefined) this.#report(error);
  }

  #report(error: unknown): void {
    if (this.#options.onError) this.#options.onError(error);
    else if (!this.#hasWarned) warn("Socket.IO cannot reach the other processes", error);
    this.#hasWarned = true;
  }
}
