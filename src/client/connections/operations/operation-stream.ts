import type { Clock } from "../../../base/ports/clock.ts";
import { CodecError } from "../../../wire/codec/codec-error.ts";
import type { SessionOperation } from "../../../wire/codec/session-message.ts";
import { decodeSessionResponse } from "../../../wire/codec/session-response-decoder.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import type { TransportAnswer, TransportCallOptions } from "../../protocol/client-transport.ts";
import type { RequestLimits } from "../request-limits.ts";
import { Alarm } from "./alarm.ts";
import { CallQueue } from "./call-queue.ts";
import { EarlyFlush } from "./early-flush.ts";
import {
  type MakeCall,
  OperationCall,
  type OperationCallOwner,
  type OperationRequest,
} from "./operation-call.ts";
import type { OperationStreamEnd } from "./operation-stream-end.ts";
import type { OpenRequest, RequestStream } from "./request-stream.ts";
import { StreamRotation } from "./stream-rotation.ts";
import { Watchdog } from "./watchdog.ts";
import { WriteOrder } from "./write-order.ts";

export interface OperationStreamOptions {
  /** Timeout for the node's hello (handshake) message. */
  readonly helloTimeoutMs: number;
  /** How long a node with pending calls may send nothing before the stream is reset. */
  readonly silenceTimeoutMs: number;
  /** How long an idle stream stays open. */
  readonly idleTimeoutMs: number;
  /** Maximum response size. */
  readonly answerBytesMax: number;
  readonly requestLimits: RequestLimits;
}

export interface OperationStreamSetup {
  /** Used in error messages. */
  readonly address: string;
  readonly open: OpenRequest;
  /** See `NodeChannel.bytesReceived`. */
  readonly bytesReceived?: (() => number | undefined) | undefined;
  readonly clock: Clock;
  readonly options: OperationStreamOptions;
  /** Makes a unary call for a request that the operation stream cannot carry. */
  readonly callUnary: MakeCall;
  /** Called when the stream ends. `isSilent` indicates a dead connection or a paused node. */
  readonly onOver: (end: OperationStreamEnd, isSilent: boolean) => void;
}

/** How often to recheck an overdue call whose response is still arriving. */
const arrivalPollMs = 250;
/** The handshake timeout can be extended by this factor while the node is sending other data. */
const helloTimeoutFactor = 10;

/** Maximum framing overhead per operation. */
const frameBytes = 8;

/**
 * An operation stream to one node (`SessionService` on the wire, unrelated to exactly-once
 * sessions). Calls made in one event-loop iteration are sent as one message (but see `EarlyFlush`),
 * and responses are matched by id. Calls that do not fit in the node's flow-control window wait in
 * an unbounded queue. The stream outlives the HTTP/2 requests that carry it (see `StreamRotation`).
 *
 * Every call settles exactly once and is never resent. An unsent call fails as `unreachable` and
 * had no effect. A sent call without a response fails as `lost`, `deadline` or `aborted`.
 */
