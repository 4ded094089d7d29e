import type { CallHeaders, ReceivedHeaders } from "../../../wire/rpc/call-types.ts";
import type { Caller } from "../kv-node/caller.ts";
import type { ServedCall, ServedStream, ServeStream } from "./served-call.ts";

/**
 * Transport-independent lifecycle of a served call. A handler error ends the call, and nothing is
 * sent or delivered after that.
 */
export abstract class CarriedCall implements ServedCall {
  abstract readonly path: string;
  abstract readonly caller: Caller;
  abstract readonly authority: string;
  abstract readonly connection: string;
  abstract readonly headers: ReceivedHeaders;
  #stream: ServedStream | undefined;
  #isOver = false;

  get isOver(): boolean {
    return this.#isOver;
  }

  /** Starts the handler. Messages received before this, or after the call ends, are dropped. */
  begin(serve: ServeStream): void {
    this.during(() => {
      const stream = serve(this);
      // The handler may have ended the call already.
      if (this.#isOver) stream.closed();
      else this.#stream = stream;
    });
  }

  received(message: Uint8Array): void {
    try {
      this.#stream?.received(message);
    } catch (error) {
      this.end(error);
    }
  }

  inputEnded(): void {
    this.during(() => this.#stream?.inputEnded());
  }

  /** Called when the caller disconnects or the connection breaks. */
  over(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    const stream = this.#stream;
    this.#stream = undefined;
    stream?.closed();
  }

  send(message: Uint8Array, taken?: () => void): void {
    if (!this.#isOver) this.write(message, taken);
  }

  end(error?: unknown): void {
    if (this.#isOver) return;
    this.over();
    this.finish(error);
  }

  drop(): void {
    if (this.#isOver) return;
    this.over();
    this.abandon();
  }

  during(work: () => void): void {
    try {
      work();
    } catch (error) {
      this.end(error);
    }
  }

  abstract greet(headers?: CallHeaders): void;
  abstract setPaused(paused: boolean): void;

  protected abstract write(message: Uint8Array, taken: (() => void) | undefined): void;

  /** Sends the final status after all pending messages. */
  protected abstract finish(error: unknown): void;
  /** Discards unsent messages. */
  protected abstract abandon(): void;
}
