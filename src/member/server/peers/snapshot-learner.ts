import { type RealTimer, realTime } from "../../../base/timing/real-time.ts";
import { storage } from "../../../wire/proto/index.ts";
import { decodeRequest } from "../../node/streams/decode-request.ts";
import type { ServedCall, ServedStream } from "../../node/streams/served-call.ts";
import type { SnapshotSender } from "./snapshot-sender.ts";

/** The learner's end of a StreamSnapshot call. Its acks determine which chunks are sent. */
export class SnapshotLearner implements ServedStream {
  readonly #call: ServedCall;
  readonly #silenceMs: number;
  readonly #over = Promise.withResolvers<void>();
  #sending: SnapshotSender | undefined;
  #silence: RealTimer | undefined;
  #isGone = false;
  /** Rejects the pending `send` call, whose chunk has not been flushed yet. */
  #rejectSend: (reason: unknown) => void = () => undefined;

  constructor(call: ServedCall, silenceMs: number) {
    this.#call = call;
    this.#silenceMs = silenceMs;
    this.#over.promise.catch(() => undefined); // may reject before it is awaited
    // Do not read acks until sending starts.
    call.setPaused(true);
  }

  /** Resolves when the learner is done; rejects on a disconnect, bad ack or timeout. */
  drive(sending: SnapshotSender): Promise<void> {
    this.#sending = sending;
    const tooLong = new Error(`the learner has been silent for ${this.#silenceMs} ms`);
    this.#silence = realTime.setTimeout(() => this.#over.reject(tooLong), this.#silenceMs).unref();
    if (!this.#isGone) this.#call.setPaused(false);
    return this.#over.promise;
  }

  /** Resolves once the chunk is flushed. Blocks while the learner is not reading. */
  send(chunk: Uint8Array): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.#isGone) reject(gone());
      this.#rejectSend = reject;
      this.#call.send(chunk, resolve);
    });
  }

  /** Stops the silence timer and rejects any pending send. */
  stop(): void {
    realTime.clearTimeout(this.#silence);
    this.#rejectSend(new Error("the snapshot transfer has stopped"));
  }

  received(bytes: Uint8Array): void {
    this.#silence?.refresh();
    try {
      if (this.#sending?.acknowledged(decodeAck(bytes)) === "over") this.#over.resolve();
    } catch (error) {
      this.#over.reject(error);
    }
  }

  inputEnded(): void {
    this.#over.resolve();
  }

  closed(): void {
    this.#isGone = true;
    this.#over.reject(gone());
    this.#rejectSend(gone());
  }
}

function gone(): Error {
  return new Error("the learner has disconnected");
}

function decodeAck(bytes: Uint8Array): storage.SnapshotAck {
  try {
    return decodeRequest(storage.SnapshotAckSchema, bytes);
  } catch (error) {
    throw new RangeError(`malformed snapshot ack: ${String(error)}`);
  }
}
