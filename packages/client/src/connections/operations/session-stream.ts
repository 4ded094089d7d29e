import { CodecError, decodeSessionResponse, type SessionOperation, Slab } from "@d-engine/codec";
import type { Clock } from "@d-engine/core";
import type { TransportAnswer, TransportCallOptions } from "../../protocol/client-transport.js";
import type { RequestLimits } from "../request-limits.js";
import { Alarm } from "./alarm.js";
import { Arrival } from "./arrival.js";
import { CallQueue } from "./call-queue.js";
import type { OpenSessionCall, RequestStream } from "./request-stream.js";
import {
  type MakeCall,
  SessionCall,
  type SessionCallOwner,
  type SessionRequest,
} from "./session-call.js";
import type { SessionEnd } from "./session-end.js";
import { StreamRotation } from "./stream-rotation.js";
import { Watchdog } from "./watchdog.js";
import { WriteOrder } from "./write-order.js";

export interface SessionOptions {
  /** Milliseconds that the node may take to say hello. */
  readonly helloTimeoutMs: number;
  /** Milliseconds without a byte from a node that owes answers, after which it is given up. */
  readonly silenceTimeoutMs: number;
  /** Milliseconds after which a session that nobody uses is closed. */
  readonly idleTimeoutMs: number;
  /** Bytes of the largest answer that is read. */
  readonly answerBytesMax: number;
  readonly requestLimits: RequestLimits;
}

export interface SessionStreamSetup {
  /** For messages. */
  readonly address: string;
  readonly open: OpenSessionCall;
  /** As `NodeChannel` tells it. */
  readonly bytesReceived?: (() => number | undefined) | undefined;
  readonly clock: Clock;
  readonly options: SessionOptions;
  /** Makes a call that a session cannot carry. */
  readonly elsewhere: MakeCall;
  /** The stream is over. `isSilent`: the connection carries nothing, or the node is paused. */
  readonly onOver: (end: SessionEnd, isSilent: boolean) => void;
}

/** How often an answer that is due is looked after while it arrives. */
const arrivalLookMs = 250;
/** A node that has much else to send may take this many times as long to say hello. */
const helloPatience = 10;

/** Bytes that an operation takes in a message besides its own, at most. */
const frameBytes = 8;

/**
 * One session with one node. Calls of one turn of the event loop leave as one message, answers are
 * matched by id. What the node's window does not admit waits here; as many calls as callers make.
 * A session outlives the HTTP/2 requests that carry it (`StreamRotation`).
 *
 * Every call ends once. One that was not sent, `unreachable`, had no effect; one that was sent and
 * not answered ends as `lost`, `deadline` or `aborted`. Nothing is ever sent twice.
 */
