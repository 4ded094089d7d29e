import type { JobError } from "../api/job-types.js";
import { LEAN_CHARS_MAX } from "../core/reserve.js";

/** How an attempt has ended. */
export type Outcome =
  | { readonly kind: "completed"; readonly result: string | undefined; readonly isDropped?: true }
  | { readonly kind: "failed"; readonly error: JobError; readonly isPermanent: boolean }
  | { readonly kind: "crashed"; readonly error: JobError }
  /** The job is handed back without counting the attempt, and so is a rate `permit` that it did not use. */
  | { readonly kind: "released"; readonly permit?: string | undefined };

/** Returns the outcome without what a full store has no room for. */
export function leanOutcome(outcome: Outcome): Outcome {
  if (outcome.kind === "released") return outcome;
  if (outcome.kind === "completed") {
    const fits = (outcome.result?.length ?? 0) <= LEAN_CHARS_MAX;
    return fits ? outcome : { kind: "completed", result: undefined, isDropped: true };
  }
  const { name, message } = outcome.error;
  const start = message.length > LEAN_CHARS_MAX ? `${message.slice(0, LEAN_CHARS_MAX)}…` : message;
  return { ...outcome, error: { name, message: start } };
}
