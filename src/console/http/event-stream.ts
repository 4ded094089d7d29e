import type { ServerResponse } from "node:http";
import { type RealTimer, realTime } from "../../base/timing/real-time.ts";
import { beginEvents } from "./answer.ts";

/**
 * Interval for keep-alive comments, which reveal dead connections. A client that reads nothing for
 * this long is disconnected to free its slot.
 */
const checkEveryMs = 15_000;

/**
 * Sends server-sent events to one client. Nothing is queued for a slow client: the sender checks
 * `isReady`, decides what to drop, and reports the gap.
 */
export class EventStream {
  readonly #response: ServerResponse;
  readonly #timer: RealTimer;
  readonly #over = new AbortController();
  #isFull = false;
  /** True if the client has read nothing since the last check. */
  #isStuck = false;

  constructor(response: ServerResponse) {
    this.#response = response;
    beginEvents(response);
    response.on("drain", () => {
      this.#isFull = false;
      this.#isStuck = false;
    });
    response.on("close", () => this.#end());
    response.on("error", () => this.#end());
    this.#timer = realTime.setInterval(() => this.#checkClient(), checkEveryMs).unref();
  }

  /** Aborts when the stream closes. */
  get over(): AbortSignal {
    return this.#over.signal;
  }

  get isReady(): boolean {
    return !this.#isFull && !this.over.aborted;
  }

  send(event: string, data: unknown): void {
    // JSON.stringify emits no line breaks, so the data fits on one line.
    if (!this.over.aborted) this.#write(`event: ${event}\ndata: ${JSON.stringify(data)}\n\n`);
  }

  close(): void {
    this.#response.end();
    this.#end();
  }

  #checkClient(): void {
    if (this.#isStuck) this.#response.destroy();
    else if (this.#isFull) this.#isStuck = true;
    else this.#write(":\n\n");
  }

  #write(text: string): void {
    this.#isFull = !this.#response.write(text);
  }

  #end(): void {
    realTime.clearInterval(this.#timer);
    this.#over.abort();
  }
}
