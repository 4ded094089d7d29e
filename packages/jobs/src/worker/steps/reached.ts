import { EngineError } from "@d-engine/core";
import { asPermanent } from "../../api/job-errors.js";
import type { OpenWait } from "../../store/outcome.js";

/** The outcome of a step. `at` and `revision` say when it came about, if it comes from the store. */
export type Ended = ({ readonly value: unknown } | { readonly error: unknown }) & {
  readonly at?: number;
  readonly revision?: number;
  /** Orders waits with the same `at`. Unlike a revision, it is the same in every run. */
  readonly name?: string;
};

/** Where a step stands once it has done all that it can do now. */
export type Reached = Ended | Open;

export interface Open {
  readonly wait: OpenWait;
  /** With `openAt`, a signal that has not come yet counts as later than that time. */
  readonly recheck: (openAt?: number) => Promise<Reached>;
  /** The wait is known to end later than this. */
  readonly openAt?: number | undefined;
}

/** The error for a misuse of steps, which a retry would only repeat. */
export function refused(message: string): EngineError {
  return asPermanent(new EngineError("INVALID_REQUEST", message));
}

/** Runs a check whose errors a retry would only repeat. */
export function refusing<T>(check: () => T): T {
  try {
    return check();
  } catch (error) {
    throw error instanceof Error ? asPermanent(error) : error;
  }
}
