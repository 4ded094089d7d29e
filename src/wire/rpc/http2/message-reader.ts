import { constants } from "node:buffer";
import { realTime } from "../../../base/timing/real-time.ts";
import { decompress } from "../../../platform/threads/compute.ts";
import { ByteQueue } from "./byte-queue.ts";
import { ACCEPTED_ENCODINGS, DECOMPRESSORS, queueDecompression } from "./decompression.ts";

/** Each gRPC message starts with a one-byte compressed flag and a four-byte length. @internal */
export const MESSAGE_PREFIX_BYTES = 5;

/** Why the body of a call was rejected. @internal */
export type BadMessage = "tooLarge" | "incomplete" | "unknownEncoding" | "garbled";

/** Receives the messages of a call, in order. @internal */
export interface MessageListener {
  /** Receives a message in its own buffer, or in a reused buffer after `lend`. */
  message(bytes: Buffer): void;
  /** Called once all messages have been delivered. */
  ended(): void;
  /** Called if the body is malformed or a message is too large. No further calls follow. */
  failed(kind: BadMessage, message: string): void;
}

/** The stream that a reader gets its bytes from. @internal */
export interface MessageSource {
  /** Identifies the connection. */
  readonly owner: object;
  /** Returns `bytes` of flow-control credit to the peer. */
  read(bytes: number): void;
  /** Runs deferred work; an exception closes the connection. */
  guard(work: () => void): void;
}

/** Messages larger than this always get their own buffer, even after `lend`. */
const lentBytesMax = 256 * 1024;
/** The reader yields to the event loop after this many backlogged messages. */
const sliceMessages = 256;
const prefix = Buffer.alloc(MESSAGE_PREFIX_BYTES);
const detached: MessageSource = { owner: {}, read: () => undefined, guard: (work) => work() };

/**
 * Splits the body of a gRPC call into messages, and decompresses them one at a time. While it is
 * paused or decompressing, it keeps the raw bytes and returns no flow-control credit, so the peer
 * stops after sending one window of data.
 * @internal
 */
export class MessageReader {
  readonly #listener: MessageListener;
  readonly #source: MessageSource;
  readonly #bytesMax: number;
  /** The limit for messages that are not compressed. */
  #plainBytesMax: number;
  readonly #queue = new ByteQueue();
  #encoding: string;
  /** Length of the next message; -1 until its prefix has arrived. */
  #size = -1;
  #isCompressed = false;
  /** Bytes for which flow-control credit has not been returned yet. */
  #uncredited = 0;
  /** Messages delivered since the last yield. A pause does not reset it, as it may not yield. */
  #sliceCount = 0;
  #isUnary = false;
  #isPaused = false;
  /** True while a decompression or the next slice is pending. */
  #isBusy = false;
  #hasEnded = false;
  #isClosed = false;
  #isDone = false;
  /** The reusable message buffer, or `undefined` unless `lend` was called. */
  #lent: Buffer | undefined;

  /** `encoding` is the value of the `grpc-encoding` header. */
  constructor(listener: MessageListener, bytesMax: number, encoding: string, source = detached) {
    this.#listener = listener;
    this.#bytesMax = bytesMax;
    this.#plainBytesMax = bytesMax;
    this.#encoding = encoding || "identity";
    this.#source = source;
  }

  /** Bytes received but not yet delivered. */
  get bufferedBytes(): number {
    return this.#queue.length;
  }

  /** Whether the message being received exceeds the limit that `allow` has raised. */
  get isOversized(): boolean {
    return !this.#isDone && this.#size > this.#bytesMax;
  }

  /** Sets the encoding that the peer has announced. */
  unpack(encoding: string): void {
    this.#encoding = encoding;
  }

  /** Reuses one buffer from now on, so a message is valid only until the listener returns. */
  lend(): void {
    this.#lent ??= Buffer.alloc(0);
  }

  /** Raises the size limit, except for compressed messages, which cost their sender too little. */
  allow(bytesMax: number): void {
    this.#plainBytesMax = bytesMax;
  }

  /** Marks the call as unary, which defers decompression until the body has ended. */
  expectOne(): void {
    this.#isUnary = true;
  }

