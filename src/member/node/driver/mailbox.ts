import type { InputEvent } from "../../../raft/effects.ts";
import { Fifo } from "./fifo.ts";

/**
 * Delivers events one at a time so that the core is never reentered. An event posted while another
 * is being handled is queued. If a handler throws, the error is reported once and the mailbox
 * closes, because the handler's work may be half done.
 *
 * The queue needs no limit, as it holds only the events posted during a running handler.
 */
export class Mailbox {
  readonly #handle: (event: InputEvent) => void;
  readonly #failed: (error: unknown) => void;
  readonly #events = new Fifo<InputEvent>();
  #busy = false;
  #closed = false;

  constructor(handle: (event: InputEvent) => void, failed: (error: unknown) => void) {
    this.#handle = handle;
    this.#failed = failed;
  }

  /** Handles the event now, or after the current one. Ignored once closed. */
  readonly post = (event: InputEvent): void => {
    if (this.#closed) return;
    if (this.#busy) this.#events.push(event);
    else this.#handleAll(event);
  };

  /** The event that follows the one being handled. */
  get next(): InputEvent | undefined {
    return this.#events.peek();
  }

  /** Stops handling events, including queued ones. */
  close(): void {
    this.#closed = true;
  }

  /** Handles `first` and all the events that it triggers. */
  #handleAll(first: InputEvent): void {
    this.#busy = true;
    try {
      let event: InputEvent | undefined = first;
      while (event !== undefined && !this.#closed) {
        this.#handle(event);
        event = this.#events.shift();
      }
    } catch (error) {
      this.#closed = true;
      this.#failed(error);
    } finally {
      this.#busy = false;
    }
  }
}
