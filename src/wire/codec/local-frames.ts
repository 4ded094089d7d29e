import { CodecError } from "./codec-error.ts";

/*
 * The frames between a guest and its host. The guest sends `LOCAL_PREFACE`, and nothing more until
 * the host's hello. A change of this format needs a new preface.
 *
 * A frame is a little-endian header and a payload:
 *
 *     u32 payload length | u32 call id | f64 number | u8 kind | u8 flags
 *
 * | Kind    | From  | Number          | Flags                  | Payload                         |
 * | ------- | ----- | --------------- | ---------------------- | ------------------------------- |
 * | write   | guest | timeout in ms   | 1: wants `ordered`     | `WriteCommand`                  |
 * |         |       |                 | 2: keeps order         |                                 |
 * |         |       |                 | 4: default timeout     |                                 |
 * | get     | guest | timeout in ms   | read policy + 1, or 0  | key                             |
 * | query   | guest | timeout in ms   | read policy + 1, or 0  | `Query`                         |
 * | cancel  | guest |                 |                        |                                 |
 * | ping    | guest |                 |                        |                                 |
 * | hello   | host  | largest payload |                        |                                 |
 * | ordered | host  |                 |                        |                                 |
 * | result  | host  | revision        | 1 succeeded, 2 existed | `CommandResult`, value or `QueryResult` |
 * | failure | host  |                 |                        | `SessionResponse` with one failure |
 * | goodbye | host  |                 |                        |                                 |
 *
 * Every call gets one result or failure, even after a cancel. A get's result has `existed` if the key
 * does. A ping is answered with a hello. A goodbye says that no unanswered call had any effect.
 * A write that keeps order passes no earlier one that does. A default timeout starts over after the host
 * was blocked.
 */

/** Its first byte starts neither HTTP/2 nor HTTP/1.1, and it is as long as the preface of HTTP/2. */
export const LOCAL_PREFACE = Uint8Array.from("\0d-engine frames 1\r\n\r\n\r\n", (c) =>
  c.charCodeAt(0),
);

export const LOCAL_FRAME = {
  write: 1,
  get: 2,
  query: 3,
  cancel: 4,
  ping: 5,
  hello: 129,
  ordered: 130,
  result: 131,
  failure: 132,
  goodbye: 133,
} as const;

export const LOCAL_FLAG = {
  wantsOrdered: 1,
  keepsOrder: 2,
  defaultTimeout: 4,
  sendsOnce: 8,
  succeeded: 1,
  existed: 2,
} as const;

const headerBytes = 18;
const bufferBytes = 64 * 1024;
/** Larger payloads are written as they are, instead of being copied. */
const copiedBytesMax = 16 * 1024;
const noBytes: Uint8Array = new Uint8Array(0);

/** Collects frames, and passes them to `write` in few pieces. No piece is modified afterwards. */
export class LocalFrameWriter {
  readonly #write: (bytes: Uint8Array) => void;
  #buffer = new ArrayBuffer(0);
  #bytes = noBytes;
  #view = new DataView(this.#buffer);
  #from = 0;
  #to = 0;

  constructor(write: (bytes: Uint8Array) => void) {
    this.#write = write;
  }

  add(kind: number, id: number, number = 0, flags = 0, payload = noBytes): void {
    const { length } = payload;
    const copied = length > copiedBytesMax ? 0 : length;
    if (this.#to + headerBytes + copied > this.#bytes.length) this.#nextBuffer();
    const at = this.#to;
    this.#view.setUint32(at, length, true);
    this.#view.setUint32(at + 4, id, true);
    this.#view.setFloat64(at + 8, number, true);
    this.#bytes[at + 16] = kind;
    this.#bytes[at + 17] = flags;
    this.#to = at + headerBytes + copied;
    if (copied === length) {
      this.#bytes.set(payload, at + headerBytes);
      return;
    }
    this.flush();
    this.#write(payload);
  }

  flush(): void {
    const from = this.#from;
    if (from === this.#to) return;
    this.#from = this.#to;
    this.#write(new Uint8Array(this.#buffer, from, this.#to - from));
  }

  #nextBuffer(): void {
    this.flush();
    this.#buffer = new ArrayBuffer(bufferBytes);
    this.#bytes = new Uint8Array(this.#buffer);
    this.#view = new DataView(this.#buffer);
    this.#from = 0;
    this.#to = 0;
  }
}

/** Splits chunks into frames. After `next`, the fields describe the current frame. */
export class LocalFrameReader {
  kind = 0;
  id = 0;
  number = 0;
  flags = 0;
  /** A view of a chunk, unless the frame spanned several. */
  payload = noBytes;
  payloadBytesMax: number;
  readonly #header = new Uint8Array(headerBytes);
  readonly #view = new DataView(this.#header.buffer);
  readonly #chunks: Uint8Array[] = [];
  #at = 0;
  #headerRead = 0;
  #payloadRead = 0;
  #partial: Uint8Array | undefined;

  constructor(payloadBytesMax: number) {
    this.payloadBytesMax = payloadBytesMax;
  }

  /** The memory held for a frame that has not fully arrived. */
  get partialBytes(): number {
    return this.#partial?.length ?? 0;
  }

  /** The chunk must not change until `next` has returned false. */
  push(chunk: Uint8Array): void {
    this.#chunks.push(chunk);
  }

  /** Moves to the next complete frame, if any. Throws `CodecError` if its payload is too large. */
  next(): boolean {
    for (let chunk = this.#chunks[0]; chunk !== undefined; chunk = this.#chunks[0]) {
      while (this.#headerRead < headerBytes && this.#at < chunk.length)
        this.#header[this.#headerRead++] = chunk[this.#at++]!;
      const isComplete = this.#headerRead === headerBytes && this.#readPayload(chunk);
      if (this.#at === chunk.length) {
        this.#chunks.shift();
        this.#at = 0;
      }
      if (!isComplete) continue;
      this.#headerRead = 0;
      this.id = this.#view.getUint32(4, true);
      this.number = this.#view.getFloat64(8, true);
      this.kind = this.#header[16]!;
      this.flags = this.#header[17]!;
      return true;
    }
    this.payload = noBytes;
    return false;
  }

  #readPayload(chunk: Uint8Array): boolean {
    const length = this.#view.getUint32(0, true);
    if (length > this.payloadBytesMax)
      throw new CodecError("frame", `${length} bytes exceed the limit of ${this.payloadBytesMax}`);
    const count = Math.min(length - this.#payloadRead, chunk.length - this.#at);
    const part = new Uint8Array(chunk.buffer, chunk.byteOffset + this.#at, count);
    this.#at += count;
    if (count < length) {
      this.#partial ??= new Uint8Array(length);
      this.#partial.set(part, this.#payloadRead);
      this.#payloadRead += count;
      if (this.#payloadRead < length) return false;
    }
    this.payload = count < length ? this.#partial! : part;
    this.#partial = undefined;
    this.#payloadRead = 0;
    return true;
  }
}
