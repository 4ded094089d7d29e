import type { Socket } from "node:net";
import type { Timer } from "../../../base/ports/clock.ts";
import { realTime } from "../../../base/timing/real-time.ts";
import { TokenBucket } from "../../../base/timing/token-bucket.ts";
import { ConnectionFault } from "../http2/connection-fault.ts";
import { FRAME, H2_CODE, type H2Code, MEMBERS_PING_ID, SETTING } from "../http2/frame-types.ts";
import { Http2Connection } from "../http2/http2-connection.ts";
import { type BrokenStream, Http2Stream, type StreamListener } from "../http2/http2-stream.ts";
import { quietTimer } from "../http2/timers.ts";
import { WINDOW_BYTES } from "../http2/windows.ts";
import { HTTP1_REFUSAL, Preface, startsHttp1 } from "./preface.ts";
import { RequestHeaders } from "./request-headers.ts";

const idsMax = 256;
const streamIdMax = 2 ** 31 - 1;
const drainPingId = 1;
/** Memory runs out before this many streams. Like etcd, such a connection announces no limit. */
const unlimitedStreams = 1_000_000;
/** Streams that a closed connection ends per event-loop iteration. */
const breakSliceStreams = 1_024;
/** How long a client may take to acknowledge that the connection will be drained. */
const drainGraceMs = 1_000;

/** Shares the event loop among connections, so that a burst of requests cannot starve timers. */
export interface RequestScheduler {
  /** Whether new input must queue behind that of other connections. */
  readonly isBusy: boolean;
  /** Whether this event-loop iteration's time slice is used up. */
  isSpent(): boolean;
  /** Calls `resume` in a later iteration, in FIFO order. */
  wait(resume: () => void): void;
}

export interface ServerConnectionOptions {
  /** Maximum number of concurrent streams. */
  readonly streamsMax: number;
  readonly headerBytesMax: number;
  /** Whether requests to this path are streaming, and so have no time limit. */
  readonly isOpenEnded: (path: string) => boolean;
  /** Schedules the reading of requests. Without it, they are read on arrival. */
  readonly turns?: RequestScheduler;
  /** Whether this path is a peer RPC. A connection that carries only peer RPCs has priority. */
  readonly isOfMember?: (path: string) => boolean;
  /** Handles a new request. */
  readonly opened: (stream: Http2Stream, headers: RequestHeaders) => StreamListener | undefined;
  /** Called once for each stream that was passed to `opened`, when it has closed. */
  readonly ended?: (stream: Http2Stream) => void;
  /** Called when a stream has used up `streamsMax`, so that the client must queue further calls. */
  readonly onFull?: () => void;
  /** Called when a large message may be arriving, which needs early WINDOW_UPDATE frames. */
  readonly receivesMuch: () => void;
  /** Returns how many requests are still being processed after their streams closed. */
  readonly lingering: () => number;
  /** Called when a draining connection has finished its last call. */
  readonly drained?: () => void;
  readonly closed: () => void;
  /** Called when an unexpected exception closes the connection. */
  readonly onError: (error: unknown) => void;
  /** Called when the connection is closed for flooding. */
  readonly onFlood: (reason: string) => void;
}

/** Fields that appear in nearly every response. */
const repeated: ReadonlySet<string> = new Set([
  "content-type: application/grpc+proto",
  "grpc-status: 0",
  "grpc-message: OK",
]);
const empty = Buffer.alloc(0);
/** Socket reads smaller than this do not indicate a large message. */
const largeReadBytes = 1_024;
/** Frames per socket read that get peer priority. Limited, as any client can claim it. */
const priorityFramesMax = 256;

