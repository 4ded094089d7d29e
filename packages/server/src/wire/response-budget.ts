import { EngineError } from "@d-engine/core";
import type { UnreadAnswers } from "@d-engine/node";
import type { PortMetrics } from "./port-metrics.js";

/** Below this an answer is not worth counting. */
const smallBytes = 16 * 1024;

export interface AnswerRoomSetup {
  /** Those of all connections. @defaultValue each connection is bounded by itself */
  readonly answers?: UnreadAnswers;
  readonly unsentBytesMax: number;
  readonly unsentBytes: (peer: string) => number;
  readonly metrics: Pick<PortMetrics, "unreadAnswers">;
}

/** A call with one answer. */
export interface AnsweredCall {
  /** Tells connections apart. */
  readonly connection: string;
  /** Calls back when the answer has been taken, or the call has ended in another way. */
  onOver(over: () => void): void;
  /** Ends the call at once, with all that is unread. */
  cutOff(): void;
}

/** Bounds the answers that have been asked for and are not read: of one connection, and of all. */
export class ResponseBudget {
  readonly #setup: AnswerRoomSetup;

  constructor(setup: AnswerRoomSetup) {
    this.#setup = setup;
  }

  /**
   * Counts an answer until its call is over.
   *
   * @throws EngineError `OUTCOME_UNKNOWN`: what was asked for may have been done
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
    // Who has read everything gets an answer, however little the others read.
    if (unread > 0 && !answers.hasRoom) {
      metrics.unreadAnswers += 1;
      throw refused(unread, `${answers.bytes} on all connections together`);
    }
    const reader = answers.open(() => call.cutOff());
    reader.unread(answerBytes);
    call.onOver(() => reader.close());
  }
}

function refused(unread: number, why: string): EngineError {
  const message = `${unread} bytes of answers are unread on this connection, and ${why}`;
  return new EngineError("OUTCOME_UNKNOWN", `${message}; read them, or ask for less at once`);
}

/** The caller no longer waits, so it cannot learn whether its call took effect. */
export function callerGone(): EngineError {
  return new EngineError("OUTCOME_UNKNOWN", "the caller canceled, or its deadline passed");
}
