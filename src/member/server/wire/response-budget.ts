import { EngineError } from "../../../base/errors.ts";
import type { UnreadAnswers } from "../../node/streams/unread-answers.ts";
import type { PortMetrics } from "./port-metrics.ts";

/** Responses below this size are not counted. */
const smallBytes = 16 * 1024;

export interface ResponseBudgetSetup {
  /** Tracks unread responses of all connections. @defaultValue per-connection limit only */
  readonly answers?: UnreadAnswers;
  readonly unsentBytesMax: number;
  readonly unsentBytes: (peer: string) => number;
  readonly metrics: Pick<PortMetrics, "unreadAnswers">;
}

/** A call with a single response. */
export interface AnsweredCall {
  /** The unique name of the call's connection. */
  readonly connection: string;
  /** Registers a callback for when the response has been sent or the call has otherwise ended. */
  onOver(over: () => void): void;
  /** Aborts the call immediately, dropping any unread data. */
  cutOff(): void;
}

/** Limits the memory held by unread responses, per connection and in total. */
export class ResponseBudget {
  readonly #setup: ResponseBudgetSetup;

  constructor(setup: ResponseBudgetSetup) {
    this.#setup = setup;
  }

  /**
   * Counts a response against the budget until its call ends.
   *
   * @throws EngineError `OUTCOME_UNKNOWN` if over budget, since the request may have taken effect
   */
  take(call: AnsweredCall, answerBytes: number): void {
    if (answerBytes < smallBytes) return;
    const { unsentBytesMax, unsentBytes, metrics, answers } = this.#setup;
    const unread = unsentBytes(call.connection);
    if (unread + answerBytes > unsentBytesMax) {
      metrics.unreadAnswers += 1;
      throw refused(unread, `${answerBytes} more would exceed ${unsentBytesMax} (unsentBytesMax)`);
    }
    if (answers === undefined) return;
    // A client with nothing unread always gets its response, however slow other clients are.
    if (unread > 0 && !answers.hasRoom) {
      metrics.unreadAnswers += 1;
      throw refused(unread, `${answers.bytes} in total across all connections`);
    }
    const reader = answers.open(() => call.cutOff());
    reader.unread(answerBytes);
    call.onOver(() => reader.close());
  }
}

function refused(unread: number, why: string): EngineError {
  const message = `${unread} bytes of responses are unread on this connection, and ${why}`;
  return new EngineError(
    "OUTCOME_UNKNOWN",
    `${message}; read them, or send fewer requests concurrently`,
  );
}

/** The error for a caller that stopped waiting and cannot know if its call took effect. */
export function callerGone(): EngineError {
  return new EngineError("OUTCOME_UNKNOWN", "the caller canceled, or its deadline passed");
}
