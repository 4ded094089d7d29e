import { realTime } from "../../../base/timing/real-time.ts";

/** The sending half of a `MessagePort`. */
export interface SendingPort {
  postMessage(message: unknown): void;
}

/** Batches the messages of one event-loop iteration, because each `postMessage` is expensive. */
export class BatchingOutbox<Message> {
  readonly #port: SendingPort;
  readonly #first: () => Message | undefined;
  #messages: Message[] = [];
  #isDue = false;
  readonly #flush = (): void => {
    this.#isDue = false;
    const first = this.#first();
    const messages = first === undefined ? this.#messages : [first, ...this.#messages];
    this.#messages = [];
    if (messages.length > 0) this.#port.postMessage(messages);
  };

  /** `first` is called at flush time and may return a message to put at the front of the batch. */
  constructor(port: SendingPort, first: () => Message | undefined = () => undefined) {
    this.#port = port;
    this.#first = first;
  }

  add(message: Message): void {
    this.#messages.push(message);
    this.wake();
  }

  /** Schedules a flush, even if the only message is the one from `first`. */
  wake(): void {
    if (this.#isDue) return;
    this.#isDue = true;
    // Runs after the callbacks of already settled promises, and before any I/O or timers.
    realTime.nextTick(this.#flush);
  }
}
