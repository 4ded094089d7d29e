import type { LogIndex } from "../../base/ids.ts";

/**
 * Tracks the non-empty append requests that a peer has not acknowledged. Once the message or byte
 * limit is reached, nothing more is sent until the peer responds or returns to probing.
 */
export class InflightWindow {
  readonly #messagesMax: number;
  readonly #bytesMax: number;
  #sent: { readonly last: LogIndex; readonly bytes: number }[] = [];
  #bytes = 0;

  constructor(messagesMax: number, bytesMax: number) {
    this.#messagesMax = messagesMax;
    this.#bytesMax = bytesMax;
  }

  get count(): number {
    return this.#sent.length;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Whether no further request may be sent. A single request may exceed the byte limit. */
  get full(): boolean {
    return this.#sent.length >= this.#messagesMax || this.#bytes >= this.#bytesMax;
  }

  add(last: LogIndex, bytes: number): void {
    this.#sent.push({ last, bytes });
    this.#bytes += bytes;
  }

  /** Frees every request that ends at or below `matchIndex`. */
  freeTo(matchIndex: LogIndex): void {
    let done = 0;
    while (done < this.#sent.length && this.#sent[done]!.last <= matchIndex) {
      this.#bytes -= this.#sent[done]!.bytes;
      done++;
    }
    if (done > 0) this.#sent.splice(0, done);
  }

  clear(): void {
    this.#sent = [];
    this.#bytes = 0;
  }
}