export class OperationStream {
  readonly #setup: OperationStreamSetup;
  readonly #streams: StreamRotation;
  readonly #queue = new CallQueue();
  readonly #writes = new WriteOrder(this.#queue);
  readonly #slab = new Slab();
  readonly #deadlines: Alarm;
  readonly #helloAlarm: Alarm;
  readonly #watchdog: Watchdog;
  /** Only for a Unix socket. The leader of a cluster gains more from large batches. */
  readonly #earlyFlush: EarlyFlush | undefined;
  #state: "opening" | "open" | "closing" | "ending" | "over" = "opening";
  #hasAnswered = false;
  /** The number of in-flight calls across all HTTP/2 requests. */
  #unanswered = 0;
  #unansweredBytes = 0;
  #cancels: number[] = [];
  #lastId = 0;
  #lastCallMs = 0;
  #hellosMissed = 0;
  #scheduled = false;
  readonly #scheduledFlush = (): void => {
    this.#scheduled = false;
    this.#flush();
  };
  readonly #owner: OperationCallOwner;

  constructor(setup: OperationStreamSetup) {
    const { clock, options } = setup;
    this.#setup = setup;
    this.#owner = {
      onAbort: (call) => this.#abandon(call, "aborted", "aborted by the caller"),
      callUnary: setup.callUnary,
      answerBytesMax: options.answerBytesMax,
    };
    this.#deadlines = new Alarm(clock, () => this.#expire());
    this.#helloAlarm = new Alarm(clock, () => this.#missHello());
    this.#watchdog = new Watchdog({
      clock,
      ...options,
      bytesReceived: setup.bytesReceived,
      hasPendingCalls: () => this.#unanswered > 0,
      onQuiet: () => this.#streams.ping(),
      onTick: () => this.#streams.sweep(),
      onSilent: () => {
        this.#break(`the node sent nothing for ${options.silenceTimeoutMs} ms`, true);
      },
      onIdle: () => this.#close(),
    });
    this.#streams = new StreamRotation({
      address: setup.address,
      clock,
      open: setup.open,
      limits: options.requestLimits,
      helloTimeoutMs: options.helloTimeoutMs * helloTimeoutFactor,
      onMessage: (stream, message) => this.#received(stream, message),
      onEnd: (end) => this.#over(end, false),
      onNoSuccessor: (end) => this.#missSuccessor(end),
      onRetiredEnd: (stream, end) => {
        this.#lose(stream, end);
        this.#proceed();
      },
    });
    this.#earlyFlush = setup.address.startsWith("unix:") ? new EarlyFlush(clock) : undefined;
    this.#helloAlarm.set(clock.nowMs() + options.helloTimeoutMs);
  }

  get takesCalls(): boolean {
    return this.#state === "opening" || this.#state === "open";
  }

  /** Whether no calls are queued or in flight. */
  get isIdle(): boolean {
    return (
      this.#unanswered === 0 && this.#queue.peek() === undefined && !this.#writes.hasWritesInFlight
    );
  }

  /** Whether the node has responded to any call. */
  get hasAnswered(): boolean {
    return this.#hasAnswered;
  }

  /** Never rejects. */
  call(request: OperationRequest, options: TransportCallOptions): Promise<TransportAnswer> {
    this.#lastCallMs = this.#setup.clock.nowMs();
    const deadlineMs = this.#lastCallMs + options.timeoutMs;
    this.#lastId += 1;
    const call = new OperationCall(this.#owner, this.#lastId, request, options, deadlineMs);
    this.#queue.push(call);
    this.#deadlines.set(call.deadlineMs);
    this.#watchdog.used();
    if (this.#earlyFlush?.added(this.#lastCallMs)) this.#flush();
    else this.#schedule();
    return call.answer;
  }

  /** Cancels the stream. Idempotent. */
  cancel(): void {
    this.#break("the client was closed", false);
  }

  #schedule(): void {
    if (this.#scheduled || this.#state === "opening") return;
    this.#scheduled = true;
    const { clock } = this.#setup;
    // With nothing else in flight, flush without waiting for the next event-loop iteration.
    if (clock.soon === undefined || this.#unanswered > 0) clock.defer(this.#scheduledFlush);
    else clock.soon(this.#scheduledFlush);
  }

  #flush(): void {
    this.#earlyFlush?.flushed();
    if (this.#cancels.length > 0) {
      const ids = this.#cancels.splice(0);
      for (const stream of this.#streams.inUse) stream.cancelOperations(ids);
    }
    while (this.#state === "open") {
      const stream = this.#streams.current;
      const operations = this.#nextBatch(stream);
      if (operations.length === 0) break;
      stream.send(operations);
    }
    if (this.#state !== "open") return;
    if (this.#needsSuccessor) this.#streams.rotate();
    else this.#streams.rotateIfDue(this.#lastCallMs);
  }

  /** Dequeues as many calls as the message size, flow-control window and stream allow. */
  #nextBatch(stream: RequestStream): SessionOperation[] {
    const { operationsMax, operationBytesMax, messageBytesMax } = stream.window;
    const callBytesMax = Math.min(messageBytesMax, stream.capacity);
    const operations: SessionOperation[] = [];
    let freeBytes = Math.min(messageBytesMax, stream.freeBytes);
    for (let call = this.#queue.peek(); call !== undefined; call = this.#queue.peek()) {
      const framed = call.bytes + frameBytes;
      const isOversized = framed > callBytesMax || call.bytes > operationBytesMax;
      if (call.isWrite && !this.#writes.admits(isOversized ? call : stream)) {
        this.#queue.hold();
        continue;
      }
      if (isOversized) {
        this.#queue.shift();
        this.#sendAlone(call);
        continue;
      }
      const isFull =
        this.#unanswered >= operationsMax || this.#unansweredBytes + call.bytes > operationBytesMax;
      if (isFull || framed > freeBytes) break;
      this.#queue.shift();
      stream.unanswered.set(call.id, call);
      this.#earlyFlush?.sent(call);
      this.#unanswered += 1;
      this.#unansweredBytes += call.bytes;
      if (call.isWrite) this.#writes.sent(stream);
      freeBytes -= framed;
      operations.push(call.operation);
    }
    return operations;
  }

  /** Sends an oversized call separately, so that a proxy rejecting it affects no other call. */
  #sendAlone(call: OperationCall): void {
    call.fallBackToUnary(this.#setup.clock.nowMs());
    if (!call.isWrite) return;
    this.#writes.sent(call);
    void call.answer.then(() => {
      this.#writes.settled();
      this.#proceed();
    });
  }

  /** Whether the next call is too large for the space left in the current HTTP/2 request. */
  get #needsSuccessor(): boolean {
    const call = this.#queue.peek();
    return call !== undefined && call.bytes + frameBytes > this.#streams.current.freeBytes;
  }

  /**
   * Closes the operation stream if its HTTP/2 request is full and no successor could be opened.
   * Waits for in-flight writes first, since writes on a new stream could overtake them. Each result
   * triggers another attempt to open a successor.
   */
  #missSuccessor({ message }: OperationStreamEnd): void {
    if (!this.#needsSuccessor || this.#writes.hasWritesInFlight) return;
    this.#refuseMore(message);
    this.#endIfDone();
  }

  #received(stream: RequestStream, message: Uint8Array): void {
    this.#watchdog.heard();
    try {
      const { hello, window, results, draining } = decodeSessionResponse(message, this.#slab);
      if (window !== undefined) stream.window = window;
      if (hello !== undefined) {
        this.#streams.onHello(stream);
        this.#opened();
      }
      for (const result of results) {
        const call = stream.unanswered.get(result.id);
        if (call === undefined)
          throw new CodecError("Result.id", `no pending call has id ${result.id}`);
        if (!call.take(result)) continue;
        this.#hasAnswered = true;
        this.#forget(stream, call);
      }
      if (draining && stream === this.#streams.current) {
        this.#refuseMore(`${this.#setup.address}: the node is shutting down`);
      }
    } catch (error) {
      if (!(error instanceof CodecError)) throw error;
      this.#break(`invalid response on the operation stream: ${error.message}`, false);
      return;
    }
    this.#streams.endIfDrained(stream);
    this.#proceed();
  }

  #forget(stream: RequestStream, call: OperationCall): void {
    stream.unanswered.delete(call.id);
    this.#earlyFlush?.ended(call);
    this.#unanswered -= 1;
    this.#unansweredBytes -= call.bytes;
    if (call.isWrite) this.#writes.settled();
  }

  /** Fails the calls in flight on a stream that has ended. */
  #lose(stream: RequestStream, { message }: OperationStreamEnd): void {
    for (const call of stream.unanswered.values()) {
      call.fail({ kind: "lost", message });
      this.#forget(stream, call);
    }
  }

  #proceed(): void {
    this.#endIfDone();
    if (this.#queue.peek() !== undefined) this.#schedule();
  }

  #isInFlight({ id }: OperationCall): boolean {
    return this.#streams.inUse.some((stream) => stream.unanswered.has(id));
  }

  #opened(): void {
    if (this.#state !== "opening") return;
    this.#state = "open";
    this.#helloAlarm.clear();
    this.#watchdog.start();
    this.#schedule();
  }

  /** Handles a handshake timeout. The hello may just be queued behind a large message. */
  #missHello(): void {
    const { clock, options } = this.#setup;
    this.#hellosMissed += 1;
    if (!this.#watchdog.isReceiving || this.#hellosMissed >= helloTimeoutFactor) {
      this.#break("operation stream handshake timed out", true);
      return;
    }
    this.#watchdog.heard();
    this.#helloAlarm.set(clock.nowMs() + options.helloTimeoutMs);
  }

  /** Closes an idle stream. The next call opens a new one. */
  #close(): void {
    if (this.#state === "ending") this.#break("timed out closing the operation stream", false);
    if (this.#state !== "open" || !this.isIdle) return;
    this.#state = "closing";
    this.#endIfDone();
  }

  #refuseMore(why: string): void {
    if (this.#state === "open") this.#state = "closing";
    for (const call of this.#queue) {
      call.fail({ kind: "unreachable", message: `${why}; nothing was sent` });
    }
  }

  #endIfDone(): void {
    if (this.#state !== "closing" || this.#unanswered > 0) return;
    this.#state = "ending";
    this.#deadlines.clear();
    this.#watchdog.used();
    this.#streams.end();
  }

  /** Fails the calls whose deadline has passed. */
  #expire(): void {
    const { clock } = this.#setup;
    const nowMs = clock.nowMs();
    let earliestMs = Number.POSITIVE_INFINITY;
    const check = (call: OperationCall): void => {
      if (!call.open) return;
      const isArriving =
        call.deadlineMs <= nowMs &&
        this.#isInFlight(call) &&
        (call.hasBegun || this.#watchdog.isReceiving) &&
        call.extendDeadline(nowMs + arrivalPollMs);
      if (isArriving || call.deadlineMs > nowMs) earliestMs = Math.min(earliestMs, call.deadlineMs);
      else this.#abandon(call, "deadline", "timed out waiting for a response");
    };
    for (const call of [...this.#queue]) check(call);
    for (const { unanswered } of this.#streams.inUse) {
      for (const call of unanswered.values()) check(call);
    }
    if (earliestMs < Number.POSITIVE_INFINITY) this.#deadlines.set(earliestMs);
  }

  /** Fails a timed-out or aborted call. If it was already sent, its response is discarded. */
  #abandon(call: OperationCall, kind: "deadline" | "aborted", why: string): void {
    const { address } = this.#setup;
    if (this.#isInFlight(call)) {
      call.fail({ kind, message: `${address}: ${why}` });
      this.#cancels.push(call.id);
      this.#schedule();
      return;
    }
    call.fail({ kind: "unreachable", message: `${address}: ${why}; nothing was sent` });
    this.#queue.noteEnded();
  }

  #break(why: string, isSilent: boolean): void {
    this.#over({ kind: "over", message: `${this.#setup.address}: ${why}` }, isSilent);
  }

  #over(end: OperationStreamEnd, isSilent: boolean): void {
    if (this.#state === "over") return;
    const wasOpening = this.#state === "opening";
    this.#state = "over";
    this.#streams.cancel();
    this.#deadlines.clear();
    this.#helloAlarm.clear();
    this.#watchdog.stop();
    // Notify the owner first, so that immediate retries do not use this stream.
    this.#setup.onOver(end, isSilent);
    for (const call of this.#queue) {
      if (wasOpening && end.kind !== "over") call.fallBackToUnary(this.#setup.clock.nowMs());
      else call.fail({ kind: "unreachable", message: `${end.message}; nothing was sent` });
    }
    for (const stream of this.#streams.inUse) this.#lose(stream, end);
  }
}
