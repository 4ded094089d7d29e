import type { CallChannel, CallEnd, CallStart, OpenCall } from "@d-engine/rpc";

/** A call for who takes one message after the other and needs time for each. */
export class CallReader {
  readonly call: OpenCall;
  readonly #waiting: Uint8Array[] = [];
  #end: CallEnd | undefined;
  #wake: () => void = () => undefined;

  constructor(calls: CallChannel, start: CallStart) {
    this.call = calls.open(start, {
      received: (message) => {
        this.#waiting.push(message);
        this.call.pause();
        this.#wake();
      },
      ended: (end) => {
        this.#end = end;
        this.#wake();
      },
    });
  }

  /** The next message, or how the call ended. Until it is asked for, the other side is held back. */
  async next(): Promise<Uint8Array | CallEnd> {
    for (;;) {
      const message = this.#waiting.shift();
      if (message !== undefined) return message;
      if (this.#end !== undefined) return this.#end;
      this.call.resume();
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }
}
