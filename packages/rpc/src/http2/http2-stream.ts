import { FLAG, FRAME, H2_CODE, type H2Code } from "./frame-types.js";
import type { FrameWriter } from "./frame-writer.js";
import type { HeaderFields } from "./header-encoder.js";
import type { HeaderList } from "./header-list.js";
import { MESSAGE_PREFIX_BYTES } from "./message-reader.js";

/**
 * How a stream ended that was not complete.
 * @internal
 */
export interface BrokenStream {
  /** What the other end gave as its reason; `undefined`: the connection is gone. */
  readonly code: number | undefined;
  /** Whether the other end has said that it did nothing with it. */
  readonly isUntouched: boolean;
  /** Why this end closed the connection, if it did. */
  readonly reason?: string;
}

/**
 * Whoever a stream belongs to: who serves the request on it, or who made it.
 * @internal
 */
export interface StreamListener {
  /** Headers behind those that opened the stream. `isLast`: nothing more comes. */
  answered?(headers: HeaderList, isLast: boolean): void;
  /** A part of a body, which does not change any more. `isLast`: nothing more comes. */
  received(part: Buffer, isLast: boolean): void;
  /** The deadline of the request has passed. */
  expired(): void;
  /** The stream is over before both ends had said everything. */
  broken(how: BrokenStream): void;
}

/**
 * What a stream asks of its connection.
 * @internal
 */
export interface StreamOwner {
  readonly writer: FrameWriter;
  sendHeaders(stream: Http2Stream, fields: HeaderFields, isLast: boolean): void;
  /** Lets the stream send what it has, as far as there is room. */
  wantsToSend(stream: Http2Stream): void;
  /** Whether the stream may send so many bytes now, in one frame. They count as sent then. */
  takesAtOnce(stream: Http2Stream, bytes: number): boolean;
  /** So much of what the stream has received was read. */
  hasRead(stream: Http2Stream, bytes: number): void;
  /** Everything is sent. */
  sentAll(stream: Http2Stream): void;
  /** The stream is over. */
  over(stream: Http2Stream): void;
  /** Runs `work`; an exception closes the connection instead of reaching the process. */
  guard?(work: () => void): void;
}

interface Piece {
  readonly bytes: Uint8Array;
  readonly taken: (() => void) | undefined;
}

/** The connection is gone. */
const gone: BrokenStream = { code: undefined, isUntouched: false };

/**
 * One end of a stream of HTTP/2, which carries one request and its answer.
 * @internal
 */
export class Http2Stream {
  readonly id: number;
  readonly openedMs: number;
  /** Whether all of the request must be there in time: calls that send one message. */
  readonly mustComplete: boolean;
  readonly owner: StreamOwner;
  listener: StreamListener | undefined;
  /** Called once when the stream is over, however it ended. */
  onOver: (() => void) | undefined;
  /** Body bytes that `content-length` still promises; -1 without that header. */
  expectedBytes = -1;
  /** When the caller stops waiting. */
  deadlineMs = Number.POSITIVE_INFINITY;
  /** What the other end still takes, and what it may still send. */
  sendWindow: number;
  receiveWindow: number;
  /** Whether the other end, and this one, say no more. */
  isReceived = false;
  isSent = false;
  isOver = false;
  /** Whether the peer has reset the stream. */
  isResetByPeer = false;
  /** When something of the answer left last, or began to wait. */
  movedMs: number;
  /** Answers that were handed over and have not left completely. */
  unsentBytes = 0;
  /** Received, and not read by whoever serves the request. */
  unreadBytes = 0;
  readonly #queue: Piece[] = [];
  /** Of the first piece. */
  #sentBytes = 0;
  /** Whether this end says no more, and which headers it says last, if any. */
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

  /** Of its connection. */
  get writer(): FrameWriter {
    return this.owner.writer;
  }

  sendHeaders(fields: HeaderFields): void {
    if (!this.isOver) this.owner.sendHeaders(this, fields, false);
  }

