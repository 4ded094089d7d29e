import { ByteQueue } from "../../../wire/rpc/http2/byte-queue.ts";
import type { HttpInput } from "../../node/streams/http-call.ts";

/** The most that one `read` returns, which bounds the reader's work per chunk. */
const bodyChunkBytesMax = 64 * 1024;

/** Buffers the body of an HTTP request, for a handler that takes it whole or while it arrives. */
export class RequestBody implements HttpInput {
  readonly #queue = new ByteQueue();
  readonly #onChange: (heldBytes: number) => void;
  #heldBytes = 0;
  #hasEnded = false;
  #wake: (() => void) | undefined;

  /** `onChange` is called whenever `heldBytes` changes. */
  constructor(onChange: (heldBytes: number) => void) {
    this.#onChange = onChange;
  }

  /** Bytes that have arrived and that the handler has not released. */
  get heldBytes(): number {
    return this.#heldBytes;
  }

  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  push(part: Buffer, isLast: boolean): void {
    this.#queue.push(part);
    this.#hasEnded = isLast;
    this.#hold(this.#heldBytes + part.length);
    this.#wake?.();
  }

  take(bytesMax = Number.POSITIVE_INFINITY): Buffer {
    return this.#queue.take(Buffer.allocUnsafe(Math.min(this.#queue.length, bytesMax)));
  }

  async read(): Promise<Uint8Array | undefined> {
    while (this.#queue.length === 0 && !this.#hasEnded) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    return this.#queue.length === 0 ? undefined : this.take(bodyChunkBytesMax);
  }

  release(bytes: number): void {
    // `discard` may have released everything already.
    this.#hold(Math.max(0, this.#heldBytes - bytes));
  }

  /** Drops what is unread, and ends the body. */
  discard(): void {
    this.#queue.clear();
    this.#hasEnded = true;
    this.#hold(0);
    this.#wake?.();
  }

  #hold(bytes: number): void {
    this.#heldBytes = bytes;
    this.#onChange(bytes);
  }
}
