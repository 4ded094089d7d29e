import type { Socket } from "node:net";
import { TokenBucket } from "@d-engine/core";
import { ConnectionFault } from "../http2/connection-fault.js";
import { FRAME, H2_CODE, type H2Code, SETTING } from "../http2/frame-types.js";
import { Http2Connection } from "../http2/http2-connection.js";
import { Http2Stream, type StreamListener } from "../http2/http2-stream.js";
import { WINDOW_BYTES } from "../http2/windows.js";
import { AbandonedStreams } from "./abandoned-streams.js";
import { HTTP1_REFUSAL, Preface, startsHttp1 } from "./preface.js";
import { RequestHeaders } from "./request-headers.js";

/** Shares the event loop among connections, so that a burst of requests cannot starve timers. */
export interface RequestScheduler {
  /** Whether new input must queue up behind other connections. */
  readonly isBusy: boolean;
  /** Whether this event-loop iteration's time slice is used up. */
  isSpent(): boolean;
  /** Calls `resume` in a later iteration, in FIFO order. */
  wait(resume: () => void): void;
}

export interface ServerConnectionOptions {
  /** Requests that may be open at a time. */
  readonly streamsMax: number;
  readonly headerBytesMax: number;
  /** Whether a request to this path goes on, so that it may take as long as it likes. */
  readonly isOpenEnded: (path: string) => boolean;
  /** Says when requests may be read. Without it they are read as they come. */
  readonly turns?: RequestScheduler;
  /** Whether a request to this path is one between members. A connection with only those has priority. */
  readonly isOfMember?: (path: string) => boolean;
  /** Takes up a request. */
  readonly opened: (stream: Http2Stream, headers: RequestHeaders) => StreamListener | undefined;
  /** A large message may be arriving, which wants receipts. */
  readonly receivesMuch: () => void;
  /** Requests whose streams are gone and which are still worked on. */
  readonly lingering: () => number;
  readonly closed: () => void;
  /** An unexpected exception has closed the connection. */
  readonly onError: (error: unknown) => void;
  /** The connection is being closed for sending too much of something. */
  readonly onFlood: (reason: string) => void;
}

/** Fields that nearly every answer has. */
const repeated: ReadonlySet<string> = new Set([
  "content-type: application/grpc+proto",
  "grpc-status: 0",
  "grpc-message: OK",
]);
const empty = Buffer.alloc(0);
/** Less at a time is no part of a large message. */
const muchBytes = 1_024;
/** Frames of one read that a member may have handled out of turn. Anyone can claim to be a member. */
const priorityFramesMax = 256;

/** The end of a connection that is called. */
export class ServerConnection extends Http2Connection<RequestHeaders> {
  readonly #options: ServerConnectionOptions;
  readonly #preface = new Preface();
  /**
   * Detects the rapid reset attack (CVE-2023-44487), with the budget that HTTP/2 servers commonly
   * allow. Each normal stream earns one reset, so a connection is closed only if most of its
   * streams are wasted. Go's etcd client, for example, resets a stream for every watch that it ends.
   */
  readonly #resets = new TokenBucket({ perSecond: 33, capacity: 1_000 }, 0);
  readonly #abandoned = new AbandonedStreams();
  /** The newest request that was taken up, and the newest that has come. */
  #lastStream = 0;
  #newestStream = 0;
  #isDraining = false;
  /** The newest stream of all earlier reads from the socket. */
  #newestOfEarlierReads = 0;
  #caller: "unknown" | "member" | "client" = "unknown";
  #priorityFrames = 0;
  readonly #mustWait = (): boolean => {
    if (this.#caller === "member" && ++this.#priorityFrames < priorityFramesMax) return false;
    return this.#options.turns?.isSpent() === true;
  };

  constructor(socket: Socket, options: ServerConnectionOptions) {
    super(socket, {
      headerBytesMax: options.headerBytesMax,
      listOf: (fields, isTooLarge) => new RequestHeaders(fields, isTooLarge),
      isRepeated: (name, value) => repeated.has(`${name}: ${value}`),
      onError: options.onError,
    });
    this.#options = options;
    // What is wrong with a connection shows in its end.
    socket.on("error", () => undefined);
  }

  /** Frames of answers that have left. */
  get answered(): number {
    return this.sending.frames;
  }

  /** Whether there was a call, whose end may still be on its way. */
  get hasServed(): boolean {
    return this.#lastStream > 0;
  }

  protected get lastStream(): number {
    return this.#lastStream;
  }

