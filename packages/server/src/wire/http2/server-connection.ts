import type { Socket } from "node:net";
import {
  ConnectionFault,
  FRAME,
  H2_CODE,
  Http2Connection,
  Http2Stream,
  SETTING,
  type StreamListener,
  WINDOW_BYTES,
} from "@d-engine/client";
import { Preface } from "./preface.js";
import { RequestHeaders } from "./request-headers.js";
import type { RequestTurns } from "./request-turns.js";
import { Resets } from "./resets.js";

export interface ServerConnectionOptions {
  /** Requests that may be open at a time. */
  readonly streamsMax: number;
  readonly headerBytesMax: number;
  /** Whether a request to this path goes on, so that it may take as long as it likes. */
  readonly isOpenEnded: (path: string) => boolean;
  /** Says when requests may be read. Without it they are read as they come. */
  readonly turns?: RequestTurns;
  /** Whether a request to this path is one between members. Their connections never wait for a turn. */
  readonly isOfMember?: (path: string) => boolean;
  /** Takes up a request. */
  readonly opened: (stream: Http2Stream, headers: RequestHeaders) => StreamListener | undefined;
  /** A large message may be arriving, which wants receipts. */
  readonly receivesMuch: () => void;
  /** Requests whose streams are gone and which are still worked on. */
  readonly lingering: () => number;
  readonly closed: () => void;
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

/** The end of a connection that is called. */
export class ServerConnection extends Http2Connection<RequestHeaders> {
  readonly #options: ServerConnectionOptions;
  readonly #preface = new Preface();
  readonly #resets = new Resets();
  /** The newest request that was taken up, and the newest that has come. */
  #lastStream = 0;
  #newestStream = 0;
  #isDraining = false;
  #turns: RequestTurns | undefined;

  constructor(socket: Socket, options: ServerConnectionOptions) {
    super(socket, {
      headerBytesMax: options.headerBytesMax,
      listOf: (fields, isTooLarge) => new RequestHeaders(fields, isTooLarge),
      isRepeated: (name, value) => repeated.has(`${name}: ${value}`),
    });
    this.#options = options;
    this.#turns = options.turns;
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

  sentAll(stream: Http2Stream): void {
    // The rest of the request is of no use to anybody.
    if (!stream.isReceived) this.writer.reset(stream.id, H2_CODE.noError);
    stream.complete();
  }

  override over(stream: Http2Stream): void {
    super.over(stream);
    this.#endIfDrained();
  }

  protected arrived(chunk: Buffer): void {
    if (chunk.length > muchBytes) this.#options.receivesMuch();
    const frames = this.#preface.isComplete ? chunk : this.#behindPreface(chunk);
    if (frames === undefined) return;
    const turns = this.#turns;
    const rest = turns?.isBusy === true ? frames : this.readFrames(frames, turns?.isSpent);
    if (rest === undefined) return;
    this.socket.pause();
    this.#readLater(rest, turns!);
  }

  #readLater(frames: Buffer, turns: RequestTurns): void {
    turns.wait(() => {
      // The other end is not silent while it waits for this one.
      this.heardMs = performance.now();
      const rest = this.readFrames(frames, turns.isSpent);
      if (rest === undefined) this.socket.resume();
      else this.#readLater(rest, turns);
    });
  }

  #behindPreface(chunk: Buffer): Buffer | undefined {
    const rest = this.#preface.take(chunk);
    if (rest === "other") {
      this.socket.write(Preface.answerToOthers);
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
    // The other end was told that nothing is done with it.
    if (this.#isDraining) return;
    this.#lastStream = id;
    const { streamsMax, isOpenEnded, isOfMember, opened, lingering } = this.#options;
    if (isOfMember?.(headers.path) === true) this.#turns = undefined;
    if (this.streams.size >= streamsMax && this.hasAgreed) {
      throw new ConnectionFault(H2_CODE.enhanceYourCalm, `more than ${streamsMax} calls at a time`);
    }
    // Nothing was done, so that the caller may try again.
    if (this.streams.size + lingering() >= streamsMax) {
      return this.writer.reset(id, H2_CODE.refusedStream);
    }
    const windows = { send: this.sending.streamWindow, receive: WINDOW_BYTES };
    const begun = { nowMs: this.heardMs, mustComplete: !isOpenEnded(headers.path) };
    const stream = new Http2Stream(this, id, windows, begun);
    stream.isReceived = isLast;
    this.streams.set(id, stream);
    stream.listener = opened(stream, headers);
    if (isLast) stream.listener?.received(empty, true);
  }

  protected broken(stream: Http2Stream, code: number): void {
    stream.break({ code, isUntouched: false });
    if (this.#resets.allow(this.heardMs)) return;
    throw new ConnectionFault(H2_CODE.enhanceYourCalm, "too many calls are broken off");
  }

  protected closed(): void {
    this.#options.closed();
  }

  #endIfDrained(): void {
    if (!this.#isDraining || this.isEnding || this.streams.size > 0) return;
    this.writer.flush();
    this.hangUp();
  }
}
