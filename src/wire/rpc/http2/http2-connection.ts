import type { Socket } from "node:net";
import type { Timer } from "../../../base/ports/clock.ts";
import { realTime } from "../../../base/timing/real-time.ts";
import { checkFrame } from "./check-frame.ts";
import { reportConnectionError } from "./connection-errors.ts";
import { ConnectionFault, protocolFault, windowFault } from "./connection-fault.ts";
import { type FieldBlock, FieldBlockAssembler } from "./field-block-assembler.ts";
import { FrameReader } from "./frame-reader.ts";
import {
  FLAG,
  FRAME,
  FRAME_PAYLOAD_BYTES,
  H2_CODE,
  type H2Code,
  PROBE_PING_ID,
  SETTING,
  WINDOW_BYTES_DEFAULT,
  WINDOW_BYTES_MAX,
} from "./frame-types.ts";
import { FrameWriter } from "./frame-writer.ts";
import { HeaderEncoder, type HeaderFields } from "./header-encoder.ts";
import type { HeaderList } from "./header-list.ts";
import { HpackDecoder } from "./hpack-decoder.ts";
import type { BrokenStream, Http2Stream, StreamOwner } from "./http2-stream.ts";
import { withoutPadding } from "./padding.ts";
import { ReceiveWindow } from "./receive-window.ts";
import { Sending } from "./sending.ts";
import type { HeaderField } from "./static-table.ts";
import { quietTimer } from "./timers.ts";
import { WINDOW_BYTES } from "./windows.ts";

/** The settings that differ between the client and server sides of a connection. @internal */
export interface ConnectionSides<Headers extends HeaderList> {
  /** Maximum size of a received header list. */
  readonly headerBytesMax: number;
  readonly listOf: (fields: readonly HeaderField[], isTooLarge: boolean) => Headers;
  /** Whether an outgoing field is likely to be sent again, and so is worth indexing. */
  readonly isRepeated: (name: string, value: string) => boolean;
  /** Reports an unexpected exception that is closing the connection. Must not throw. */
  readonly onError?: (error: unknown) => void;
}

/**
 * Maximum unsent backlog. Stream data is throttled well below this, so a larger backlog means that
 * the peer is not reading our control frames.
 */
const controlBacklogBytesMax = 2 * 1024 * 1024;
/** How long the peer has to close its side after we half-close. */
const hangUpMs = 1_000;
const empty = Buffer.alloc(0);

