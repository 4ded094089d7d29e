import type { Socket } from "node:net";
import type { Timer } from "@d-engine/core";
import { checkFrame } from "./check-frame.js";
import { reportConnectionError } from "./connection-errors.js";
import { ConnectionFault, protocolFault, windowFault } from "./connection-fault.js";
import { FrameReader } from "./frame-reader.js";
import {
  FLAG,
  FRAME,
  FRAME_PAYLOAD_BYTES,
  H2_CODE,
  type H2Code,
  SETTING,
  WINDOW_BYTES_DEFAULT,
  WINDOW_BYTES_MAX,
} from "./frame-types.js";
import { FrameWriter } from "./frame-writer.js";
import { HeaderEncoder, type HeaderFields } from "./header-encoder.js";
import type { HeaderList } from "./header-list.js";
import { HpackDecoder } from "./hpack-decoder.js";
import type { BrokenStream, Http2Stream, StreamOwner } from "./http2-stream.js";
import { OpenBlock, type WholeBlock } from "./open-block.js";
import { withoutPadding } from "./padding.js";
import { ReceiveWindow } from "./receive-window.js";
import { Sending } from "./sending.js";
import type { HeaderField } from "./static-table.js";
import { quietTimer } from "./timers.js";
import { WINDOW_BYTES } from "./windows.js";

/**
 * What the two ends of a connection do differently.
 * @internal
 */
export interface ConnectionSides<Headers extends HeaderList> {
  /** Bytes of the headers of one call. */
  readonly headerBytesMax: number;
  readonly listOf: (fields: readonly HeaderField[], isTooLarge: boolean) => Headers;
  /** Whether a field that is sent will probably be sent again. */
  readonly isRepeated: (name: string, value: string) => boolean;
  /** Reports an unexpected exception, for which the connection is closed. Must not throw. */
  readonly onError?: (error: unknown) => void;
}

/** Answers wait in their streams before this much waits for the socket: beyond are signs that nobody reads. */
const unreadSignsMax = 2 * 1024 * 1024;
/** From the last that is sent until the other end must have closed the connection. */
const hangUpMs = 1_000;
const empty = Buffer.alloc(0);

/**
 * One end of a connection of HTTP/2 (RFC 9113): what is the same for whoever calls and whoever is called.
 * @internal
 */
