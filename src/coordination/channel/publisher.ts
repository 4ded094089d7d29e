import { checkTimeout } from "../../base/check-timeout.ts";
import { EngineError, isEngineError } from "../../base/errors.ts";
import { sleep } from "../../base/timing/sleep.ts";
import type { ChannelPort } from "../../client/api/channels/channel-port.ts";
import { CHANNEL_BATCH_MAX, type ChannelMessage } from "../../wire/codec/channel.ts";
import { isPassing, REPEAT_PAUSE_MS } from "../internal/passing-errors.ts";
import type { WaitOptions } from "../internal/waiting.ts";
import { deniedError } from "./denied-error.ts";

interface Outgoing extends ChannelMessage {
  state: "queued" | "sent" | "canceled";
  /** Whether the caller has set its own limit on the wait for a leader. */
  readonly hasTimeout: boolean;
  readonly resolve: (reached: number) => void;
  readonly reject: (error: unknown) => void;
}

/** Beyond either limit on queued messages, `publish` is refused. */
const queuedMax = 100_000;
const queuedBytesMax = 64 * 1024 * 1024;
/** A batch takes no further message that would make it larger. */
const batchBytesMax = 256 * 1024;
/** A link that was unused for this long may have expired, so it is checked before it is used. */
const trustedMs = 20_000;
/** How many links one batch is tried on. */
const linksMax = 5;

/**
 * Publishes the messages of one process in order, with one batch in flight (rule: channels).
 *
 * If the leader has lost the link, the batch may or may not have been delivered before. It is sent again
 * on a new link, marked so that subscribers drop what they have seen.
 */
export class Publisher {
  readonly #port: ChannelPort;
  #queue: Outgoing[] = [];
  #queuedBytes = 0;
  #isSending = false;
  #id = 0;
  #link = 0;
  #trustedUntilMs = Number.NEGATIVE_INFINITY;
  #requests = 0;
  #messages = 0;

  constructor(port: ChannelPort) {
    this.#port = port;
  }

