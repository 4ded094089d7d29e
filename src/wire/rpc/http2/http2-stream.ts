import { realTime } from "../../../base/timing/real-time.ts";
import { FLAG, FRAME, H2_CODE, type H2Code } from "./frame-types.ts";
import type { FrameWriter } from "./frame-writer.ts";
import type { HeaderFields } from "./header-encoder.ts";
import type { HeaderList } from "./header-list.ts";
import { MESSAGE_PREFIX_BYTES } from "./message-reader.ts";

/** Describes how a stream ended prematurely. @internal */
export interface BrokenStream {
  /** The RST_STREAM error code, or `undefined` if the connection was lost. */
  readonly code: number | undefined;
  /** Whether the peer guarantees that it did not process the stream. */
  readonly isUntouched: boolean;
  /** Why we closed the connection, if we did. */
  readonly reason?: string;
}

/**
 * Receives the events of a stream: the request handler on a server, or the call on a client.
 * @internal
 */
export interface StreamListener {
  /** Called with response headers or trailers. `isLast` is the END_STREAM flag. */
  answered?(headers: HeaderList, isLast: boolean): void;
  /** Called with body bytes, which are never modified. `isLast` is the END_STREAM flag. */
  received(part: Buffer, isLast: boolean): void;
  /** Called when the request's deadline has passed. */
  expired(): void;
  /** Called when the stream ends before both sides have finished. */
  broken(how: BrokenStream): void;
}

/** The connection operations that a stream needs. @internal */
export interface StreamOwner {
  readonly writer: FrameWriter;
  sendHeaders(stream: Http2Stream, fields: HeaderFields, isLast: boolean): void;
  /** Schedules the stream's queued data, subject to flow control. */
  wantsToSend(stream: Http2Stream): void;
  /** Reserves send-window credit for one frame. Returns false if it cannot be sent now. */
  takesAtOnce(stream: Http2Stream, bytes: number): boolean;
  /** Reports that `bytes` of the stream's received data have been consumed. */
  hasRead(stream: Http2Stream, bytes: number): void;
  /** Called once the stream has sent END_STREAM. */
  sentAll(stream: Http2Stream): void;
  /** Called once the stream is closed. */
  over(stream: Http2Stream): void;
  /** Runs `work`; an exception closes the connection instead of crashing the process. */
  guard?(work: () => void): void;
}

interface Piece {
  readonly bytes: Uint8Array;
  readonly taken: (() => void) | undefined;
}

/** The reason used when the connection is lost. */
const gone: BrokenStream = { code: undefined, isUntouched: false };

/** One HTTP/2 stream, which carries one request and its response. @internal */
export class Http2Stream {
  readonly id: number;
  readonly openedMs: number;
  /** Whether the whole request must arrive within a time limit, as for unary calls. */
  mustComplete: boolean;
  readonly owner: StreamOwner;
  listener: StreamListener | undefined;
  /** Called once when the stream closes, for any reason. */
  onOver: (() => void) | undefined;
  /** Body bytes still expected according to `content-length`, or -1 without that header. */
  expectedBytes = -1;
  /** The request's deadline. */
  deadlineMs = Number.POSITIVE_INFINITY;
  /** The stream's flow-control windows, in bytes. */
  sendWindow: number;
  receiveWindow: number;
  /** Whether END_STREAM has been received and sent, respectively. */
  isReceived = false;
  isSent = false;
  isOver = false;
  /** The size of the request's headers. Only servers set it. */
  headerBytes = 0;
  /** Whether the peer has reset the stream. */
  isResetByPeer = false;
  /** When outgoing data last made progress or was first queued. */
  movedMs: number;
  /** Bytes queued but not yet sent. */
  unsentBytes = 0;
  /** Bytes received but not yet consumed by the listener. */
  unreadBytes = 0;
  readonly #queue: Piece[] = [];
  /** Bytes already sent from the first queued piece. */
  #sentBytes = 0;
  /** Whether we have finished queuing data, and the trailers to send after it. */
  #isEnding = false;
  #trailers: HeaderFields | undefined;

  constructor(
    owner: StreamOwner,
    id: number,
    windows: { readonly send: number; readonly receive: number },
    begun: { readonly nowMs: number; readonly mustComplete: boolean },
  ) {
    this.owner = owner;
    this.id = id;
    this.sendWindow = windows.send;
    this.receiveWindow = windows.receive;
    this.openedMs = begun.nowMs;
    this.movedMs = begun.nowMs;
    this.mustComplete = begun.mustComplete;
  }

  /** The connection's frame writer. */
  get writer(): FrameWriter {
    return this.owner.writer;
  }

  sendHeaders(fields: HeaderFields): void {
    if (!this.isOver) this.owner.sendHeaders(this, fields, false);
  }

