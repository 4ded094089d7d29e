import { realTime } from "../../../../base/timing/real-time.ts";
import type { AnswerRest } from "../../../node/streams/served-call.ts";
import type { GrpcExchange } from "./grpc-exchange.ts";

/** Sends one message in pieces, taking the next only when the previous one has been written. */
export class StreamedAnswer {
  readonly #exchange: GrpcExchange;
  #wake: (() => void) | undefined;
  #isStopped = false;

  constructor(exchange: GrpcExchange) {
    this.#exchange = exchange;
  }

  /** Resolves when the message is sent or the call is over. Resets the stream if a piece fails. */
  async send(start: Uint8Array, { bytes, pieces }: AnswerRest): Promise<void> {
    const exchange = this.#exchange;
    exchange.startMessage(start.length + bytes, start);
    try {
      for await (const piece of pieces) {
        if (this.#isStopped || exchange.isOver) return;
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
          exchange.continueMessage(piece, () => realTime.setImmediate(resolve));
        });
      }
    } catch (error) {
      // A status cannot follow half a message.
      exchange.cutOff();
      throw error;
    }
  }

  /** Must be called when the call breaks. */
  stop(): void {
    this.#isStopped = true;
    this.#wake?.();
  }
}