  /** Takes ownership of `value`. Resolves to the number of subscriptions that it reached. */
  publish(
    name: string,
    value: Uint8Array,
    isJson: boolean,
    options?: WaitOptions,
  ): Promise<number> {
    options?.signal?.throwIfAborted();
    const hasTimeout = options?.timeoutMs !== undefined;
    if (hasTimeout) checkTimeout(options.timeoutMs);
    const bytes = name.length + value.length;
    if (this.#queue.length >= queuedMax || this.#queuedBytes + bytes > queuedBytesMax) {
      const message = `${this.#queue.length} messages with ${this.#queuedBytes} bytes are already waiting to be published; the limits are ${queuedMax} and ${queuedBytesMax}; await some first`;
      throw new EngineError("RATE_LIMITED", message, { retryAfterMs: 100 });
    }
    const published = new Promise<number>((resolve, reject) => {
      this.#queue.push({
        name,
        value,
        isJson,
        publisher: 0,
        sequence: 0,
        isRepeat: false,
        state: "queued",
        hasTimeout,
        resolve,
        reject,
      });
    });
    this.#queuedBytes += bytes;
    if (options !== undefined) this.#limit(this.#queue.at(-1)!, published, options);
    if (!this.#isSending) this.#port.client.closeAfter(this.#send());
    return published;
  }

  #limit(message: Outgoing, published: Promise<number>, { signal, timeoutMs }: WaitOptions): void {
    const cancel = (error: unknown): void => {
      message.state = "canceled";
      message.reject(error);
    };
    const onAbort = (): void => cancel(signal?.reason);
    const onTimeout = (): void => {
      const error = new EngineError("CLUSTER_UNAVAILABLE", `no response in ${timeoutMs} ms`);
      cancel(message.state === "sent" ? inDoubt(error) : error);
    };
    const timer =
      timeoutMs === undefined ? undefined : this.#port.clock.setTimer(timeoutMs, onTimeout);
    const release = (): void => {
      timer?.cancel();
      signal?.removeEventListener("abort", onAbort);
    };
    signal?.addEventListener("abort", onAbort);
    published.then(release, release);
  }

  /** Empties the queue. Never rejects. */
  async #send(): Promise<void> {
    const { clock, scope } = this.#port;
    this.#isSending = true;
    scope?.enter();
    // The messages that the caller publishes before its next `await` share a batch.
    await undefined;
    while (this.#queue.length > 0) {
      const waiting = this.#queue.length;
      try {
        // A failure of `open` is a refusal, whereas that of a batch leaves its outcome unknown.
        if (clock.nowMs() >= this.#trustedUntilMs || scope?.stopReason) await this.#open();
      } catch (error) {
        await this.#refuseQueued(error, waiting);
        continue;
      }
      const batch = this.#takeBatch();
      const hasBacklog = this.#queue.length > 0;
      try {
        if (batch.length > 0) await this.#deliver(batch);
      } catch (error) {
        this.#trustedUntilMs = Number.NEGATIVE_INFINITY;
        const failure = await this.#explain(error, batch[0]!.isRepeat);
        for (const message of batch) message.reject(failure);
      }
      // In the host, a long queue would otherwise fill the buffers before a subscriber gets to run.
      if (hasBacklog) await this.#port.yield();
    }
    this.#isSending = false;
    scope?.leave();
  }

  async #open(): Promise<void> {
    const sentMs = this.#port.clock.nowMs();
    this.#link = await this.#port.open(this.#link);
    this.#id ||= this.#link;
    this.#trustedUntilMs = sentMs + trustedMs;
  }

  /** Only the first `waiting` messages have waited for all of the failed attempt. Later ones get their own. */
  async #refuseQueued(error: unknown, waiting: number): Promise<void> {
    const { client, clock, scope } = this.#port;
    const isClosing = client.isClosed || scope?.stopReason !== undefined;
    const mayWait = isPassing(error) && !isClosing;
    this.#queue = this.#queue.filter((message, at) => {
      const hasTime = message.hasTimeout || at >= waiting;
      if (mayWait && hasTime && message.state === "queued") return true;
      this.#queuedBytes -= message.name.length + message.value.length;
      message.reject(error);
      return false;
    });
    if (this.#queue.length === 0) return;
    const kept = clock.keepProcess?.();
    await sleep(clock, REPEAT_PAUSE_MS);
    kept?.cancel();
  }

  #takeBatch(): Outgoing[] {
    const batch: Outgoing[] = [];
    let bytes = 0;
    let taken = 0;
    for (const message of this.#queue) {
      const size = message.name.length + message.value.length;
      if (taken === CHANNEL_BATCH_MAX || (taken > 0 && bytes + size > batchBytesMax)) break;
      taken += 1;
      bytes += size;
      if (message.state === "canceled") continue;
      message.state = "sent";
      message.publisher = this.#id;
      message.sequence = ++this.#messages;
      batch.push(message);
    }
    this.#queue = this.#queue.slice(taken);
    this.#queuedBytes -= bytes;
    return batch;
  }

  async #deliver(messages: Outgoing[]): Promise<void> {
    for (let links = 1; links <= linksMax; links++) {
      const sentMs = this.#port.clock.nowMs();
      const sequence = ++this.#requests;
      const request = { action: "publish", link: this.#link, sequence, messages } as const;
      const { link, reached, denied } = await this.#port.call(request);
      if (link === 0) {
        for (const message of messages) message.isRepeat = true;
        await this.#open();
        continue;
      }
      if (reached.length !== messages.length)
        throw new EngineError("INVALID_RESPONSE", "the response does not cover every message");
      this.#trustedUntilMs = sentMs + trustedMs;
      for (const at of denied) {
        const message = messages[at]!;
        const error = deniedError(message.name, "write");
        message.reject(message.isRepeat ? inDoubt(error) : error);
      }
      for (let at = 0; at < messages.length; at++) messages[at]!.resolve(reached[at]!);
      return;
    }
    throw new EngineError("LEADER_CHANGED", `the leader changed ${linksMax} times`);
  }

  /** `INVALID_REQUEST` means an older node, or a batch that no node accepts, such as one that is too large. */
  async #explain(error: unknown, wasSentBefore: boolean): Promise<unknown> {
    if (wasSentBefore || !isEngineError(error, "INVALID_REQUEST")) return inDoubt(error);
    return await this.#open().then(() => error, inDoubt);
  }
}

function inDoubt(cause: unknown): unknown {
  if (!isEngineError(cause)) return cause;
  const message = `${cause.message}; the message may or may not have been delivered`;
  const code = isPassing(cause) ? "OUTCOME_UNKNOWN" : cause.code;
  return new EngineError(code, message, { cause, outcome: "unknown" });
}