  /**
   * Sends one message that lies in these pieces; `taken` is called when the last has left. They must not change.
   * `isLast`: this end says no more behind it.
   */
  send(pieces: readonly Uint8Array[], taken?: () => void, isLast = false): void {
    if (this.isOver || this.#isEnding) return;
    this.#isEnding = isLast;
    let length = 0;
    for (const piece of pieces) length += piece.length;
    if (this.#queue.length === 0) {
      if (this.#sendAtOnce(pieces, length, taken)) return;
      this.movedMs = performance.now();
    }
    const prefix = Buffer.alloc(MESSAGE_PREFIX_BYTES);
    prefix.writeUInt32BE(length, 1);
    this.#enqueue([prefix, ...pieces], taken);
  }

  /** Sends part of a plain HTTP body, without the prefix of a gRPC message. Otherwise like `send`. */
  sendBody(part: Uint8Array, taken?: () => void, isLast = false): void {
    if (this.isOver || this.#isEnding) return;
    this.#isEnding = isLast;
    if (this.#queue.length === 0) this.movedMs = performance.now();
    this.#enqueue([part], taken);
  }

  guard(work: () => void): void {
    if (this.owner.guard === undefined) work();
    else this.owner.guard(work);
  }

  /** Says no more behind what was sent, but perhaps trailers. */
  end(trailers?: HeaderFields): void {
    if (this.isOver || this.#isEnding) return;
    this.#isEnding = true;
    this.#trailers = trailers;
    if (this.#queue.length > 0) return;
    if (trailers === undefined) this.owner.writer.begin(FRAME.data, FLAG.endStream, this.id, 0);
    this.#saidAll();
  }

  /** Ends the stream now, and drops what has not left. */
  reset(code: H2Code): void {
    if (this.isOver) return;
    this.owner.writer.reset(this.id, code);
    this.break({ code, isUntouched: false });
  }

  /** The stream is over too early, of which its listener is told. */
  break(how: BrokenStream = gone): void {
    const { listener } = this;
    if (this.isOver) return;
    this.complete();
    listener?.broken(how);
  }

  /** The other end has said everything; what this one had to say is of no use any more. */
  leave(): void {
    if (this.isOver) return;
    if (!this.isSent) this.owner.writer.reset(this.id, H2_CODE.cancel);
    this.complete();
  }

  /** Both ends have said what they had to say. */
  complete(): void {
    if (this.isOver) return;
    this.isOver = true;
    this.listener = undefined;
    this.#queue.length = 0;
    this.unsentBytes = 0;
    this.onOver?.();
    this.owner.over(this);
  }

  /** So much of what was received is done with, and may be followed by more. */
  read(bytes: number): void {
    this.owner.hasRead(this, bytes);
  }

  /** Pieces that wait for flow-control credit or for the socket. */
  get queuedPieces(): number {
    return this.#queue.length;
  }

  get hasData(): boolean {
    return this.#queue.length > 0;
  }

  /** Sends one frame with as much as there is, up to `bytesMax`; returns how much that was. */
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
    if (isLast) this.#saidAll();
    return bytes;
  }

  /** Nearly all messages are small and find room, so they need not stand in the queue. */
  #sendAtOnce(
    pieces: readonly Uint8Array[],
    bytes: number,
    taken: (() => void) | undefined,
  ): boolean {
    if (!this.owner.takesAtOnce(this, MESSAGE_PREFIX_BYTES + bytes)) return false;
    const { writer } = this.owner;
    writer.message(this.#isEnding ? FLAG.endStream : 0, this.id, pieces, bytes);
    if (taken !== undefined) writer.whenTaken(taken);
    if (this.#isEnding) this.#saidAll();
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

  #saidAll(): void {
    if (this.#trailers !== undefined) this.owner.sendHeaders(this, this.#trailers, true);
    this.isSent = true;
    this.owner.sentAll(this);
  }
}
