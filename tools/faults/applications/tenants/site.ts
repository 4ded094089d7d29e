import type { EngineClient } from "d-engine";
import type { Prng } from "../../../../src/simulator/prng.ts";

export const QUEUE_NAME = "tenants";
export const QUEUE_PREFIX = `_coordination/jobs/${QUEUE_NAME}/`;

/** How a call has ended. */
export interface CallEnd {
  readonly outcome: "done" | "rejected" | "unknown";
  /** The code of its error. */
  readonly code?: string | undefined;
}

/** A simulated process, as the tenants' program sees it. */
export interface Site {
  readonly name: string;
  readonly library: Pick<typeof import("d-engine"), "isEngineError"> &
    Pick<typeof import("d-engine/coordination"), "transact"> &
    Pick<typeof import("d-engine/jobs"), "queue">;
  readonly client: EngineClient;
  readonly random: Prng;
  /** Whether it has neither ended nor begun to stop. */
  readonly isRunning: boolean;
  /** The dates at which it began to stop, and at which it ended. They are infinite before that. */
  readonly stoppedAt: number;
  readonly endedAt: number;
  /** The date, with fractions of a millisecond. */
  now(): number;
  /** Never resolves once the process has ended. */
  sleep(delayMs: number): Promise<void>;
  /** Runs `work` in the process. A rejection fails the run. */
  start(work: () => Promise<void>): void;
  /** Awaits a call that may be refused with one of `refusals`. The site judges any other error. */
  attempt(what: string, call: Promise<unknown>, refusals: readonly string[]): Promise<CallEnd>;
  kill(afterMs: number): void;
  note(text: string): void;
}