export class SessionStream {
  readonly #setup: SessionStreamSetup;
  readonly #streams: StreamRotation;
  readonly #queue = new CallQueue();
  readonly #writes = new WriteOrder(this.#queue);
  readonly #slab = new Slab();
  readonly #deadlines: Alarm;
  readonly #helloAlarm: Alarm;
  readonly #watchdog: Watchdog;
  readonly #arrival: Arrival;
  #state: "opening" | "open" | "closing" | "ending" | "over" = "opening";
  #hasAnswered = false;
  /** Calls in flight, on all streams together. */
  #unanswered = 0;
  #unansweredBytes = 0;
  #cancels: number[] = [];
  #lastId = 0;
  #lastCallMs = 0;
  #hellosMissed = 0;
  #scheduled = false;
  readonly #flushTurn = (): void => {
    this.#scheduled = false;
    this.#flush();
  };
  readonly #owner: SessionCallOwner;

  constructor(setup: SessionStreamSetup) {
    const { clock, options } = setup;
    this.#setup = setup;
    this.#owner = {
      onAbort: (call) => this.#giveUp(call, "aborted", "aborted by the caller"),
      elsewhere: setup.elsewhere,
      answerBytesMax: options.answerBytesMax,
    };
    this.#deadlines = new Alarm(clock, () => this.#expire());
    this.#helloAlarm = new Alarm(clock, () => this.#missHello());
    this.#watchdog = new Watchdog({
      clock,
      ...options,
      bytesReceived: setup.bytesReceived,
      isOwed: () => this.#unanswered > 0,
      onQuiet: () => this.#streams.ping(),
      onLook: () => this.#streams.sweep(),
      onSilent: () => {
        this.#break(`no answer at all for ${options.silenceTimeoutMs} ms`, true);
      },
      onIdle: () => this.#close(),
    });
    this.#streams = new StreamRotation({
      address: setup.address,
      clock,
      open: setup.open,
      limits: options.requestLimits,
      helloTimeoutMs: options.helloTimeoutMs * helloPatience,
      onMessage: (stream, message) => this.#received(stream, message),
      onEnd: (end) => this.#over(end, false),
      onNoSuccessor: (end) => this.#missSuccessor(end),
      onRetiredEnd: (stream, end) => {
        this.#lose(stream, end);
        this.#proceed();
      },
    });
    this.#arrival = new Arrival(setup.bytesReceived);
    this.#helloAlarm.set(clock.nowMs() + options.helloTimeoutMs);
  }

  get takesCalls(): boolean {
    return this.#state === "opening" || this.#state === "open";
  }

  /** Whether nobody waits for anything. */
  get isIdle(): boolean {
    return (
      this.#unanswered === 0 && this.#queue.peek() === undefined && !this.#writes.hasWritesInFlight
    );
  }

  /** Whether the node has answered anything. */
  get hasAnswered(): boolean {
    return this.#hasAnswered;
  }

  /** Never rejects. */
  call(request: SessionRequest, options: TransportCallOptions): Promise<TransportAnswer> {
    this.#lastCallMs = this.#setup.clock.nowMs();
    const deadlineMs = this.#lastCallMs + options.timeoutMs;
    this.#lastId += 1;
    const call = new SessionCall(this.#owner, this.#lastId, request, options, deadlineMs);
    this.#queue.push(call);
    this.#deadlines.set(call.deadlineMs);
    this.#watchdog.used();
    this.#schedule();
    return call.answer;
  }

  /** Breaks the session. Idempotent. */
  cancel(): void {
    this.#break("the client closed", false);
  }

  #schedule(): void {
    if (this.#scheduled || this.#state === "opening") return;
    this.#scheduled = true;
    const { clock } = this.#setup;
    // Nobody else is on the way: a lone caller need not wait for another turn of the event loop.
    if (clock.soon === undefined || this.#unanswered > 0) clock.defer(this.#flushTurn);
    else clock.soon(this.#flushTurn);
  }

  #flush(): void {
    if (this.#cancels.length > 0) {
      const ids = this.#cancels.splice(0);
      for (const stream of this.#streams.inUse) stream.cancelOperations(ids);
    }
    while (this.#state === "open") {
      const stream = this.#streams.current;
      const operations = this.#gather(stream);
      if (operations.length === 0) break;
      stream.send(operations);
    }
    if (this.#state !== "open") return;
    if (this.#needsSuccessor) this.#streams.rotate();
    else this.#streams.rotateIfDue(this.#lastCallMs);
  }

  /** Takes the calls that fit into the next message, the window and the rest of the request. */
  #gather(stream: RequestStream): SessionOperation[] {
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
      this.#unanswered += 1;
      this.#unansweredBytes += call.bytes;
      if (call.isWrite) this.#writes.sent(stream);
      freeBytes -= framed;
      operations.push(call.operation);
    }
    return operations;
  }

  /** Sends a call in a request of its own, so that a proxy which refuses it harms no other call. */
  #sendAlone(call: SessionCall): void {
    call.goElsewhere(this.#setup.clock.nowMs());
    if (!call.isWrite) return;
    this.#writes.sent(call);
    void call.answer.then(() => {
      this.#writes.settled();
      this.#proceed();
    });
  }

  /** Whether the next call does not fit into the rest of the current request. */
  get #needsSuccessor(): boolean {
    const call = this.#queue.peek();
    return call !== undefined && call.bytes + frameBytes > this.#streams.current.freeBytes;
  }

  /**
   * A full stream without a successor ends the session, but only after its writes are answered:
   * the next session would overtake them. Until then, each result prompts another attempt.
   */
  #missSuccessor({ message }: SessionEnd): void {
    if (!this.#needsSuccessor || this.#writes.hasWritesInFlight) return;
    this.#refuseMore(message);
    this.#endIfDone();
  }

  #received(stream: RequestStream, message: Uint8Array): void {
    this.#watchdog.heard();
    this.#arrival.mark();
    try {
      const { hello, window, results, draining } = decodeSessionResponse(message, this.#slab);
      if (window !== undefined) stream.window = window;
      if (hello !== undefined) {
        this.#streams.onHello(stream);
        this.#opened();
      }
      for (const result of results) {
        const call = stream.unanswered.get(result.id);
        if (call === undefined) throw new CodecError("Result.id", `${result.id} is not awaited`);
        if (!call.take(result)) continue;
        this.#hasAnswered = true;
        this.#forget(stream, call);
      }
      if (draining && stream === this.#streams.current) {
        this.#refuseMore(`${this.#setup.address}: the node is shutting down`);
      }
    } catch (error) {
      if (!(error instanceof CodecError)) throw error;
      this.#break(`not a session's answer: ${error.message}`, false);
      return;
    }
    this.#streams.endIfDrained(stream);
    this.#proceed();
  }

  #forget(stream: RequestStream, call: SessionCall): void {
    stream.unanswered.delete(call.id);
    this.#unanswered -= 1;
    this.#unansweredBytes -= call.bytes;
    if (call.isWrite) this.#writes.settled();
  }

  /** Fails the calls in flight on a stream that has ended. */
  #lose(stream: RequestStream, { message }: SessionEnd): void {
    for (const call of stream.unanswered.values()) {
      call.fail({ kind: "lost", message });
      this.#forget(stream, call);
    }
  }

  #proceed(): void {
    this.#endIfDone();
    if (this.#queue.peek() !== undefined) this.#schedule();
  }

  #isInFlight({ id }: SessionCall): boolean {
    return this.#streams.inUse.some((stream) => stream.unanswered.has(id));
  }

  #opened(): void {
    if (this.#state !== "opening") return;
    this.#state = "open";
    this.#helloAlarm.clear();
    this.#watchdog.start();
    this.#schedule();
  }

  /** Behind a large message for somebody else it comes late. */
  #missHello(): void {
    const { clock, options } = this.#setup;
    this.#hellosMissed += 1;
    if (!this.#arrival.isInProgress || this.#hellosMissed >= helloPatience) {
      this.#break("no greeting in time", true);
      return;
    }
    this.#arrival.mark();
    this.#helloAlarm.set(clock.nowMs() + options.helloTimeoutMs);
  }

  /** Nobody needs the session: it is opened again when somebody does. */
  #close(): void {
    if (this.#state === "ending") this.#break("the session does not close", false);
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

  /** Ends what is due. */
  #expire(): void {
    const { clock } = this.#setup;
    const nowMs = clock.nowMs();
    let earliestMs = Number.POSITIVE_INFINITY;
    const look = (call: SessionCall): void => {
      if (!call.open) return;
      const isOnItsWay =
        call.deadlineMs <= nowMs &&
        this.#isInFlight(call) &&
        (call.hasBegun || this.#arrival.isInProgress) &&
        call.prolong(nowMs + arrivalLookMs);
      if (isOnItsWay || call.deadlineMs > nowMs) earliestMs = Math.min(earliestMs, call.deadlineMs);
      else this.#giveUp(call, "deadline", "no answer in time");
    };
    for (const call of [...this.#queue]) look(call);
    for (const { unanswered } of this.#streams.inUse) {
      for (const call of unanswered.values()) look(call);
    }
    if (earliestMs < Number.POSITIVE_INFINITY) this.#deadlines.set(earliestMs);
  }

  /** The caller does not wait any longer. What was sent is answered all the same, to nobody. */
  #giveUp(call: SessionCall, kind: "deadline" | "aborted", why: string): void {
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

  #over(end: SessionEnd, isSilent: boolean): void {
    if (this.#state === "over") return;
    const wasOpening = this.#state === "opening";
    this.#state = "over";
    this.#streams.cancel();
    this.#deadlines.clear();
    this.#helloAlarm.clear();
    this.#watchdog.stop();
    // First, so that calls which are made again at once find the session gone.
    this.#setup.onOver(end, isSilent);
    for (const call of this.#queue) {
      if (wasOpening && end.kind !== "over") call.goElsewhere(this.#setup.clock.nowMs());
      else call.fail({ kind: "unreachable", message: `${end.message}; nothing was sent` });
    }
    for (const stream of this.#streams.inUse) this.#lose(stream, end);
  }
}