/** The parts of an HTTP/2 connection (RFC 9113) that clients and servers share. @internal */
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
  readonly #block: FieldBlockAssembler;
  readonly #decoder: HpackDecoder<Headers>;
  readonly #encoder: HeaderEncoder;
  readonly #onError: (error: unknown) => void;
  readonly #window: ReceiveWindow;
  /** The number of DATA frames sent as of the peer's last PING. */
  #framesAtPing = 0;
  #hasPeerSettings = false;
  #hasAcknowledged = false;
  #hangingUp: Timer | undefined;
  /** True once we have stopped reading. Sent data may still be in transit. */
  protected isEnding = false;
  /** When bytes were last received. */
  heardMs = realTime.nowMs();
  /** PING frames received since the monitor last reset this counter. */
  pings = 0;

  constructor(socket: Socket, sides: ConnectionSides<Headers>) {
    const { headerBytesMax, listOf, isRepeated, onError = reportConnectionError } = sides;
    this.socket = socket;
    this.#onError = onError;
    this.#block = new FieldBlockAssembler(headerBytesMax);
    this.#decoder = new HpackDecoder(headerBytesMax, listOf);
    this.#encoder = new HeaderEncoder(isRepeated);
    this.writer = new FrameWriter(socket, (work) => this.guard(work));
    this.sending = new Sending(this.writer);
    this.#window = new ReceiveWindow(this.writer);
    socket.setNoDelay(true);
    socket.on("data", (chunk: Buffer) => this.#received(chunk));
    socket.on("drain", () => this.guard(() => this.sending.pump()));
    socket.once("close", () => this.guard(() => this.#closed()));
  }

  /** Whether we have received the peer's SETTINGS and the peer has acknowledged ours. */
  get settingsAcked(): boolean {
    return this.#hasPeerSettings && this.#hasAcknowledged;
  }

  /** Bytes queued in the streams, the writer and the socket. */
  get unsentBytes(): number {
    let bytes = this.writer.waitingBytes;
    for (const stream of this.streams.values()) bytes += stream.unsentBytes;
    return bytes;
  }

  /** Sends GOAWAY with `reason`, closes the connection and fails all streams. */
  end(code: H2Code, reason: string): void {
    if (this.isEnding) return;
    this.sendGoaway(code, reason);
    this.hangUp();
    this.breakStreams({ code: undefined, isUntouched: false, reason });
  }

  /**
   * Runs `work` on behalf of this connection. An exception closes the connection instead of
   * crashing the process. Every callback that acts on the peer's bytes must go through here.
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

  /** Sends a PING. `onPingAck` gets `id` back. */
  ping(id = 0): void {
    this.writer.numbers(FRAME.ping, 0, 0, 0, id);
  }

  /**
   * Sends WINDOW_UPDATE early if at least `bytesMin` bytes of credit are owed, so that a peer
   * sending a large message sees progress. Returns whether it sent one.
   */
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

  /** Handles received bytes. Implementations must pass frame data to `readFrames` in order. */
  protected abstract arrived(chunk: Buffer): void;
  /** Handles HEADERS that open a new stream. */
  protected abstract opened(id: number, headers: Headers, isLast: boolean): void;
  /** Whether the stream with this id has left the idle state. */
  protected abstract isKnown(id: number): boolean;
  /** Handles RST_STREAM from the peer. */
  protected abstract broken(stream: Http2Stream, code: number): void;
  protected abstract closed(): void;
  /** The id of the last peer-initiated stream that we accepted, as reported in GOAWAY. */
  protected abstract get lastStream(): number;

  /** Handles DATA or HEADERS on a closed stream, possibly sent before our reset arrived. */
  protected lateFrame(_id: number, _type: number): void {
    // Clients ignore late frames.
  }

  /** Handles a stream error (RFC 9113, section 5.4.2). */
  protected streamError(stream: Http2Stream, code: H2Code): void {
    stream.reset(code);
  }

  protected onPing(_id: number): void {
    // Most pings need only their acknowledgment.
  }

  protected onPingAck(_id: number): void {
    // Any received bytes count as a sign of life, so keepalives need nothing more.
  }

  /** Handles GOAWAY. The peer will not process streams above `lastStream`. */
  protected onGoaway(_lastStream: number): void {
    // A client that sends GOAWAY closes the connection itself.
  }

  protected setting(id: number, value: number): void {
    if (id === SETTING.headerTableSize) this.#encoder.limit(value);
    else if (id === SETTING.initialWindowSize) {
      this.sending.resizeStreams(value, this.streams.values());
    } else if (id === SETTING.enablePush) {
      if (value > 1) throw protocolFault(`SETTINGS_ENABLE_PUSH is ${value}, not 0 or 1`);
    } else if (id === SETTING.maxFrameSize) {
      // Validate but ignore the value: larger frames would only delay other streams.
      if (value < FRAME_PAYLOAD_BYTES || value > 0xff_ffff)
        throw protocolFault("SETTINGS_MAX_FRAME_SIZE is out of range");
    }
  }

  /** Sends our SETTINGS and enlarges the connection's receive window. */
  protected tellSettings(settings: readonly (readonly [id: number, value: number])[]): void {
    const payload = Buffer.alloc(6 * settings.length);
    for (const [at, [id, value]] of settings.entries()) {
      payload.writeUInt16BE(id, 6 * at);
      payload.writeUInt32BE(value, 6 * at + 2);
    }
    this.writer.frame(FRAME.settings, 0, 0, payload);
    this.writer.numbers(FRAME.windowUpdate, 0, 0, WINDOW_BYTES - WINDOW_BYTES_DEFAULT);
  }

  /** Stops reading and sends GOAWAY with `code` and `reason`. */
  protected sendGoaway(code: H2Code, reason: string): void {
    this.isEnding = true;
    this.#reader.stop();
    const numbers = Buffer.alloc(8);
    numbers.writeUInt32BE(this.lastStream, 0);
    numbers.writeUInt32BE(code, 4);
    this.writer.frame(FRAME.goaway, 0, 0, Buffer.concat([numbers, Buffer.from(reason)]));
    this.writer.flush();
  }

  /** Half-closes and waits for the peer. Destroying the socket could drop our last frames. */
  protected hangUp(): void {
    this.isEnding = true;
    this.socket.resume().end(); // A paused socket would not see the peer's FIN.
    this.#hangingUp = quietTimer(hangUpMs, () => this.socket.destroy());
  }

  protected breakStreams(how?: BrokenStream): void {
    // Guard each stream separately, so that one throwing listener cannot leave the others hanging.
    for (const stream of [...this.streams.values()]) this.guard(() => stream.break(how));
  }

  /** Handles frames until `mustWait` returns true, and returns the rest. Call it within `guard`. */
  protected readFrames(bytes: Buffer, mustWait?: () => boolean): Buffer | undefined {
    if (this.isEnding) return undefined;
    const rest = this.#reader.push(bytes, mustWait);
    if (this.writer.waitingBytes <= controlBacklogBytesMax) return rest;
    throw new ConnectionFault(
      H2_CODE.enhanceYourCalm,
      "the peer is not reading responses to control frames",
    );
  }

  #received(chunk: Buffer): void {
    this.heardMs = realTime.nowMs();
    // Inlined `guard`, to avoid allocating a closure per read.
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
      throw protocolFault("expected a CONTINUATION frame");
    }
    if (!this.#hasPeerSettings && type !== FRAME.settings) {
      throw protocolFault("the first frame is not SETTINGS");
    }
    checkFrame(type, flags, id, payload);
    switch (type) {
      case FRAME.data:
        return this.#data(id, payload, flags);
      case FRAME.headers:
        return this.#headers(this.#block.begin(id, withoutPadding(payload, flags, true), flags));
      case FRAME.continuation:
        return this.#headers(this.#block.append(id, payload, flags));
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

  /** Decodes every field block, even on closed streams, to keep the HPACK state in sync. */
  #headers(block: FieldBlock | undefined): void {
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
    const isFirst = !this.#hasPeerSettings;
    this.#hasPeerSettings = true;
    this.pings += 1;
    this.writer.begin(FRAME.settings, FLAG.ack, 0, 0);
    if (isFirst) this.greeted();
    this.sending.pump();
  }

  /** Called when the peer's first SETTINGS frame arrives. */
  protected greeted(): void {
    // Servers have nothing to do here.
  }

  #ping(payload: Buffer, flags: number): void {
    if ((flags & FLAG.ack) !== 0) return this.onPingAck(payload.readUInt32BE(4));
    this.pings += 1;
    // Go's gRPC client pings after every response to size its flow-control windows. An immediate
    // ACK would cost a write per call.
    // Our own probes measure the round trip, so they must not wait.
    const isProbe = payload.readUInt32BE(0) === 0 && payload.readUInt32BE(4) === PROBE_PING_ID;
    const followsData = !isProbe && this.sending.frames !== this.#framesAtPing;
    this.#framesAtPing = this.sending.frames;
    if (followsData) this.writer.frameAlong(FRAME.ping, FLAG.ack, 0, payload);
    else this.writer.frame(FRAME.ping, FLAG.ack, 0, payload);
    this.onPing(payload.readUInt32BE(4));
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
    this.sending.pump();
  }

  #expectKnown(id: number): void {
    if (id === 0 || !this.isKnown(id)) {
      throw protocolFault(`unexpected frame on idle stream ${id}`);
    }
  }

  #closed(): void {
    this.isEnding = true;
    this.#hangingUp?.cancel();
    this.breakStreams();
    this.closed();
  }
}
