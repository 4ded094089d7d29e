import type { Socket } from "node:net";
import { BusyMap } from "../../../../base/busy-map.ts";
import { isEngineError } from "../../../../base/errors.ts";
import type { Clock } from "../../../../base/ports/clock.ts";
import { Alarm } from "../../../../client/connections/operations/alarm.ts";
import { EarlyFlush } from "../../../../client/connections/operations/early-flush.ts";
import type {
  TransportAnswer,
  TransportCallOptions,
} from "../../../../client/protocol/client-transport.ts";
import { CodecError } from "../../../../wire/codec/codec-error.ts";
import {
  LOCAL_FRAME,
  LOCAL_PREFACE,
  LocalFrameReader,
  LocalFrameWriter,
} from "../../../../wire/codec/local-frames.ts";
import { dialLocal } from "../../../../wire/rpc/client/dial-socket.ts";
import { answerOf, type FrameCall, type FrameRequest, payloadOf, writeCall } from "./frame-call.ts";

export interface FrameConnectionSetup {
  /** Starts each error message. */
  readonly address: string;
  readonly path: string;
  readonly clock: Clock;
  /** Called when the connection takes no more calls, before its calls fail. */
  readonly onEnd: () => void;
}

/**
 * A host that has sent nothing for this long must answer a ping before it gets another write. If it
 * is frozen, the write is then refused instead of having an unknown outcome (rule: guest-frames).
 */
const trustedMs = 2_000;
/** Calls that follow a socket write within this time wait for the end of the iteration. */
const burstMs = 1;
/** Calls stay queued, and can still be refused, while the socket holds this many bytes. */
const bufferedFrameBytesMax = 1024 * 1024;
/** A retry may have had little time left, and a pause is confirmed only a few times a second. */
const restartMsMin = 1_000;
const idMax = 2 ** 30;

const settled = Promise.resolve();

/**
 * A guest's connection for frames. It sends calls in order, and only they keep the process alive.
 * Every call settles once: as `unreachable` if it was not sent, and otherwise with its response or as
 * `lost`, `deadline` or `aborted`. The caller limits the number of calls.
 */
export class FrameConnection {
  readonly #setup: FrameConnectionSetup;
  readonly #socket: Socket;
  readonly #reader = new LocalFrameReader(0);
  readonly #writer: LocalFrameWriter;
  #queued = new Set<FrameCall>();
  readonly #sent = new BusyMap<number, FrameCall>();
  readonly #deadlines: Alarm;
  readonly #earlyFlush: EarlyFlush;
  #state: "connecting" | "greeting" | "open" | "over" = "connecting";
  #awaitsHello = true;
  #isScheduled = false;
  #requestBytesMax = 0;
  #lastId = 0;
  #calledMs = 0;
  #heardMs = 0;
  #wroteMs = 0;
  #endMs = Number.POSITIVE_INFINITY;