/** The server side of an HTTP/2 connection. */
export class ServerConnection extends Http2Connection<RequestHeaders> {
  readonly #options: ServerConnectionOptions;
  readonly #preface = new Preface();
  /**
   * Detects the rapid reset attack (CVE-2023-44487), with the reset budget that HTTP/2 servers
   * commonly allow. Each stream that is not rapidly reset adds one reset to the budget, so a
   * connection is closed only if most of its streams are wasted. Resets are otherwise normal: Go's
   * etcd client resets a stream for every watch that it ends.
   */
  readonly #resets = new TokenBucket({ perSecond: 33, capacity: 1_000 }, 0);
  readonly #abandoned = new AbandonedStreams();
  /** The highest stream id accepted, and the highest received. */
  #lastStream = 0;
  #newestStream = 0;
  #isDraining = false;
  /** The calls of `breakStreams` that have not finished. */
  #breaking = 0;
  #mustReportClosed = false;
  #grace: Timer | undefined;
  /** The highest stream id received before the current socket read. */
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
    // Socket errors are followed by `close`, which does the cleanup.
    socket.on("error", () => undefined);
  }

  /** The number of DATA frames sent. */
  get answered(): number {
    return this.sending.frames;
  }

  /** Whether any call was accepted, in which case its response may still be in transit. */
  get hasServed(): boolean {
    return this.#lastStream > 0;
  }

  protected get lastStream(): number {
    return this.#lastStream;
  }

  /** Whether the connection has carried peer RPCs and nothing else. */
  get isOfMember(): boolean {
    return this.#caller === "member";
  }

  /** Whether the connection has no calls and accepts no more. */
  get isDrained(): boolean {
    return this.isEnding;
  }

  /**
   * Like `drain`, but still accepts the calls that the client sends before it sees the GOAWAY (RFC
   * 9113, section 6.8). Not every client retries those if they are refused.
   */
  announceDrain(): void {
    if (this.#isDraining || this.isEnding || this.#grace !== undefined) return;
    if (!this.#preface.isComplete) return this.destroy();
    this.writer.numbers(FRAME.goaway, 0, 0, streamIdMax, H2_CODE.noError);
    this.ping(drainPingId);
    this.#grace = quietTimer(drainGraceMs, () => this.guard(() => this.drain()));
  }

  /** Tells the client that the cluster's members have changed. */
  announceMembers(): void {
    if (!this.isEnding) this.ping(MEMBERS_PING_ID);
  }

  protected override onPingAck(id: number): void {
    if (id === drainPingId && this.#grace !== undefined) this.drain();
  }

  /** Sends GOAWAY, and closes the connection once the open streams have ended. */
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
    // The response is complete, so tell the client to stop sending the request.
    if (!stream.isReceived) this.writer.reset(stream.id, H2_CODE.noError);
    this.#resets.add(1);
    stream.complete();
  }

  override over(stream: Http2Stream): void {
    super.over(stream);
    this.#options.ended?.(stream);
    if (!stream.isReceived && !stream.isResetByPeer) this.#abandoned.add(stream.id);
    this.#endIfDrained();
  }

  protected arrived(chunk: Buffer): void {
    if (chunk.length > largeReadBytes) this.#options.receivesMuch();
    const frames = this.#preface.isComplete ? chunk : this.#stripPreface(chunk);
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
      // Time spent waiting for our scheduler must not count as peer silence.
      this.heardMs = realTime.nowMs();
      const rest = this.readFrames(frames, this.#mustWait);
      if (rest === undefined) this.socket.resume();
      else this.#readLater(rest, turns);
    };
    turns.wait(() => this.guard(read));
  }

  #stripPreface(chunk: Buffer): Buffer | undefined {
    const rest = this.#preface.take(chunk);
    if (rest === "other") {
      if (startsHttp1(chunk) === true) this.socket.write(HTTP1_REFUSAL);
      this.hangUp();
      return undefined;
    }
    if (rest === undefined) return undefined;
    const { streamsMax } = this.#options;
    this.tellSettings([
      ...(streamsMax < unlimitedStreams
        ? [[SETTING.maxConcurrentStreams, streamsMax] as const]
        : []),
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
      // Our GOAWAY has already told the client that this stream will not be processed.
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
      throw new ConnectionFault(
        H2_CODE.enhanceYourCalm,
        `more than ${streamsMax} concurrent streams`,
      );
    }
    // REFUSED_STREAM tells the client that it is safe to retry.
    if (this.streams.size + lingering() >= streamsMax) {
      return this.#refuse(id, H2_CODE.refusedStream);
    }
    const windows = { send: this.sending.streamWindow, receive: WINDOW_BYTES };
    const mustComplete = !headers.isGrpc || !isOpenEnded(headers.path);
    const begun = { nowMs: this.heardMs, mustComplete };
    const stream = new Http2Stream(this, id, windows, begun);
    stream.isReceived = isLast;
    stream.expectedBytes = headers.contentLength;
    stream.headerBytes = headers.bytes;
    this.streams.set(id, stream);
    if (this.streams.size + lingering() === streamsMax) this.#options.onFull?.();
    stream.listener = opened(stream, headers);
    if (isLast) stream.listener?.received(empty, true);
  }

  protected broken(stream: Http2Stream, code: number): void {
    stream.break({ code, isUntouched: false });
    // A reset is rapid if it arrives in the same socket read as its request, which means that the
    // client did not wait for a response.
    if (stream.id > this.#newestOfEarlierReads) this.#countRapidReset();
    else this.#resets.add(1);
  }

  /** Counts our own resets too, since an attacker can provoke them cheaply (CVE-2025-8671). */
  protected override streamError(stream: Http2Stream, code: H2Code): void {
    this.#abandoned.add(stream.id);
    stream.reset(code);
    this.#countRapidReset();
  }

  protected override lateFrame(id: number, type: number): void {
    if (this.#abandoned.has(id)) return;
    if (type === FRAME.data) return this.#refuse(id, H2_CODE.streamClosed);
    throw new ConnectionFault(H2_CODE.streamClosed, `HEADERS on closed stream ${id}`);
  }

  /** Ending tens of thousands of streams in one step could take as long as an election timeout. */
  protected override breakStreams(how?: BrokenStream): void {
    const streams = [...this.streams.values()];
    const breakSlice = (): void => {
      for (const stream of streams.splice(0, breakSliceStreams))
        this.guard(() => stream.break(how));
      if (streams.length > 0) return void realTime.setImmediate(breakSlice);
      this.#breaking -= 1;
      this.guard(() => this.#reportClosed());
    };
    this.#breaking += 1;
    breakSlice();
  }

  protected closed(): void {
    this.#grace?.cancel();
    this.#mustReportClosed = true;
    this.#reportClosed();
  }

  /** Reports a closed socket once, after the last of its streams has ended. */
  #reportClosed(): void {
    if (!this.#mustReportClosed || this.#breaking > 0) return;
    this.#mustReportClosed = false;
    this.#options.closed();
  }

  #refuse(id: number, code: H2Code): void {
    this.#abandoned.add(id);
    this.writer.reset(id, code);
  }

  #countRapidReset(): void {
    if (this.#resets.tryTake(1, this.heardMs)) return;
    throw new ConnectionFault(H2_CODE.enhanceYourCalm, "too many rapid stream resets");
  }

  #endIfDrained(): void {
    if (!this.#isDraining || this.isEnding || this.streams.size > 0) return;
    this.writer.flush();
    this.hangUp();
    this.#options.drained?.();
  }
}

/**
 * Streams that we closed while the client could still be sending. Their late frames must be
 * ignored, while a frame on any other closed stream is a protocol error (RFC 9113, section 5.1).
 */
class AbandonedStreams {
  readonly #ids = new Set<number>();
  /** Streams up to this id are no longer tracked, and are assumed to be abandoned. */
  #forgotten = 0;

  add(id: number): void {
    this.#ids.add(id);
    if (this.#ids.size <= idsMax) return;
    this.#forgotten = Math.max(this.#forgotten, ...this.#ids);
    this.#ids.clear();
  }

  has(id: number): boolean {
    return id <= this.#forgotten || this.#ids.has(id);
  }
}
