import type { CallHeaders, ReceivedHeaders } from "@d-engine/rpc";
import type { Caller } from "../kv-node/caller.js";
import type { ServedCall, ServedStream, ServeStream } from "./served-call.js";

/**
 * The life of a served call, whatever carries its messages: an error of whoever serves it ends it, and
 * after its end nothing is sent, received or told any more.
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

  /** Lets `serve` take the call up. What is received before this, or after the end, is dropped. */
  begin(serve: ServeStream): void {
    this.during(() => {
      const stream = serve(this);
      // It may have ended the call already.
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

  /** The caller has gone, or the connection broke. */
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

  /** Tells the caller how the call ended, behind what was written. */
  protected abstract finish(error: unknown): void;
  /** Gives up what is not on its way yet. */
  protected abstract abandon(): void;
}
