import { setTimeout as pause } from "node:timers/promises";
import { type EngineErrorCode, isEngineError } from "d-engine/client";

export type Settled =
  | { readonly kind: "done" }
  | { readonly kind: "refused"; readonly code: EngineErrorCode }
  /** The outcome was still unknown at the deadline. */
  | { readonly kind: "open"; readonly why: string };

/** Errors that rule out the change, whatever happened to earlier attempts. */
const refusals: ReadonlySet<EngineErrorCode> = new Set<EngineErrorCode>([
  "INVALID_REQUEST",
  "QUORUM_AT_RISK",
  "LEARNER_NOT_READY",
]);
const pauseMs = 150;

/**
 * Retries a membership change until its outcome is known. Only one change runs at a time, so any
 * refusal other than CHANGE_IN_PROGRESS proves that no earlier attempt is awaiting commit.
 */
export async function settle(ask: () => Promise<unknown>, withinMs: number): Promise<Settled> {
  const deadlineMs = performance.now() + withinMs;
  let mayHaveHappened = false;
  for (;;) {
    try {
      await ask();
      return { kind: "done" };
    } catch (error) {
      if (!isEngineError(error)) throw error;
      const { code, outcome, message } = error;
      // An earlier attempt succeeded, so the change is now redundant.
      if (code === "INVALID_REQUEST" && mayHaveHappened) return { kind: "done" };
      if (refusals.has(code)) return { kind: "refused", code };
      mayHaveHappened ||= outcome === "unknown";
      if (performance.now() > deadlineMs) return { kind: "open", why: `${code}: ${message}` };
    }
    await pause(pauseMs);
  }
}