  constructor(setup: FrameConnectionSetup) {
    this.#setup = setup;
    this.#deadlines = new Alarm(setup.clock, () => this.#expire());
    this.#earlyFlush = new EarlyFlush(setup.clock);
    const socket = dialLocal(setup.path, this.#received).unref();
    this.#socket = socket;
    this.#writer = new LocalFrameWriter(socket.write.bind(socket));
    socket.on("connect", () => {
      if (this.#state === "connecting") this.#state = "greeting";
      socket.write(LOCAL_PREFACE);
    });
    socket.on("drain", this.#flush);
    socket.on("error", ({ message }) => this.#broke(message));
    socket.on("end", () => this.#broke("the host closed the connection"));
  }

  call(request: FrameRequest, options: TransportCallOptions): Promise<TransportAnswer> {
    return new Promise((settle) => {
      const nowMs = this.#setup.clock.nowMs();
      const deadlineMs = nowMs + options.timeoutMs;
      const call: FrameCall = { request, options, settle, deadlineMs, id: 0, onAbort: undefined };
      this.#calledMs = nowMs;
      if (this.#queued.size + this.#sent.size === 0) this.#socket.ref();
      this.#queued.add(call);
      this.#deadlines.set(deadlineMs);
      if (options.signal !== undefined) this.#watchSignal(call, options.signal);
      if (this.#queued.size > 1 && this.#earlyFlush.added(nowMs)) this.#flush();
      if (this.#isScheduled) return;
      this.#isScheduled = true;
      // The calls in flight are no guide here, because the host may hold one for minutes.
      const isBurst = this.#wroteMs > this.#heardMs && nowMs - this.#wroteMs < burstMs;
      if (isBurst) this.#setup.clock.defer(this.#flush);
      else void settled.then(this.#flush);
    });
  }

  /** Lets the current calls time out at `deadlineMs` at the latest. */
  endCallsBy(deadlineMs: number): void {
    this.#endMs = deadlineMs;
    for (const call of this.#calls) call.deadlineMs = Math.min(call.deadlineMs, deadlineMs);
    this.#deadlines.set(deadlineMs);
  }

  close(): void {
    this.#end("the client was closed", "lost");
  }

  get #calls(): FrameCall[] {
    return [...this.#sent.values(), ...this.#queued];
  }

  #watchSignal(call: FrameCall, signal: AbortSignal): void {
    const onAbort = (): void => this.#abandon(call, "aborted", "aborted by the caller");
    call.onAbort = onAbort;
    if (signal.aborted) call.onAbort();
    else signal.addEventListener("abort", call.onAbort);
  }

  readonly #flush = (): void => {
    this.#isScheduled = false;
    if (this.#state !== "open") return;
    const isBatch = this.#queued.size > 1;
    if (isBatch) this.#earlyFlush.flushed();
    let freeBytes = bufferedFrameBytesMax - this.#socket.writableLength;
    for (const call of this.#queued) {
      if (this.#awaitsHello || freeBytes <= 0) break;
      if (call.request.kind === "write" && this.#calledMs - this.#heardMs > trustedMs) {
        this.#awaitsHello = true;
        this.#writer.add(LOCAL_FRAME.ping, 0);
        break;
      }
      freeBytes -= this.#send(call);
      // The host may hold a write that has a signal, so its round trip says nothing.
      if (isBatch && call.id !== 0 && call.onAbort === undefined) this.#earlyFlush.sent(call);
      this.#wroteMs = this.#calledMs;
    }
    this.#writer.flush();
    // See `BusyMap`.
    if (this.#queued.size === 0) this.#queued = new Set();
    // A socket that took everything at once emits no "drain".
    if (freeBytes <= 0 && !this.#socket.writableNeedDrain) this.#setup.clock.defer(this.#flush);
  };

  /** Returns the size of the payload that was sent. */
  #send(call: FrameCall): number {
    const payload = payloadOf(call.request);
    if (payload.length > this.#requestBytesMax) {
      const message =
        `${this.#setup.address}: the request is larger than max (${payload.length} vs. ` +
        `${this.#requestBytesMax}); send a smaller request, or raise requestBytesMax on all members`;
      const failure = { kind: "refused", code: "INVALID_REQUEST", message } as const;
      this.#settle(call, { kind: "failed", failure });
      return 0;
    }
    do this.#lastId = (this.#lastId % idMax) + 1;
    while (this.#sent.has(this.#lastId));
    call.id = this.#lastId;
    this.#queued.delete(call);
    this.#sent.set(call.id, call);
    writeCall(this.#writer, call, payload);
    return payload.length;
  }

  readonly #received = (count: number, buffer: Uint8Array): boolean => {
    const reader = this.#reader;
    this.#heardMs = this.#setup.clock.nowMs();
    reader.push(new Uint8Array(buffer.buffer, buffer.byteOffset, count));
    try {
      while (this.#state !== "over" && reader.next()) this.#take(reader);
    } catch (error) {
      if (!(error instanceof CodecError) && !isEngineError(error)) throw error;
      this.#broke(`invalid response: ${error.message}`);
    }
    return true;
  };

  #take(frame: LocalFrameReader): void {
    const { kind } = frame;
    if (kind === LOCAL_FRAME.hello) {
      this.#state = "open";
      this.#awaitsHello = false;
      this.#requestBytesMax = frame.number;
      frame.payloadBytesMax = 2 ** 31;
      this.#flush();
    } else if (kind === LOCAL_FRAME.goodbye) {
      this.#end("the node is shutting down", "unreachable");
    } else if (kind === LOCAL_FRAME.result || kind === LOCAL_FRAME.failure) {
      // A call that has timed out or was aborted is forgotten.
      const call = this.#sent.get(frame.id);
      if (call !== undefined) this.#settle(call, answerOf(call.request, frame));
    } else if (kind === LOCAL_FRAME.ordered) {
      const request = this.#sent.get(frame.id)?.request;
      if (request?.kind === "write") request.onOrdered?.();
    } else {
      throw new CodecError("frame", `kind ${kind} is unknown`);
    }
  }

  #settle(call: FrameCall, answer: TransportAnswer): void {
    if (!this.#sent.delete(call.id)) this.#queued.delete(call);
    if (this.#queued.size + this.#sent.size === 0 && this.#state !== "over") this.#socket.unref();
    if (call.onAbort !== undefined) call.options.signal?.removeEventListener("abort", call.onAbort);
    this.#earlyFlush.ended(call);
    call.settle(answer);
  }

  #fail(call: FrameCall, kind: "unreachable" | "lost" | "deadline" | "aborted", why: string): void {
    const message = `${this.#setup.address}: ${why}`;
    const failure =
      call.id === 0
        ? ({ kind: "unreachable", message: `${message}; nothing was sent` } as const)
        : { kind, message };
    this.#settle(call, { kind: "failed", failure });
  }

  #abandon(call: FrameCall, kind: "deadline" | "aborted", why: string): void {
    this.#fail(call, kind, why);
    if (call.id === 0) return;
    this.#writer.add(LOCAL_FRAME.cancel, call.id);
    if (!this.#isScheduled) void settled.then(this.#flush);
    this.#isScheduled = true;
  }

  #expire(): void {
    const nowMs = this.#setup.clock.nowMs();
    let earliestMs = Number.POSITIVE_INFINITY;
    // If an unsent write times out, later ones must not pass it, because its caller may send it again.
    let holdsBackWrites = false;
    for (const call of this.#calls) {
      if (call.deadlineMs <= nowMs && call.id !== 0) this.#restartAfterPause(call);
      const isInLine = call.id === 0 && call.request.kind === "write" && call.request.keepsOrder;
      if (call.deadlineMs > nowMs && !(isInLine && holdsBackWrites)) {
        earliestMs = Math.min(earliestMs, call.deadlineMs);
        continue;
      }
      if (isInLine) holdsBackWrites = true;
      this.#abandon(call, "deadline", "timed out waiting for a response");
    }
    this.#deadlines.set(earliestMs);
  }

  /** A sent write cannot be repeated, so it keeps waiting for a blocked host (rule: blocked-host). */
  #restartAfterPause(call: FrameCall): void {
    const { pausedUntilMs, timeoutMs } = call.options;
    if (pausedUntilMs === undefined) return;
    call.deadlineMs = Math.min(this.#endMs, pausedUntilMs() + Math.max(timeoutMs, restartMsMin));
  }

  #broke(why: string): void {
    this.#end(this.#state === "connecting" ? `no connection: ${why}` : why, "lost");
  }

  #end(why: string, kindIfSent: "lost" | "unreachable"): void {
    if (this.#state === "over") return;
    this.#state = "over";
    this.#socket.destroy();
    this.#deadlines.clear();
    this.#setup.onEnd();
    for (const call of this.#calls) this.#fail(call, kindIfSent, why);
  }
}