export abstract class Http2Connection<Headers extends HeaderList = HeaderList>
  implements StreamOwner
{
  readonly socket: Socket;
  readonly writer: FrameWriter;
  readonly streams = new Map<number, Http2Stream>();
  protected readonly sending: Sending;
  readonly #reader = new FrameReader((type, flags, id, payload) =>
    this.#frame(type, flags, id, payload),
  );
  readonly #block: OpenBlock;
  readonly #decoder: HpackDecoder<Headers>;
  readonly #encoder: HeaderEncoder;
  readonly #onError: (error: unknown) => void;
  readonly #window: ReceiveWindow;
  /** Frames of data that had left when the other end pinged last. */
  #framesAtPing = 0;
  #hasTheirSettings = false;
  #hasAcknowledged = false;
  #hangingUp: Timer | undefined;
  /** Nothing is read any more; what was sent may still be on its way. */
  protected isEnding = false;
  /** When anything has come last. */
  heardMs = performance.now();
  /** Questions that had to be answered at once, since somebody counted them last. */
  pings = 0;

  constructor(socket: Socket, sides: ConnectionSides<Headers>) {
    const { headerBytesMax, listOf, isRepeated, onError = reportConnectionError } = sides;
    this.socket = socket;
    this.#onError = onError;
    this.#block = new OpenBlock(headerBytesMax);
    this.#decoder = new HpackDecoder(headerBytesMax, listOf);
    this.#encoder = new HeaderEncoder(isRepeated);
    this.writer = new FrameWriter(socket, (work) => this.guard(work));
    this.sending = new Sending(this.writer);
    this.#window = new ReceiveWindow(this.writer);
    socket.setNoDelay(true);
    socket.on("data", (chunk: Buffer) => this.#received(chunk));
    socket.on("drain", () => this.guard(() => this.sending.goOn()));
    socket.once("close", () => this.guard(() => this.#closed()));
  }

  /** Whether both ends have told, and taken, their settings. */
  get settingsAcked(): boolean {
    return this.#hasTheirSettings && this.#hasAcknowledged;
  }

  /** Bytes that the other end has not taken. */
  get unsentBytes(): number {
    let bytes = this.writer.waitingBytes;
    for (const stream of this.streams.values()) bytes += stream.unsentBytes;
    return bytes;
  }

  /** Ends the connection now, and tells the other end why. */
  end(code: H2Code, reason: string): void {
    if (this.isEnding) return;
    this.sendGoaway(code, reason);
    this.hangUp();
    this.breakStreams({ code: undefined, isUntouched: false, reason });
  }

  /**
   * Runs `work` on behalf of this connection. An exception closes the connection and never reaches the process.
   * Every callback that acts on the peer's bytes must go through here.
   */
  guard(work: () => void): void {
    try {
      work();
    } catch (error) {
      this.#fail(error);
    }
  }

  destroy(): void {
    this.isEnding = true;
    this.#reader.stop();
    this.socket.destroy();
  }

  ping(): void {
    this.writer.numbers(FRAME.ping, 0, 0, 0, 0);
  }

  /** Says that a message is arriving, where the other end would otherwise hear nothing for long, if one is. */
  flushWindowUpdate(bytesMin: number): boolean {
    return this.#window.flush(bytesMin);
  }

  sendHeaders(stream: Http2Stream, fields: HeaderFields, isLast: boolean): void {
    this.writer.headers(stream.id, this.#encoder.encode(fields), isLast);
  }

  wantsToSend(stream: Http2Stream): void {
    this.sending.add(stream);
  }

  takesAtOnce(stream: Http2Stream, bytes: number): boolean {
    return this.sending.takesAtOnce(stream, bytes);
  }

  hasRead(stream: Http2Stream, bytes: number): void {
    this.#window.read(stream, bytes);
  }

  abstract sentAll(stream: Http2Stream): void;

  over(stream: Http2Stream): void {
    this.streams.delete(stream.id);
    this.sending.remove(stream);
  }

  /** Bytes have arrived. Those that belong to frames go to `readFrames`, in their order. */
  protected abstract arrived(chunk: Buffer): void;
  /** Headers that do not belong to an open stream. */
  protected abstract opened(id: number, headers: Headers, isLast: boolean): void;
  /** Whether a stream of this number was ever opened. */
  protected abstract isKnown(id: number): boolean;
  /** The other end has broken off a stream. */
  protected abstract broken(stream: Http2Stream, code: number): void;
  protected abstract closed(): void;
  /** The newest stream of the other end that was taken up. */
  protected abstract get lastStream(): number;

  /** DATA or HEADERS arrived for a stream that is closed. They may have crossed our reset. */
  protected lateFrame(_id: number, _type: number): void {
    // A client ignores them.
  }

  /** The peer broke the protocol on one stream. */
  protected streamError(stream: Http2Stream, code: H2Code): void {
    stream.reset(code);
  }

  /** The other end takes up no stream beyond `lastStream`. */
  protected onGoaway(lastStream: number): void {
    this.saidGoodbye(lastStream);
  }

  /** @deprecated Override `onGoaway`. */
  protected saidGoodbye(_lastStream: number): void {
    // A client that sends GOAWAY closes the connection itself.
  }

  /** @deprecated Use `sendGoaway`. */
  protected sayGoodbye(code: H2Code, reason: string): void {
    this.sendGoaway(code, reason);
  }

  /** @deprecated Use `settingsAcked`. */
  get hasAgreed(): boolean {
    return this.settingsAcked;
  }

  /** @deprecated Use `flushWindowUpdate`. */
  tellReceipt(bytesMin: number): boolean {
    return this.flushWindowUpdate(bytesMin);
  }

  protected setting(id: number, value: number): void {
    if (id === SETTING.headerTableSize) this.#encoder.limit(value);
    else if (id === SETTING.initialWindowSize) {
      this.sending.resizeStreams(value, this.streams.values());
    } else if (id === SETTING.enablePush) {
      if (value > 1) throw protocolFault(`SETTINGS_ENABLE_PUSH is ${value}, not 0 or 1`);
    } else if (id === SETTING.maxFrameSize) {
      // Larger frames than all have to take would only keep other streams waiting.
      if (value < FRAME_PAYLOAD_BYTES || value > 0xff_ffff) throw protocolFault("that frame size");
    }
  }

  /** Tells the other end what holds for it. */
  protected tellSettings(settings: readonly (readonly [id: number, value: number])[]): void {
    const payload = Buffer.alloc(6 * settings.length);
    for (const [at, [id, value]] of settings.entries()) {
      payload.writeUInt16BE(id, 6 * at);
      payload.writeUInt32BE(value, 6 * at + 2);
    }
    this.writer.frame(FRAME.settings, 0, 0, payload);
    this.writer.numbers(FRAME.windowUpdate, 0, 0, WINDOW_BYTES - WINDOW_BYTES_DEFAULT);
  }

  /** Reads no more, and tells the other end that, and why. */
  protected sendGoaway(code: H2Code, reason: string): void {
    this.isEnding = true;
    this.#reader.stop();
    const numbers = Buffer.alloc(8);
    numbers.writeUInt32BE(this.lastStream, 0);
    numbers.writeUInt32BE(code, 4);
    this.writer.frame(FRAME.goaway, 0, 0, Buffer.concat([numbers, Buffer.from(reason)]));
    this.writer.flush();
  }

  /** The other end reads what was sent last, and closes its side. Were that broken off, it could lose the end. */
  protected hangUp(): void {
    this.isEnding = true;
    this.socket.resume().end(); // A paused socket would not see the peer's end.
    this.#hangingUp = quietTimer(hangUpMs, () => this.socket.destroy());
  }

  protected breakStreams(how?: BrokenStream): void {
    // Each by itself, so that a listener that throws does not leave the others waiting.
    for (const stream of [...this.streams.values()]) this.guard(() => stream.break(how));
  }

  /** Handles frames until `mustWait` returns true, and returns the rest. Call it within `guard`. */
  protected readFrames(bytes: Buffer, mustWait?: () => boolean): Buffer | undefined {
    if (this.isEnding) return undefined;
    const rest = this.#reader.push(bytes, mustWait);
    if (this.writer.waitingBytes <= unreadSignsMax) return rest;
    throw new ConnectionFault(H2_CODE.enhanceYourCalm, "responses to control frames are not read");
  }

  #received(chunk: Buffer): void {
    this.heardMs = performance.now();
    // Like `guard`, without a closure for each read.
    try {
      if (!this.isEnding) this.arrived(chunk);
    } catch (error) {
      this.#fail(error);
    }
  }

  #fail(error: unknown): void {
    if (error instanceof ConnectionFault) return this.end(error.code, error.message);
    this.#onError(error);
    this.end(H2_CODE.internalError, "internal error");
  }

  #frame(type: number, flags: number, id: number, payload: Buffer): void {
    if (this.#block.isOpen && type !== FRAME.continuation) {
      throw protocolFault("headers are interrupted by another frame");
    }
    if (!this.#hasTheirSettings && type !== FRAME.settings) {
      throw protocolFault("the first frame is not SETTINGS");
    }
    checkFrame(type, flags, id, payload);
    switch (type) {
      case FRAME.data:
        return this.#data(id, payload, flags);
      case FRAME.headers:
        return this.#headers(this.#block.begin(id, withoutPadding(payload, flags, true), flags));
      case FRAME.continuation:
        return this.#headers(this.#block.goOn(id, payload, flags));
      case FRAME.rstStream:
        return this.#reset(id, payload);
      case FRAME.settings:
        return this.#settings(payload, flags);
      case FRAME.ping:
        return this.#ping(payload, flags);
      case FRAME.windowUpdate:
        return this.#windowUpdate(id, payload);
      case FRAME.goaway:
        return this.onGoaway(payload.readUInt32BE(0) & 0x7fff_ffff);
      default:
        // Priorities and unknown frame types are ignored.
        return undefined;
    }
  }

  #reset(id: number, payload: Buffer): void {
    this.#expectKnown(id);
    const stream = this.streams.get(id);
    if (stream === undefined) return;
    stream.isResetByPeer = true;
    this.broken(stream, payload.readUInt32BE(0));
  }

  #data(id: number, payload: Buffer, flags: number): void {
    this.#expectKnown(id);
    this.#window.arrived(payload.length);
    const stream = this.streams.get(id);
    const part = withoutPadding(payload, flags, false);
    if (stream === undefined) return this.lateFrame(id, FRAME.data);
    if (stream.isReceived) return this.streamError(stream, H2_CODE.streamClosed);
    stream.receiveWindow -= payload.length;
    if (stream.receiveWindow < 0) throw windowFault();
    stream.isReceived = (flags & FLAG.endStream) !== 0;
    if (stream.expectedBytes >= 0) {
      stream.expectedBytes -= part.length;
      const isWrong = stream.isReceived ? stream.expectedBytes !== 0 : stream.expectedBytes < 0;
      if (isWrong) return this.streamError(stream, H2_CODE.protocolError);
    }
    stream.unreadBytes += payload.length;
    if (part.length < payload.length) stream.read(payload.length - part.length);
    stream.listener?.received(part, stream.isReceived);
  }

  /** Headers are always decoded, as later ones build on them. */
  #headers(block: WholeBlock | undefined): void {
    if (block === undefined) return;
    const { stream: id, isLast } = block;
    const headers = this.#decoder.decode(block.bytes);
    const stream = this.streams.get(id);
    if (stream === undefined) {
      if (this.isKnown(id)) this.lateFrame(id, FRAME.headers);
      else this.opened(id, headers, isLast);
      return;
    }
    if (stream.isReceived) return this.streamError(stream, H2_CODE.streamClosed);
    stream.isReceived = isLast;
    if (stream.listener?.answered !== undefined) return stream.listener.answered(headers, isLast);
    const areTrailers = isLast && stream.expectedBytes <= 0 && headers.areValidTrailers;
    if (areTrailers) stream.listener?.received(empty, true);
    else this.streamError(stream, H2_CODE.protocolError);
  }

  #settings(payload: Buffer, flags: number): void {
    if ((flags & FLAG.ack) !== 0) {
      this.#hasAcknowledged = true;
      return;
    }
    for (let at = 0; at < payload.length; at += 6) {
      this.setting(payload.readUInt16BE(at), payload.readUInt32BE(at + 2));
    }
    const isFirst = !this.#hasTheirSettings;
    this.#hasTheirSettings = true;
    this.pings += 1;
    this.writer.begin(FRAME.settings, FLAG.ack, 0, 0);
    if (isFirst) this.greeted();
    this.sending.goOn();
  }

  /** The other end speaks HTTP/2, and has said what holds for this one. */
  protected greeted(): void {
    // Whoever is called waits for calls.
  }

  #ping(payload: Buffer, flags: number): void {
    if ((flags & FLAG.ack) !== 0) return;
    this.pings += 1;
    // Go's client pings after every answer to size its windows. Answering at once would cost a write for each call.
    const followsData = this.sending.frames !== this.#framesAtPing;
    this.#framesAtPing = this.sending.frames;
    if (followsData) this.writer.frameAlong(FRAME.ping, FLAG.ack, 0, payload);
    else this.writer.frame(FRAME.ping, FLAG.ack, 0, payload);
  }

  #windowUpdate(id: number, payload: Buffer): void {
    const more = payload.readUInt32BE(0) & WINDOW_BYTES_MAX;
    if (id === 0) {
      this.sending.widen(more);
    } else {
      this.#expectKnown(id);
      const stream = this.streams.get(id);
      if (stream !== undefined && !this.sending.widenStream(stream, more)) {
        this.streamError(stream, H2_CODE.flowControlError);
      }
    }
    this.sending.goOn();
  }

  #expectKnown(id: number): void {
    if (id === 0 || !this.isKnown(id)) {
      throw protocolFault(`a frame on stream ${id}, which is not open`);
    }
  }

  #closed(): void {
    this.isEnding = true;
    this.#hangingUp?.cancel();
    this.breakStreams();
    this.closed();
  }
}
