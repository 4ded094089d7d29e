import type { Socket } from "node:net";
import type { Timer } from "@d-engine/core";
import {
  FLAG,
  FRAME,
  FRAME_HEADER_BYTES,
  FRAME_PAYLOAD_BYTES,
  type H2Code,
} from "./frame-types.js";
import { MESSAGE_PREFIX_BYTES } from "./message-reader.js";
import { quietTimer } from "./timers.js";

/** Longer pieces are handed over as they are; below that a copy is cheaper than another piece. */
const pieceCopiedBytesMax = 2_048;
/** A connection's first slab, and its largest: each is twice as large as the one before. */
const slabBytesMin = pieceCopiedBytesMax;
const slabBytesMax = 32 * 1024;
/** With more than this waiting for the socket, answers wait in their streams, where they are counted. */
const socketBytesMax = 256 * 1024;
/** How long a frame that is in no hurry waits for others to leave with. */
const alongMs = 10;

/** Collects the frames of one turn of the event loop, and writes them at once. */
export class FrameWriter {
  readonly #socket: Socket;
  readonly #guard: (work: () => void) => void;
  #chunks: Uint8Array[] = [];
  /** Small frames stand here one after the other. Never written to twice; `#reserve` may put another in its place. */
  #slab = Buffer.alloc(0);
  /** The part of the slab that this turn's newest frames fill, not yet among the chunks. */
  #from = 0;
  #to = 0;
  #bytes = 0;
  #taken: (() => void)[] = [];
  #isScheduled = false;
  #isHurried = false;
  #along: Timer | undefined;
  readonly #flush = (): void => this.flush();

  /** `guard` runs the callbacks of `whenTaken`. */
  constructor(socket: Socket, guard = (work: () => void): void => work()) {
    this.#socket = socket;
    this.#guard = guard;
  }

  /** Whether answers should wait until the socket has room. */
  get isFull(): boolean {
    return this.waitingBytes >= socketBytesMax;
  }

  /** What the other end has not taken. */
  get waitingBytes(): number {
    return this.#bytes + this.#socket.writableLength;
  }

  /** Begins a frame, whose payload follows. */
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

  /** A frame with one whole message of gRPC, which has `bytes` in these pieces and must not change any more. */
  message(flags: number, stream: number, pieces: readonly Uint8Array[], bytes: number): void {
    this.begin(FRAME.data, flags, stream, MESSAGE_PREFIX_BYTES + bytes);
    const at = this.#reserve(MESSAGE_PREFIX_BYTES);
    this.#slab[at] = 0;
    this.#slab.writeUInt32BE(bytes, at + 1);
    for (const piece of pieces) this.bytes(piece);
  }

  /** What was written, and what follows until then, leaves when the callback that is running has ended. */
  flushSoon(): void {
    if (this.#isHurried) return;
    this.#isHurried = true;
    this.#isScheduled = true;
    process.nextTick(this.#flush);
  }

  /** Calls `write`, and has its frames leave at once, behind those that wait. */
  flushAfter(write: () => void): void {
    this.#isScheduled = true;
    write();
    this.flush();
  }

  /** Part of a payload, which must not change any more. */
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

  /** A frame with a payload of one or two numbers. */
  numbers(type: number, flags: number, stream: number, ...values: readonly number[]): void {
    this.begin(type, flags, stream, 4 * values.length);
    for (const value of values) {
      const at = this.#reserve(4);
      this.#slab.writeUInt32BE(value, at);
    }
  }

  /** A whole frame. */
  frame(type: number, flags: number, stream: number, payload: Uint8Array): void {
    this.begin(type, flags, stream, payload.length);
    this.bytes(payload);
  }

  /** A frame that is not worth a write of its own: it leaves with the next one that is, or a moment later. */
  frameAlong(type: number, flags: number, stream: number, payload: Uint8Array): void {
    const wasScheduled = this.#isScheduled;
    this.#isScheduled = true;
    this.frame(type, flags, stream, payload);
    this.#isScheduled = wasScheduled;
    this.#along ??= quietTimer(alongMs, () => {
      this.#along = undefined;
      this.flush();
    });
  }

  /** A block of headers, in as many frames as it takes. */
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

  /** Calls back when the socket has taken everything up to here. */
  whenTaken(taken: () => void): void {
    this.#taken.push(taken);
  }

  flush(): void {
    this.#isScheduled = false;
    this.#isHurried = false;
    this.#closePart();
    const chunks = this.#chunks;
    if (chunks.length === 0) return;
    const taken = this.#taken;
    this.#chunks = [];
    this.#taken = [];
    this.#bytes = 0;
    // Whoever writes behind the end breaks the connection, and what is still on its way is lost.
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
    setImmediate(this.#flush);
  }
}
