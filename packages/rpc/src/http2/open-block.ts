import { ConnectionFault } from "./connection-fault.js";
import { FLAG, H2_CODE } from "./frame-types.js";

/** The headers of one request, as they were sent. */
export interface WholeBlock {
  readonly stream: number;
  readonly bytes: Buffer;
  /** Whether the request has no body. */
  readonly isLast: boolean;
}

/** A block may be larger than the headers in it by a little, and is mostly smaller. */
const overheadBytes = 4_096;
const framesMax = 64;

/** Puts headers together that go on in further frames; between those there may be no other. */
export class OpenBlock {
  readonly #bytesMax: number;
  #block: { readonly stream: number; readonly isLast: boolean } | undefined;
  #parts: Buffer[] = [];
  #bytes = 0;

  constructor(headerBytesMax: number) {
    this.#bytesMax = headerBytesMax + overheadBytes;
  }

  get isOpen(): boolean {
    return this.#block !== undefined;
  }

  /** The headers, unless they go on. */
  begin(stream: number, part: Buffer, flags: number): WholeBlock | undefined {
    const isLast = (flags & FLAG.endStream) !== 0;
    if ((flags & FLAG.endHeaders) !== 0) return { stream, bytes: part, isLast };
    this.#block = { stream, isLast };
    this.#parts = [part];
    this.#bytes = part.length;
    return undefined;
  }

  /** The headers, when they are complete. */
  goOn(stream: number, part: Buffer, flags: number): WholeBlock | undefined {
    const block = this.#block;
    if (block?.stream !== stream) {
      throw new ConnectionFault(H2_CODE.protocolError, "headers that go on have not begun");
    }
    this.#bytes += part.length;
    this.#parts.push(part);
    if (this.#bytes > this.#bytesMax || this.#parts.length > framesMax) {
      const message = `headers of more than ${this.#bytesMax} bytes, or ${framesMax} frames`;
      throw new ConnectionFault(H2_CODE.enhanceYourCalm, message);
    }
    if ((flags & FLAG.endHeaders) === 0) return undefined;
    this.#block = undefined;
    return { ...block, bytes: Buffer.concat(this.#parts) };
  }
}
