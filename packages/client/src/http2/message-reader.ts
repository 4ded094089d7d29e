import { gunzip, inflate } from "node:zlib";

/**
 * In front of each message: whether it is compressed, and its length in four bytes.
 * @internal
 */
export const MESSAGE_PREFIX_BYTES = 5;

/**
 * Why something is no message, or none that is taken.
 * @internal
 */
export type BadMessage = "tooLarge" | "incomplete" | "unknownEncoding" | "garbled";

/**
 * Told of what arrives in a call, in order.
 * @internal
 */
export interface MessageListener {
  /** A message in a buffer of its own, unless the reader lends them. */
  message(bytes: Buffer): void;
  /** The last message was told. */
  ended(): void;
  /** What arrived is no message, or one that is too large. Nothing is told afterwards. */
  failed(kind: BadMessage, message: string): void;
}

/** Larger messages get a buffer of their own even from a reader that lends. */
const lentBytesMax = 256 * 1024;

/** A message, or the end of the request, behind one that is still being unpacked. */
interface Place {
  message: Buffer | undefined;
  isReady: boolean;
}

/**
 * Puts the messages of a call together, whatever pieces they arrive in, and unpacks compressed ones.
 * @internal
 */
export class MessageReader {
  readonly #listener: MessageListener;
  readonly #bytesMax: number;
  #encoding: string;
  #pieces: Buffer[] = [];
  /** Where the first piece goes on. */
  #at = 0;
  #have = 0;
  /** Of the message that has begun; -1 before its prefix is complete. */
  #size = -1;
  #isPacked = false;
  readonly #places: Place[] = [];
  #isDone = false;
  /** Where lent messages are put together; `undefined` unless the reader lends. */
  #lent: Buffer | undefined;

  /** `encoding` is the header `grpc-encoding`. */
  constructor(listener: MessageListener, bytesMax: number, encoding: string) {
    this.#listener = listener;
    this.#bytesMax = bytesMax;
    this.#encoding = encoding || "identity";
  }

  /** The other end has said how it packs messages. */
  unpack(encoding: string): void {
    this.#encoding = encoding;
  }

  /** From now on a message is good only until the listener returns, and its memory is used again. */
  lend(): void {
    this.#lent ??= Buffer.alloc(0);
  }

  /** Takes the next part of a body. `isLast`: nothing more comes. */
  push(part: Buffer, isLast: boolean): void {
    if (this.#isDone) return;
    if (this.#isOneMessage(part)) {
      const size = part.length - MESSAGE_PREFIX_BYTES;
      const message = this.#bufferFor(size);
      message.set(new Uint8Array(part.buffer, part.byteOffset + MESSAGE_PREFIX_BYTES, size));
      this.#hand(message);
    } else if (part.length > 0) {
      this.#pieces.push(part);
      this.#have += part.length;
    }
    while (!this.#isDone && this.#have >= (this.#size < 0 ? MESSAGE_PREFIX_BYTES : this.#size)) {
      if (this.#size < 0) this.#begin();
      else this.#complete();
    }
    if (!isLast || this.#isDone) return;
    if (this.#have > 0 || this.#size >= 0)
      this.#fail("incomplete", "the call ends within a message");
    else this.#hand(undefined);
  }

  /** Whether `part` is a whole message that is not packed, and nothing else. Nearly all are. */
  #isOneMessage(part: Buffer): boolean {
    const size = part.length - MESSAGE_PREFIX_BYTES;
    if (this.#have > 0 || this.#size >= 0 || size < 0 || size > this.#bytesMax) return false;
    return part[0] === 0 && part.readUInt32BE(1) === size;
  }

  #begin(): void {
    const first = this.#pieces[0]!;
    const isWhole = first.length - this.#at >= MESSAGE_PREFIX_BYTES;
    const prefix = isWhole ? first : this.#fill(Buffer.allocUnsafe(MESSAGE_PREFIX_BYTES));
    const at = isWhole ? this.#at : 0;
    if (isWhole) this.#skip(MESSAGE_PREFIX_BYTES);
    this.#isPacked = prefix[at] !== 0 && this.#encoding !== "identity";
    this.#size = prefix.readUInt32BE(at + 1);
    if (this.#size > this.#bytesMax) {
      this.#fail("tooLarge", tooLarge(String(this.#size), this.#bytesMax));
    }
  }

  #complete(): void {
    const size = this.#size;
    const message = this.#fill(this.#isPacked ? Buffer.allocUnsafe(size) : this.#bufferFor(size));
    this.#size = -1;
    if (this.#isPacked) this.#unpack(message);
    else this.#hand(message);
  }

  /** For a message that is not packed. One that has to wait behind a packed one cannot be lent. */
  #bufferFor(bytes: number): Buffer {
    if (this.#lent === undefined || bytes > lentBytesMax || this.#places.length > 0) {
      return Buffer.allocUnsafe(bytes);
    }
    if (this.#lent.length < bytes) {
      this.#lent = Buffer.allocUnsafeSlow(Math.min(2 * bytes, lentBytesMax));
    }
    return this.#lent.subarray(0, bytes);
  }

  /** With the next bytes. */
  #fill(taken: Buffer): Buffer {
    const bytes = taken.length;
    let length = 0;
    while (length < bytes) {
      const copied = this.#pieces[0]!.copy(taken, length, this.#at, this.#at + bytes - length);
      length += copied;
      this.#skip(copied);
    }
    return taken;
  }

  /** Within the first piece. */
  #skip(bytes: number): void {
    this.#at += bytes;
    this.#have -= bytes;
    if (this.#at < this.#pieces[0]!.length) return;
    this.#pieces.shift();
    this.#at = 0;
  }

  #unpack(packed: Buffer): void {
    const unpack = { gzip: gunzip, deflate: inflate }[this.#encoding];
    if (unpack === undefined) {
      const message =
        "messages may be packed with gzip or deflate, as the header grpc-encoding must say";
      return this.#fail("unknownEncoding", message);
    }
    const place: Place = { message: undefined, isReady: false };
    this.#places.push(place);
    unpack(packed, { maxOutputLength: this.#bytesMax }, (error, unpacked) => {
      place.message = unpacked;
      place.isReady = true;
      if (error === null) this.#handReady();
      else if ((error as NodeJS.ErrnoException).code === "ERR_BUFFER_TOO_LARGE") {
        this.#fail("tooLarge", tooLarge("unpacked", this.#bytesMax));
      } else this.#fail("garbled", `a packed message cannot be read: ${error.message}`);
    });
  }

  #hand(message: Buffer | undefined): void {
    if (this.#places.length > 0) this.#places.push({ message, isReady: true });
    else if (message === undefined) this.#listener.ended();
    else this.#listener.message(message);
  }

  #handReady(): void {
    while (!this.#isDone && this.#places[0]?.isReady) {
      const { message } = this.#places.shift()!;
      if (message === undefined) this.#listener.ended();
      else this.#listener.message(message);
    }
  }

  #fail(kind: BadMessage, message: string): void {
    if (this.#isDone) return;
    this.#isDone = true;
    this.#pieces = [];
    this.#have = 0;
    this.#listener.failed(kind, message);
  }
}

/** In the words of the gRPC library, by which clients know that nothing was done. */
function tooLarge(size: string, bytesMax: number): string {
  return `Received message larger than max (${size} vs ${bytesMax})`;
}