  /** Takes no more requests, and ends the connection when those that are open have ended. */
  drain(): void {
    if (this.#isDraining || this.isEnding) return;
    this.#isDraining = true;
    if (!this.#preface.isComplete) return this.destroy();
    this.writer.numbers(FRAME.goaway, 0, 0, this.#lastStream, H2_CODE.noError);
    this.#endIfDrained();
  }

  override end(code: H2Code, reason: string): void {
    if (code === H2_CODE.enhanceYourCalm && !this.isEnding) this.#options.onFlood(reason);
    super.end(code, reason);
  }

  sentAll(stream: Http2Stream): void {
    // The rest of the request is of no use to anybody.
    if (!stream.isReceived) this.writer.reset(stream.id, H2_CODE.noError);
    this.#resets.add(1);
    stream.complete();
  }

  override over(stream: Http2Stream): void {
    super.over(stream);
    if (!stream.isReceived && !stream.isResetByPeer) this.#abandoned.add(stream.id);
    this.#endIfDrained();
  }

  protected arrived(chunk: Buffer): void {
    if (chunk.length > muchBytes) this.#options.receivesMuch();
    const frames = this.#preface.isComplete ? chunk : this.#behindPreface(chunk);
    if (frames === undefined) return;
    this.#newestOfEarlierReads = this.#newestStream;
    this.#priorityFrames = 0;
    const { turns } = this.#options;
    const mustQueue = this.#caller !== "member" && turns?.isBusy === true;
    const rest = mustQueue ? frames : this.readFrames(frames, this.#mustWait);
    if (rest === undefined) return;
    this.socket.pause();
    this.#readLater(rest, turns!);
  }

  #readLater(frames: Buffer, turns: RequestScheduler): void {
    const read = (): void => {
      // The other end is not silent while it waits for this one.
      this.heardMs = performance.now();
      const rest = this.readFrames(frames, this.#mustWait);
      if (rest === undefined) this.socket.resume();
      else this.#readLater(rest, turns);
    };
    turns.wait(() => this.guard(read));
  }

  #behindPreface(chunk: Buffer): Buffer | undefined {
    const rest = this.#preface.take(chunk);
    if (rest === "other") {
      if (startsHttp1(chunk) === true) this.socket.write(HTTP1_REFUSAL);
      this.hangUp();
      return undefined;
    }
    if (rest === undefined) return undefined;
    this.tellSettings([
      [SETTING.maxConcurrentStreams, this.#options.streamsMax],
      [SETTING.initialWindowSize, WINDOW_BYTES],
      [SETTING.maxHeaderListSize, this.#options.headerBytesMax],
    ]);
    return rest;
  }

  protected isKnown(id: number): boolean {
    return id <= this.#newestStream;
  }

  protected opened(id: number, headers: RequestHeaders, isLast: boolean): void {
    this.#newestStream = id;
    if (this.#isDraining) {
      // The GOAWAY has said that this stream is not served.
      return this.#abandoned.add(id);
    }
    this.#lastStream = id;
    if (headers.isMalformed || (isLast && headers.contentLength > 0)) {
      this.#refuse(id, H2_CODE.protocolError);
      return this.#countRapidReset();
    }
    const { streamsMax, isOpenEnded, isOfMember, opened, lingering } = this.#options;
    if (this.#caller !== "client") this.#caller = isOfMember?.(headers.path) ? "member" : "client";
    if (this.streams.size >= streamsMax && this.settingsAcked) {
      throw new ConnectionFault(H2_CODE.enhanceYourCalm, `more than ${streamsMax} calls at a time`);
    }
    // Nothing was done, so that the caller may try again.
    if (this.streams.size + lingering() >= streamsMax) {
      return this.#refuse(id, H2_CODE.refusedStream);
    }
    const windows = { send: this.sending.streamWindow, receive: WINDOW_BYTES };
    const mustComplete = !headers.isGrpc || !isOpenEnded(headers.path);
    const begun = { nowMs: this.heardMs, mustComplete };
    const stream = new Http2Stream(this, id, windows, begun);
    stream.isReceived = isLast;
    stream.expectedBytes = headers.contentLength;
    this.streams.set(id, stream);
    stream.listener = opened(stream, headers);
    if (isLast) stream.listener?.received(empty, true);
  }

  protected broken(stream: Http2Stream, code: number): void {
    stream.break({ code, isUntouched: false });
    // A reset is rapid if it arrives together with its request: the client cannot have waited for anything.
    if (stream.id > this.#newestOfEarlierReads) this.#countRapidReset();
    else this.#resets.add(1);
  }

  /** Provoking our resets would be as cheap as sending them (CVE-2025-8671). */
  protected override streamError(stream: Http2Stream, code: H2Code): void {
    this.#abandoned.add(stream.id);
    stream.reset(code);
    this.#countRapidReset();
  }

  protected override lateFrame(id: number, type: number): void {
    if (this.#abandoned.has(id)) return;
    if (type === FRAME.data) return this.#refuse(id, H2_CODE.streamClosed);
    throw new ConnectionFault(H2_CODE.streamClosed, `HEADERS on stream ${id}, which is closed`);
  }

  protected closed(): void {
    this.#options.closed();
  }

  #refuse(id: number, code: H2Code): void {
    this.#abandoned.add(id);
    this.writer.reset(id, code);
  }

  #countRapidReset(): void {
    if (this.#resets.tryTake(1, this.heardMs)) return;
    throw new ConnectionFault(H2_CODE.enhanceYourCalm, "too many streams were reset at once");
  }

  #endIfDrained(): void {
    if (!this.#isDraining || this.isEnding || this.streams.size > 0) return;
    this.writer.flush();
    this.hangUp();
  }
}