  /**
   * Sends one gRPC message made of `pieces`, which must not be modified afterwards. Calls `taken`
   * once it is written. `isLast` ends our side of the stream.
   */
  send(pieces: readonly Uint8Array[], taken?: () => void, isLast = false): void {
    if (this.isOver || this.#isEnding) return;
    this.#isEnding = isLast;
    let length = 0;
    for (const piece of pieces) length += piece.length;
    if (this.#queue.length === 0) {
      if (this.#trySendNow(pieces, length, taken)) return;
      this.movedMs = realTime.nowMs();
    }
    const prefix = Buffer.alloc(MESSAGE_PREFIX_BYTES);
    prefix.writeUInt32BE(length, 1);
    this.#enqueue([prefix, ...pieces], taken);
  }

  /** Like `send`, but for part of a non-gRPC HTTP body, without the gRPC message prefix. */
  sendBody(part: Uint8Array, taken?: () => void, isLast = false): void {
    if (this.isOver || this.#isEnding) return;
    this.#isEnding = isLast;
    if (this.#queue.length === 0) this.movedMs = realTime.nowMs();
    this.#enqueue([part], taken);
  }

  guard(work: () => void): void {
    if (this.owner.guard === undefined) work();
    else this.owner.guard(work);
  }

  /** Ends our side of the stream after the queued data, optionally with trailers. */
  end(trailers?: HeaderFields): void {
    if (this.isOver || this.#isEnding) return;
    this.#isEnding = true;
    this.#trailers = trailers;
    if (this.#queue.length > 0) return;
    if (trailers === undefined) this.owner.writer.begin(FRAME.data, FLAG.endStream, this.id, 0);
    this.#finishSending();
  }

  /** Sends RST_STREAM and drops any unsent data. */
  reset(code: H2Code): void {
    if (this.isOver) return;
    this.owner.writer.reset(this.id, code);
    this.break({ code, isUntouched: false });
  }

  /** Closes the stream prematurely and notifies its listener. */
  break(how: BrokenStream = gone): void {
    const { listener } = this;
    if (this.isOver) return;
    this.complete();
    listener?.broken(how);
  }

  /** Closes a stream that the peer has finished, canceling our side if it is still open. */
  leave(): void {
    if (this.isOver) return;
    if (!this.isSent) this.owner.writer.reset(this.id, H2_CODE.cancel);
    this.complete();
  }

  /** Marks the stream as closed and releases its resources. */
  complete(): void {
    if (this.isOver) return;
    this.isOver = true;
    this.listener = undefined;
    this.#queue.length = 0;
    this.unsentBytes = 0;
    this.onOver?.();
    this.owner.over(this);
  }

  /** Marks `bytes` of received data as consumed, which returns flow-control credit to the peer. */
  read(bytes: number): void {
    this.owner.hasRead(this, bytes);
  }

  /** The number of chunks waiting for flow-control credit or for the socket to drain. */
  get queuedPieces(): number {
    return this.#queue.length;
  }

  get hasData(): boolean {
    return this.#queue.length > 0;
  }

  /** Sends one DATA frame of up to `bytesMax` bytes and returns its size. */
  sendFrame(bytesMax: number, nowMs: number): number {
    const { writer } = this.owner;
    const queue = this.#queue;
    let waiting = -this.#sentBytes;
    let at = 0;
    for (; at < queue.length; at++) {
      const { length } = queue[at]!.bytes;
      if (waiting >= bytesMax && length > 0) break;
      waiting += length;
    }
    const bytes = Math.min(waiting, bytesMax);
    const isLast = this.#isEnding && at === queue.length && waiting === bytes;
    const isEnd = isLast && this.#trailers === undefined;
    writer.begin(FRAME.data, isEnd ? FLAG.endStream : 0, this.id, bytes);
    let left = bytes;
    let done = 0;
    while (left > 0 || (queue[done]?.bytes.length ?? 1) === 0) {
      const { bytes: piece, taken } = queue[done]!;
      const part = piece.subarray(this.#sentBytes, this.#sentBytes + left);
      writer.bytes(part);
      left -= part.length;
      this.#sentBytes += part.length;
      if (this.#sentBytes < piece.length) break;
      done += 1;
      this.#sentBytes = 0;
      this.unsentBytes -= piece.length;
      if (taken !== undefined) writer.whenTaken(taken);
    }
    queue.splice(0, done);
    this.movedMs = nowMs;
    if (isLast) this.#finishSending();
    return bytes;
  }

  /** Fast path: most messages fit in one frame and in the window, so they skip the queue. */
  #trySendNow(
    pieces: readonly Uint8Array[],
    bytes: number,
    taken: (() => void) | undefined,
  ): boolean {
    if (!this.owner.takesAtOnce(this, MESSAGE_PREFIX_BYTES + bytes)) return false;
    const { writer } = this.owner;
    writer.message(this.#isEnding ? FLAG.endStream : 0, this.id, pieces, bytes);
    if (taken !== undefined) writer.whenTaken(taken);
    if (this.#isEnding) this.#finishSending();
    return true;
  }

  #enqueue(pieces: readonly Uint8Array[], taken: (() => void) | undefined): void {
    const last = pieces.length - 1;
    for (const [at, bytes] of pieces.entries()) {
      this.unsentBytes += bytes.length;
      this.#queue.push({ bytes, taken: at === last ? taken : undefined });
    }
    this.owner.wantsToSend(this);
  }

  #finishSending(): void {
    if (this.#trailers !== undefined) this.owner.sendHeaders(this, this.#trailers, true);
    this.isSent = true;
    this.owner.sentAll(this);
  }
}
