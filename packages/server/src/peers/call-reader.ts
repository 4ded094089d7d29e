import type { CallChannel, CallEnd, CallStart, OpenCall } from "@d-engine/rpc";

/** Pull-based reader of a streaming call, for a consumer that needs time for each message. */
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

  /** Resolves to the next message or the final status. The stream pauses between reads. */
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
