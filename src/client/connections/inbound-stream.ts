import type { Clock, Timer } from "../../base/ports/clock.ts";
import type {
  TransportFailure,
  TransportStream,
  TransportStreamEvent,
} from "../protocol/client-transport.ts";

/** The source is paused once this many messages or bytes are buffered. */
const waitingMessagesMax = 1_024;
export const waitingBytesMax = 4 * 1024 * 1024;

export interface InboundStreamOptions {
  readonly address: string;
  readonly clock: Clock;
  /** Timeout for the first message. */
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
}

/** The producer behind an `InboundStream`. */
export interface InboundSource<Input = never> {
  send(input: Input): void;
  /** Stops producing until `resume`. Messages already in transit may still arrive. */
  pause(): void;
  resume(): void;
  cancel(): void;
}

/**
 * A bounded queue between a message source and its consumer, which pauses the source when full. A
 * remote failure is delivered after the buffered messages; a local cancel or timeout discards them.
 * @internal
 */
export class InboundStream<Message, Input = never> implements TransportStream<Message, Input> {
  readonly #options: InboundStreamOptions;
  readonly #timer: Timer;
  readonly #waiting: { readonly message: Message; readonly bytes: number }[] = [];
  #waitingBytes = 0;
  #paused = false;
  #source: InboundSource<Input> | undefined;
  /** Input sent before a source was attached. */
  #unsent: Input[] = [];
  #failure: TransportFailure | undefined;
  #taker: ((event: TransportStreamEvent<Message>) => void) | undefined;
  #endListeners: (() => void)[] = [];

  constructor(options: InboundStreamOptions) {
    this.#options = options;
    const { address, clock, timeoutMs, signal } = options;
    const message = `${address}: no message received on the stream within ${Math.ceil(timeoutMs)} ms`;
    this.#timer = clock.setTimer(timeoutMs, () => this.#break({ kind: "deadline", message }));
    if (signal?.aborted) this.cancel();
    else signal?.addEventListener("abort", this.#onAbort, { once: true });
  }

  /** Whether the stream has ended, so the source can stop. */
  get isOver(): boolean {
    return this.#failure !== undefined;
  }

  /** Attaches the source, or cancels it if the stream has already ended. */
  from(source: InboundSource<Input>): void {
    if (this.isOver) {
      source.cancel();
      return;
    }
    this.#source = source;
    for (const input of this.#unsent.splice(0)) source.send(input);
  }

  send(input: Input): void {
    if (this.isOver) return;
    if (this.#source === undefined) this.#unsent.push(input);
    else this.#source.send(input);
  }

  /** Calls `listener` once when the stream ends. */
  whenEnded(listener: () => void): void {
    if (this.isOver) listener();
    else this.#endListeners.push(listener);
  }

  received(message: Message, bytes: number): void {
    if (this.isOver) return;
    this.#timer.cancel();
    if (this.#taker !== undefined) {
      this.#give({ kind: "received", message });
      return;
    }
    this.#waiting.push({ message, bytes });
    this.#waitingBytes += bytes;
    if (!this.#paused && this.#isFull) {
      this.#paused = true;
      this.#source?.pause();
    }
  }

  /** Ends the stream. Only the first call has an effect. */
  ended(failure: TransportFailure): void {
    if (this.isOver) return;
    this.#failure = failure;
    this.#unsent = [];
    this.#timer.cancel();
    this.#options.signal?.removeEventListener("abort", this.#onAbort);
    this.#give({ kind: "failed", failure });
    for (const listener of this.#endListeners.splice(0)) listener();
  }

  take(): Message | undefined {
    const first = this.#waiting.shift();
    if (first === undefined) return undefined;
    this.#waitingBytes -= first.bytes;
    this.#resumeIfDrained();
    return first.message;
  }

  async next(): Promise<TransportStreamEvent<Message>> {
    const message = this.take();
    if (message !== undefined) return { kind: "received", message };
    if (this.#failure !== undefined) return { kind: "failed", failure: this.#failure };
    return await new Promise((resolve) => {
      this.#taker = resolve;
    });
  }

  cancel(): void {
    this.#break({ kind: "aborted", message: `${this.#options.address}: the stream was canceled` });
  }

  readonly #onAbort = (): void => this.cancel();

  #break(failure: TransportFailure): void {
    if (this.isOver) return;
    this.#waiting.length = 0;
    this.#waitingBytes = 0;
    this.ended(failure);
    this.#source?.cancel();
  }

  /** Resumes the source once the buffer is half empty, to avoid toggling on every message. */
  #resumeIfDrained(): void {
    const isHalfEmpty =
      this.#waiting.length <= waitingMessagesMax / 2 && this.#waitingBytes <= waitingBytesMax / 2;
    if (!this.#paused || !isHalfEmpty) return;
    this.#paused = false;
    this.#source?.resume();
  }

  get #isFull(): boolean {
    return this.#waiting.length >= waitingMessagesMax || this.#waitingBytes >= waitingBytesMax;
  }

  #give(event: TransportStreamEvent<Message>): void {
    const taker = this.#taker;
    this.#taker = undefined;
    taker?.(event);
  }
}
