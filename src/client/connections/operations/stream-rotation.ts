import type { Clock } from "../../../base/ports/clock.ts";
import { type OperationStreamEnd, operationStreamEndOf } from "./operation-stream-end.ts";
import { RequestStream, type RequestStreamSetup } from "./request-stream.ts";

export interface StreamRotationSetup extends Omit<RequestStreamSetup, "onEnd"> {
  /** Used in error messages. */
  readonly address: string;
  readonly clock: Clock;
  /** Timeout for the node's hello (handshake) message on a successor stream. */
  readonly helloTimeoutMs: number;
  /** Called when the current stream ends. */
  readonly onEnd: (end: OperationStreamEnd) => void;
  /** Called when no successor could be opened. The current stream stays in use. */
  readonly onNoSuccessor: (end: OperationStreamEnd) => void;
  /** Called when a replaced stream ends. Its pending calls will get no result. */
  readonly onRetiredEnd: (stream: RequestStream, end: OperationStreamEnd) => void;
}

/** Delay before another successor is tried, unless the current stream is full. */
const retryDelayMs = 1_000;
/** A replaced stream with no waiting callers is reset after this many calls to `sweep`. */
const abandonedSweepsMax = 4;

/**
 * Replaces an operation stream's HTTP/2 request before a proxy would cut it off. The successor is
 * opened while the current stream is still in use, and takes over once the node sends its hello.
 * The replaced stream stays open until its calls complete. This class has no timers of its own.
 */
export class StreamRotation {
  readonly #setup: StreamRotationSetup;
  #current: RequestStream;
  #next: RequestStream | undefined;
  /** Replaced streams, each with the number of sweeps that found no caller waiting for it. */
  readonly #retired = new Map<RequestStream, number>();
  #notBeforeMs = 0;
  #pings = 0;

  constructor(setup: StreamRotationSetup) {
    this.#setup = setup;
    this.#current = this.#open();
  }

  /** The stream for new calls. */
  get current(): RequestStream {
    return this.#current;
  }

  /** The streams that may have calls in flight, oldest first. */
  get inUse(): RequestStream[] {
    return [...this.#retired.keys(), this.#current];
  }

  rotateIfDue(nowMs: number): void {
    if (this.#current.isDue(nowMs) && nowMs >= this.#notBeforeMs) this.rotate();
  }

  /** Opens a successor, unless one is already opening. */
  rotate(): void {
    this.#next ??= this.#open();
  }

  /** Handles the node's hello on `stream`. */
  onHello(stream: RequestStream): void {
    if (stream !== this.#next) return;
    const replaced = this.#current;
    this.#current = stream;
    this.#next = undefined;
    this.#retired.set(replaced, 0);
    this.endIfDrained(replaced);
  }

  /**
   * Half-closes a replaced stream after its last result. Until then, the stream is still needed for
   * cancellations and pings.
   */
  endIfDrained(stream: RequestStream): void {
    if (stream !== this.#current && stream.unanswered.size === 0) stream.end();
  }

  ping(stream = this.#current): void {
    this.#pings += 1;
    stream.ping(this.#pings);
  }

  /**
   * Called periodically to check the replaced and opening streams. A load balancer may route each
   * stream to a different node, so traffic on the current stream proves nothing about the others.
   */
  sweep(): void {
    const { address, clock, helloTimeoutMs } = this.#setup;
    for (const [stream, sweeps] of this.#retired) {
      if (stream.isAwaited) this.ping(stream);
      else if (sweeps < abandonedSweepsMax) this.#retired.set(stream, sweeps + 1);
      else
        this.#ended(stream, {
          kind: "over",
          message: `${address}: a replaced operation stream did not close`,
        });
    }
    const next = this.#next;
    if (next === undefined || clock.nowMs() - next.openedMs < helloTimeoutMs) return;
    this.#ended(next, {
      kind: "over",
      message: `${address}: operation stream handshake timed out`,
    });
  }

  /** Half-closes the current stream and cancels any successor. */
  end(): void {
    this.#next?.cancel();
    this.#next = undefined;
    this.#current.end();
  }

  /** Resets all streams. */
  cancel(): void {
    this.#next?.cancel();
    for (const stream of this.inUse) stream.cancel();
  }

  #open(): RequestStream {
    const { address, clock, open, limits, onMessage } = this.#setup;
    const setup: RequestStreamSetup = {
      open,
      limits,
      onMessage,
      onEnd: (stream, end) => this.#ended(stream, operationStreamEndOf(address, end)),
    };
    return new RequestStream(setup, clock.nowMs());
  }

  #ended(stream: RequestStream, end: OperationStreamEnd): void {
    const { clock, onEnd, onNoSuccessor, onRetiredEnd } = this.#setup;
    stream.cancel();
    if (stream === this.#current) {
      onEnd(end);
    } else if (stream === this.#next) {
      this.#next = undefined;
      this.#notBeforeMs = clock.nowMs() + retryDelayMs;
      onNoSuccessor(end);
    } else {
      this.#retired.delete(stream);
      onRetiredEnd(stream, end);
    }
  }
}
