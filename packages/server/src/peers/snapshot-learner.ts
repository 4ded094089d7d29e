import { decodeRequest, type ServedCall, type ServedStream } from "@d-engine/node";
import { storage } from "@d-engine/proto";
import type { SnapshotSending } from "./snapshot-sending.js";

/** The learner at the other end of a StreamSnapshot call. What it says steers what it is sent. */
export class SnapshotLearner implements ServedStream {
  readonly #call: ServedCall;
  readonly #silenceMs: number;
  readonly #over: Promise<void>;
  #resolve!: () => void;
  #reject!: (reason: unknown) => void;
  #sending: SnapshotSending | undefined;
  #silence: NodeJS.Timeout | undefined;
  #isGone = false;
  /** Of the chunk that is not on its way yet. */
  #giveUpChunk: (reason: unknown) => void = () => undefined;

  constructor(call: ServedCall, silenceMs: number) {
    this.#call = call;
    this.#silenceMs = silenceMs;
    this.#over = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
    this.#over.catch(() => undefined); // it may go before anybody waits for it
    // It is listened to when there is something to steer.
    call.setPaused(true);
  }

  /** Resolves when the learner wants no more; rejects when it goes, errs or falls silent. */
  steers(sending: SnapshotSending): Promise<void> {
    this.#sending = sending;
    const tooLong = new Error(`the learner has been silent for ${this.#silenceMs} ms`);
    this.#silence = setTimeout(() => this.#reject(tooLong), this.#silenceMs).unref();
    if (!this.#isGone) this.#call.setPaused(false);
    return this.#over;
  }

  /** Resolves when the chunk is on its way; a learner that does not read holds it up. */
  send(chunk: Uint8Array): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.#isGone) reject(gone());
      this.#giveUpChunk = reject;
      this.#call.send(chunk, resolve);
    });
  }

  /** Waits for nothing more, nor for a chunk that is not taken. */
  stop(): void {
    clearTimeout(this.#silence);
    this.#giveUpChunk(new Error("nothing more is sent"));
  }

  received(bytes: Uint8Array): void {
    this.#silence?.refresh();
    try {
      if (this.#sending?.acknowledged(decodeAck(bytes)) === "over") this.#resolve();
    } catch (error) {
      this.#reject(error);
    }
  }

  inputEnded(): void {
    this.#resolve();
  }

  closed(): void {
    this.#isGone = true;
    this.#reject(gone());
    this.#giveUpChunk(gone());
  }
}

function gone(): Error {
  return new Error("the learner has gone");
}

function decodeAck(bytes: Uint8Array): storage.SnapshotAck {
  try {
    return decodeRequest(storage.SnapshotAckSchema, bytes);
  } catch (error) {
    throw new RangeError(`an acknowledgement cannot be read: ${String(error)}`);
  }
}
