import type { Socket } from "node:net";
import type { Timer } from "../../../base/ports/clock.ts";
import { realTime } from "../../../base/timing/real-time.ts";
import {
  FLAG,
  FRAME,
  FRAME_HEADER_BYTES,
  FRAME_PAYLOAD_BYTES,
  type H2Code,
} from "./frame-types.ts";
import { MESSAGE_PREFIX_BYTES } from "./message-reader.ts";
import { quietTimer } from "./timers.ts";

/** Pieces up to this size are copied, which is cheaper than writing another chunk. */
const pieceCopiedBytesMax = 2_048;
/** Initial and maximum slab size. Each new slab is twice as large as the last. */
const slabBytesMin = pieceCopiedBytesMax;
const slabBytesMax = 32 * 1024;
/** Above this socket backlog, data stays queued in its streams, where it is accounted for. */
const socketBytesMax = 256 * 1024;
/** How long a deferred frame waits to piggyback on another write. */
const deferMs = 10;

/** Batches the frames of one event-loop iteration into a single write. */
export class FrameWriter {
  readonly #socket: Socket;
  readonly #guard: (work: () => void) => void;
  #chunks: Uint8Array[] = [];
  /** An append-only buffer for small frames. `#reserve` replaces it when it is full. */
  #slab = Buffer.alloc(0);
  /** The range of the slab that has been filled but not yet added to the chunks. */
  #from = 0;
  #to = 0;
  #bytes = 0;
  #taken: (() => void)[] = [];
  #isScheduled = false;
  #flushesSoon = false;
  #deferTimer: Timer | undefined;
  readonly #flush = (): void => this.flush();

  /** `guard` wraps the callbacks of `whenTaken`. */
  constructor(socket: Socket, guard = (work: () => void): void => work()) {
    this.#socket = socket;
    this.#guard = guard;
  }

  /** Whether streams should wait for the socket to drain. */
  get isFull(): boolean {
    return this.waitingBytes >= socketBytesMax;
  }

  /** Bytes buffered here and in the socket. */
  get waitingBytes(): number {
    return this.#bytes + this.#socket.writableLength;
  }

  /** Writes a frame header. The caller must write the payload next. */
  begin(type: number, flags: number, stream: number, payloadBytes: number): void {
    const at = this.#reserve(FRAME_HEADER_BYTES);
    const slab = this.#slab;
    slab[at] = payloadBytes >>> 16;
    slab[at + 1] = payloadBytes >>> 8;
    slab[at + 2] = payloadBytes;
    slab[at + 3] = type;
    slab[at + 4] = flags;
    slab.writeUInt32BE(stream, at + 5);
  }

  /** Writes one whole gRPC message as a DATA frame. Do not modify the pieces afterwards. */
  message(flags: number, stream: number, pieces: readonly Uint8Array[], bytes: number): void {
    this.begin(FRAME.data, flags, stream, MESSAGE_PREFIX_BYTES + bytes);
    const at = this.#reserve(MESSAGE_PREFIX_BYTES);
    this.#slab[at] = 0;
    this.#slab.writeUInt32BE(bytes, at + 1);
    for (const piece of pieces) this.bytes(piece);
  }

  /** Flushes on the next tick instead of at the end of the event-loop iteration. */
  flushSoon(): void {
    if (this.#flushesSoon) return;
    this.#flushesSoon = true;
    this.#isScheduled = true;
    realTime.nextTick(this.#flush);
  }

  /** Calls `write`, then flushes all pending frames immediately. */
  flushAfter(write: () => void): void {
    this.#isScheduled = true;
    write();
    this.flush();
  }

  /** Appends payload bytes, which must not be modified afterwards. */
  bytes(part: Uint8Array): void {
    if (part.length <= pieceCopiedBytesMax) {
      const at = this.#reserve(part.length);
      this.#slab.set(part, at);
      return;
    }
    this.#closePart();
    this.#chunks.push(part);
    this.#bytes += part.length;
  }

  /** Writes a frame whose payload is one or two 32-bit integers. */
  numbers(type: number, flags: number, stream: number, ...values: readonly number[]): void {
    this.begin(type, flags, stream, 4 * values.length);
    for (const value of values) {
      const at = this.#reserve(4);
      this.#slab.writeUInt32BE(value, at);
    }
  }

  /** Writes a complete frame. */
  frame(type: number, flags: number, stream: number, payload: Uint8Array): void {
    this.begin(type, flags, stream, payload.length);
    this.bytes(payload);
  }

  /** Writes a low-priority frame, which is sent with the next flush or after a short delay. */
  frameAlong(type: number, flags: number, stream: number, payload: Uint8Array): void {
    const wasScheduled = this.#isScheduled;
    this.#isScheduled = true;
    this.frame(type, flags, stream, payload);
    this.#isScheduled = wasScheduled;
    this.#deferTimer ??= quietTimer(deferMs, () => {
      this.#deferTimer = undefined;
      this.flush();
    });
  }

  /** Writes a field block as HEADERS, plus CONTINUATION frames if needed. */
  headers(stream: number, block: Uint8Array, isLast: boolean): void {
    const isSmall = block.length <= FRAME_PAYLOAD_BYTES;
    let at = 0;
    do {
      const part = isSmall ? block : block.subarray(at, at + FRAME_PAYLOAD_BYTES);
      const isWhole = at + part.length === block.length;
      const flags = (isWhole ? FLAG.endHeaders : 0) | (at === 0 && isLast ? FLAG.endStream : 0);
      this.frame(at === 0 ? FRAME.headers : FRAME.continuation, flags, stream, part);
      at += part.length;
    } while (at < block.length);
  }

  reset(stream: number, code: H2Code): void {
    this.numbers(FRAME.rstStream, 0, stream, code);
  }

  /** Calls `taken` once everything written so far has been flushed to the socket. */
  whenTaken(taken: () => void): void {
    this.#taken.push(taken);
  }

  flush(): void {
    this.#isScheduled = false;
    this.#flushesSoon = false;
    this.#closePart();
    const chunks = this.#chunks;
    if (chunks.length === 0) return;
    const taken = this.#taken;
    this.#chunks = [];
    this.#taken = [];
    this.#bytes = 0;
    // A write after `end` would destroy the socket and lose data that is still buffered.
    if (!this.#socket.writable) return;
    const last = chunks.length - 1;
    if (last > 0) this.#socket.cork();
    for (let at = 0; at < last; at++) this.#socket.write(chunks[at]!);
    if (taken.length === 0) this.#socket.write(chunks[last]!);
    else this.#socket.write(chunks[last]!, () => this.#callAll(taken));
    if (last > 0) this.#socket.uncork();
  }

  #reserve(bytes: number): number {
    if (!this.#isScheduled) this.#schedule();
    if (this.#to + bytes > this.#slab.length) {
      this.#closePart();
      const doubled = Math.max(slabBytesMin, 2 * this.#slab.length);
      this.#slab = Buffer.allocUnsafeSlow(Math.min(doubled, slabBytesMax));
      this.#from = 0;
      this.#to = 0;
    }
    const at = this.#to;
    this.#to += bytes;
    this.#bytes += bytes;
    return at;
  }

  #closePart(): void {
    if (this.#to > this.#from) this.#chunks.push(this.#slab.subarray(this.#from, this.#to));
    this.#from = this.#to;
  }

  #callAll(taken: readonly (() => void)[]): void {
    for (const each of taken) this.#guard(each);
  }

  #schedule(): void {
    this.#isScheduled = true;
    realTime.setImmediate(this.#flush);
  }
}
