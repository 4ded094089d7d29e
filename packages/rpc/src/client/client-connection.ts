import type { Socket } from "node:net";
import { FRAME, H2_CODE, SETTING } from "../http2/frame-types.js";
import type { HeaderFields } from "../http2/header-encoder.js";
import { HeaderList } from "../http2/header-list.js";
import { Http2Connection } from "../http2/http2-connection.js";
import { Http2Stream, type StreamListener } from "../http2/http2-stream.js";
import { WINDOW_BYTES } from "../http2/windows.js";

/** Told of what becomes of a connection. */
export interface ClientConnectionListener {
  /** The other end speaks HTTP/2: calls may begin. */
  ready(): void;
  /** It takes no more calls; those that it has may still end. Not called when it ends without a word. */
  leaving(): void;
  /** A call has ended, so that there is room for another. */
  hasRoom(): void;
  closed(): void;
}

/** Bytes of the headers of one answer, as the gRPC library takes them. */
const answerHeaderBytesMax = 64 * 1024;
/** Differ from call to call. */
const changing: ReadonlySet<string> = new Set(["grpc-timeout"]);
const preface = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", "latin1");

/** The end of a connection that calls. */
export class ClientConnection extends Http2Connection {
  readonly #listener: ClientConnectionListener;
  #nextStream = 1;
  #streamsMax = Number.POSITIVE_INFINITY;
  #isLeaving = false;

  /** Begins at once; `socket` is connected. */
  constructor(socket: Socket, listener: ClientConnectionListener) {
    super(socket, {
      headerBytesMax: answerHeaderBytesMax,
      listOf: (fields, isTooLarge) => new HeaderList(fields, isTooLarge),
      isRepeated: (name) => !changing.has(name),
    });
    this.#listener = listener;
    this.writer.bytes(preface);
    this.tellSettings([
      [SETTING.enablePush, 0],
      [SETTING.initialWindowSize, WINDOW_BYTES],
    ]);
    this.writer.flush();
  }

  /** Whether a call would be sent at once. */
  get hasPlace(): boolean {
    return this.isUsable && this.streams.size < this.#streamsMax;
  }

  /** Whether calls may begin, now or when others have ended. */
  get isUsable(): boolean {
    return !this.#isLeaving && !this.isEnding;
  }

  /** Opens a stream with these headers. */
  open(fields: HeaderFields, listener: StreamListener): Http2Stream {
    const windows = { send: this.sending.streamWindow, receive: WINDOW_BYTES };
    const begun = { nowMs: performance.now(), mustComplete: false };
    const stream = new Http2Stream(this, this.#nextStream, windows, begun);
    this.#nextStream += 2;
    stream.listener = listener;
    if (this.streams.size === 0) this.socket.ref();
    this.streams.set(stream.id, stream);
    stream.sendHeaders(fields);
    // Numbers end; long before that, another connection takes over.
    if (this.#nextStream > 2 ** 30) this.leave();
    return stream;
  }

  /** Takes no more calls, and closes when those that are open have ended. */
  leave(): void {
    if (!this.#isLeaving) {
      this.#isLeaving = true;
      this.#listener.leaving();
    }
    this.#endIfLeft();
  }

  /** Breaks all calls, and closes without waiting for the other end. */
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
    // An open connection without calls keeps no process alive.
    if (this.streams.size === 0) this.socket.unref();
    this.#endIfLeft();
    if (this.isUsable) this.#listener.hasRoom();
  }

  protected arrived(chunk: Buffer): void {
    this.readFrames(chunk);
  }

  protected isKnown(id: number): boolean {
    return id < this.#nextStream;
  }

  protected opened(): void {
    // `isKnown` says that there is no such stream, which no server opens.
    this.end(H2_CODE.protocolError, "headers on a stream that was never opened");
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
    // First, so that calls that are told of it look for another connection.
    this.#isLeaving = true;
    this.#listener.leaving();
    for (const stream of [...this.streams.values()]) {
      if (stream.id > lastStream) stream.break({ code: H2_CODE.refusedStream, isUntouched: true });
    }
    this.#endIfLeft();
  }

  protected broken(stream: Http2Stream, code: number): void {
    // A server that has answered breaks off what is left of the request; that is no failure.
    if (stream.isReceived && code === H2_CODE.noError) stream.complete();
    else stream.break({ code, isUntouched: code === H2_CODE.refusedStream });
  }

  protected closed(): void {
    this.#listener.closed();
  }

  #endIfLeft(): void {
    if (!this.#isLeaving || this.isEnding || this.streams.size > 0) return;
    this.writer.numbers(FRAME.goaway, 0, 0, 0, H2_CODE.noError);
    this.writer.flush();
    this.hangUp();
  }
}