  /** Delivery resumes in a microtask, because the caller may not be ready for a message yet. */
  setPaused(isPaused: boolean): void {
    const resumes = this.#isPaused && !isPaused;
    this.#isPaused = isPaused;
    if (!resumes || this.#isBusy) return;
    this.#isBusy = true;
    realTime.queueMicrotask(() => this.#continue());
  }

  /** Accepts the next part of the body. `isLast` marks the end. */
  push(part: Buffer, isLast: boolean): void {
    if (this.#isDone) return;
    this.#uncredited += part.length;
    this.#hasEnded ||= isLast;
    if (this.#isOneMessage(part)) {
      const size = part.length - MESSAGE_PREFIX_BYTES;
      const message = this.#bufferFor(size);
      message.set(new Uint8Array(part.buffer, part.byteOffset + MESSAGE_PREFIX_BYTES, size));
      this.#listener.message(message);
    } else this.#queue.push(part);
    this.#deliver(false);
  }

  /** Ends the body. Once all messages are delivered, the end is reported even while paused. */
  close(): void {
    this.#hasEnded = true;
    this.#isClosed = true;
    this.#deliver(false);
  }

  /** Drops buffered data. The listener is not called again. */
  stop(): void {
    this.#isDone = true;
    this.#queue.clear();
  }

  /** Detects the common case: `part` is exactly one uncompressed message, and nothing is queued. */
  #isOneMessage(part: Buffer): boolean {
    if (this.#isPaused || this.#isBusy || this.#size >= 0 || this.#queue.length > 0) return false;
    const size = part.length - MESSAGE_PREFIX_BYTES;
    return size >= 0 && size <= this.#bytesMax && part[0] === 0 && part.readUInt32BE(1) === size;
  }

  #continue(): void {
    this.#isBusy = false;
    this.#source.guard(() => this.#deliver(true));
  }

  #deliver(isBacklog: boolean): void {
    while (!this.#isBusy && this.#hasMessage()) {
      if (this.#isPaused) return;
      if (isBacklog && this.#sliceCount++ === sliceMessages) {
        this.#sliceCount = 0;
        this.#isBusy = true;
        realTime.setImmediate(() => this.#continue());
      } else if (!this.#isCompressed) this.#listener.message(this.#take());
      else if (this.#awaitsEnd()) break;
      else this.#decompress();
    }
    if (this.#isDone || this.#isBusy || (this.#isPaused && !this.#isClosed)) return;
    if (this.#uncredited > 0) this.#source.read(this.#uncredited);
    this.#uncredited = 0;
    if (this.#hasEnded) this.#end();
  }

  #awaitsEnd(): boolean {
    return this.#isUnary && !this.#hasEnded && this.#queue.length === this.#size;
  }

  #hasMessage(): boolean {
    if (this.#size < 0 && this.#queue.length >= MESSAGE_PREFIX_BYTES) this.#readPrefix();
    return !this.#isDone && this.#size >= 0 && this.#queue.length >= this.#size;
  }

  #readPrefix(): void {
    const flag = this.#queue.take(prefix)[0]!;
    this.#isCompressed = flag === 1;
    this.#size = prefix.readUInt32BE(1);
    const bytesMax = this.#isCompressed ? this.#bytesMax : this.#plainBytesMax;
    if (this.#size > bytesMax) {
      this.#fail("tooLarge", tooLarge(String(this.#size), bytesMax));
    } else if (flag > 1) {
      this.#fail("garbled", `invalid compressed flag ${flag}: must be 0 or 1`);
    } else if (this.#isCompressed && this.#encoding === "identity") {
      this.#fail("garbled", "the message is flagged as compressed, but grpc-encoding is not set");
    } else if (this.#isCompressed && !DECOMPRESSORS.has(this.#encoding)) {
      this.#fail(
        "unknownEncoding",
        `grpc-encoding must be one of ${ACCEPTED_ENCODINGS.join(", ")}`,
      );
    }
  }

  #take(): Buffer {
    const size = this.#size;
    this.#size = -1;
    return this.#queue.take(this.#isCompressed ? Buffer.allocUnsafe(size) : this.#bufferFor(size));
  }

  #bufferFor(bytes: number): Buffer {
    if (this.#lent === undefined || bytes > lentBytesMax) return Buffer.allocUnsafe(bytes);
    if (this.#lent.length < bytes) {
      this.#lent = Buffer.allocUnsafeSlow(Math.min(2 * bytes, lentBytesMax));
    }
    return this.#lent.subarray(0, bytes);
  }

  #decompress(): void {
    this.#isBusy = true;
    const method = DECOMPRESSORS.get(this.#encoding)!;
    const options = { maxOutputLength: Math.min(this.#bytesMax, constants.MAX_LENGTH) };
    queueDecompression(this.#source.owner, (done) => {
      if (this.#isDone) return done();
      decompress(method, this.#take(), options)
        .finally(done)
        .then(
          (message) => this.#source.guard(() => this.#decompressed(message)),
          (error) => this.#source.guard(() => this.#notDecompressed(error)),
        );
    });
  }

  #notDecompressed(error: NodeJS.ErrnoException): void {
    if (this.#isDone) return;
    if (error.code === "ERR_BUFFER_TOO_LARGE") {
      return this.#fail("tooLarge", tooLarge("unpacked", this.#bytesMax));
    }
    this.#fail("garbled", `cannot decompress a message: ${error.message}`);
  }

  #decompressed(message: Buffer): void {
    if (this.#isDone) return;
    this.#isBusy = false;
    if (!this.#isPaused) this.#listener.message(message);
    else {
      // Put the message back at the front of the queue, as if it had arrived uncompressed.
      this.#queue.unshift(message);
      this.#size = message.length;
      this.#isCompressed = false;
    }
    this.#deliver(true);
  }

  #end(): void {
    if (this.#size >= 0 || this.#queue.length > 0) {
      return this.#fail("incomplete", "the call ended in the middle of a message");
    }
    this.#isDone = true;
    this.#listener.ended();
  }

  #fail(kind: BadMessage, message: string): void {
    this.stop();
    this.#listener.failed(kind, message);
  }
}

/** Matches the gRPC library's wording, which tells clients that the call had no effect. */
function tooLarge(size: string, bytesMax: number): string {
  return `Received message larger than max (${size} vs ${bytesMax})`;
}
