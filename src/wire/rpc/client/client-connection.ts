import type { Socket } from "node:net";
import { realTime } from "../../../base/timing/real-time.ts";
import { FRAME, H2_CODE, MEMBERS_PING_ID, PROBE_PING_ID, SETTING } from "../http2/frame-types.ts";
import type { HeaderFields } from "../http2/header-encoder.ts";
import { HeaderList } from "../http2/header-list.ts";
import { Http2Connection } from "../http2/http2-connection.ts";
import { Http2Stream, type StreamListener } from "../http2/http2-stream.ts";
import { WINDOW_BYTES } from "../http2/windows.ts";

/** Receives a connection's state changes. */
export interface ClientConnectionListener {
  /** The peer's first SETTINGS frame has arrived, so calls can start. */
  ready(): void;
  /** The connection is draining and accepts no new calls. Not called on an abrupt close. */
  leaving(): void;
  /** A stream has closed, so another call can start. */
  hasRoom(): void;
  closed(): void;
  /** The node has reported a membership change. */
  readonly membersChanged?: (() => void) | undefined;
}

/** Maximum size of the response headers, the same as in the gRPC library. */
const answerHeaderBytesMax = 64 * 1024;
/** Headers whose values vary per call, and so are not worth indexing. */
const perCallHeaders: ReadonlySet<string> = new Set(["grpc-timeout"]);
const preface = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", "latin1");

/** The client side of an HTTP/2 connection. */
export class ClientConnection extends Http2Connection {
  readonly #listener: ClientConnectionListener;
  #nextStream = 1;
  #streamsMax = Number.POSITIVE_INFINITY;
  #isDraining = false;
  #onProbeAck: (() => void) | undefined;

  /** Sends the connection preface immediately. `socket` must be connected. */
  constructor(socket: Socket, listener: ClientConnectionListener) {
    super(socket, {
      headerBytesMax: answerHeaderBytesMax,
      listOf: (fields, isTooLarge) => new HeaderList(fields, isTooLarge),
      isRepeated: (name) => !perCallHeaders.has(name),
    });
    this.#listener = listener;
    this.writer.bytes(preface);
    this.tellSettings([
      [SETTING.enablePush, 0],
      [SETTING.initialWindowSize, WINDOW_BYTES],
    ]);
    this.writer.flush();
  }

  /** Whether a new stream can be opened right now. */
  get canOpenStream(): boolean {
    return this.isUsable && this.streams.size < this.#streamsMax;
  }

  /** Whether the connection still accepts calls, possibly after others finish. */
  get isUsable(): boolean {
    return !this.#isDraining && !this.isEnding;
  }

  /** Opens a stream with these headers. */
  open(fields: HeaderFields, listener: StreamListener): Http2Stream {
    const windows = { send: this.sending.streamWindow, receive: WINDOW_BYTES };
    const begun = { nowMs: realTime.nowMs(), mustComplete: false };
    const stream = new Http2Stream(this, this.#nextStream, windows, begun);
    this.#nextStream += 2;
    stream.listener = listener;
    if (this.streams.size === 0) this.socket.ref();
    this.streams.set(stream.id, stream);
    stream.sendHeaders(fields);
    // Switch to a new connection long before the stream ids run out.
    if (this.#nextStream > 2 ** 30) this.leave();
    return stream;
  }

  /** Measures the round-trip time. Returns false if the previous probe is still unanswered. */
  probe(done: (roundTripMs: number) => void): boolean {
    if (this.#onProbeAck !== undefined || this.isEnding) return false;
    const sentMs = realTime.nowMs();
    this.#onProbeAck = () => done(realTime.nowMs() - sentMs);
    this.ping(PROBE_PING_ID);
    return true;
  }

  protected override onPing(id: number): void {
    if (id === MEMBERS_PING_ID) this.#listener.membersChanged?.();
  }

  protected override onPingAck(id: number): void {
    if (id !== PROBE_PING_ID) return;
    const acked = this.#onProbeAck;
    this.#onProbeAck = undefined;
    acked?.();
  }

  /** Stops accepting calls, and closes once the open ones have ended. */
  leave(): void {
    if (!this.#isDraining) {
      this.#isDraining = true;
      this.#listener.leaving();
    }
    this.#endIfDrained();
  }

  /** Fails all calls and closes without waiting for the peer. */
  abandon(): void {
    if (this.isEnding) return;
    this.isEnding = true;
    this.writer.flush();
    this.breakStreams();
    this.socket.unref();
    this.hangUp();
  }

  sentAll(stream: Http2Stream): void {
    if (stream.isReceived) stream.complete();
  }

  override over(stream: Http2Stream): void {
    super.over(stream);
    // An idle connection must not keep the process alive.
    if (this.streams.size === 0) this.socket.unref();
    this.#endIfDrained();
    if (this.isUsable) this.#listener.hasRoom();
  }

  protected arrived(chunk: Buffer): void {
    this.readFrames(chunk);
  }

  protected isKnown(id: number): boolean {
    return id < this.#nextStream;
  }

  protected opened(): void {
    // The stream id is unknown, and servers never open streams.
    this.end(H2_CODE.protocolError, "HEADERS on an idle stream");
  }

  protected get lastStream(): number {
    return 0;
  }

  protected override greeted(): void {
    this.#listener.ready();
  }

  protected override setting(id: number, value: number): void {
    if (id === SETTING.maxConcurrentStreams) this.#streamsMax = value;
    else super.setting(id, value);
  }

  protected override onGoaway(lastStream: number): void {
    // Notify the listener first, so that refused calls are retried on another connection.
    this.#isDraining = true;
    this.#listener.leaving();
    for (const stream of [...this.streams.values()]) {
      if (stream.id > lastStream) stream.break({ code: H2_CODE.refusedStream, isUntouched: true });
    }
    this.#endIfDrained();
  }

  protected broken(stream: Http2Stream, code: number): void {
    // After a complete response, RST_STREAM with NO_ERROR is not a failure.
    if (stream.isReceived && code === H2_CODE.noError) stream.complete();
    else stream.break({ code, isUntouched: code === H2_CODE.refusedStream });
  }

  protected closed(): void {
    this.#listener.closed();
  }

  #endIfDrained(): void {
    if (!this.#isDraining || this.isEnding || this.streams.size > 0) return;
    this.writer.numbers(FRAME.goaway, 0, 0, 0, H2_CODE.noError);
    this.writer.flush();
    this.hangUp();
  }
}
