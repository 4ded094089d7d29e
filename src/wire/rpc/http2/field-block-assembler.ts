import { ConnectionFault } from "./connection-fault.ts";
import { FLAG, H2_CODE } from "./frame-types.ts";

/** A complete, still encoded field block. */
export interface FieldBlock {
  readonly stream: number;
  readonly bytes: Buffer;
  /** Whether the HEADERS frame had END_STREAM set. */
  readonly isLast: boolean;
}

/** Headroom for the rare encoded field block that is larger than its decoded headers. */
const overheadBytes = 4_096;
const framesMax = 64;

/** Reassembles a field block from HEADERS and contiguous CONTINUATION frames. */
export class FieldBlockAssembler {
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

  /** Handles HEADERS. Returns the block, or `undefined` if CONTINUATION frames follow. */
  begin(stream: number, part: Buffer, flags: number): FieldBlock | undefined {
    const isLast = (flags & FLAG.endStream) !== 0;
    if ((flags & FLAG.endHeaders) !== 0) return { stream, bytes: part, isLast };
    this.#block = { stream, isLast };
    this.#parts = [part];
    this.#bytes = part.length;
    return undefined;
  }

  /** Handles CONTINUATION. Returns the block once it is complete. */
  append(stream: number, part: Buffer, flags: number): FieldBlock | undefined {
    const block = this.#block;
    if (block?.stream !== stream) {
      throw new ConnectionFault(
        H2_CODE.protocolError,
        "CONTINUATION without a preceding HEADERS frame",
      );
    }
    this.#bytes += part.length;
    this.#parts.push(part);
    if (this.#bytes > this.#bytesMax || this.#parts.length > framesMax) {
      const message = `field block exceeds ${this.#bytesMax} bytes or ${framesMax} frames`;
      throw new ConnectionFault(H2_CODE.enhanceYourCalm, message);
    }
    if ((flags & FLAG.endHeaders) === 0) return undefined;
    this.#block = undefined;
    return { ...block, bytes: Buffer.concat(this.#parts) };
  }
}
