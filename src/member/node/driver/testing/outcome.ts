import { EngineError, type EngineErrorCode, type Outcome } from "../../../../base/errors.ts";
import type { VirtualClock } from "./virtual-clock.ts";

/** The current state of a promise, which a test can inspect without awaiting it. */
export type PromiseState<T> =
  | { readonly kind: "pending" }
  | { readonly kind: "resolved"; readonly value: T }
  | { readonly kind: "rejected"; readonly code: EngineErrorCode; readonly outcome: Outcome }
  | { readonly kind: "threw"; readonly reason: unknown };

/** Tracks a promise and returns a function that reports its current state. */
export function follow<T>(promise: Promise<T>): () => PromiseState<T> {
  let standing: PromiseState<T> = { kind: "pending" };
  promise.then(
    (value) => {
      standing = { kind: "resolved", value };
    },
    (reason: unknown) => {
      standing =
        reason instanceof EngineError
          ? { kind: "rejected", code: reason.code, outcome: reason.outcome }
          : { kind: "threw", reason };
    },
  );
  return () => standing;
}

/** Summarizes a promise state as a short string for assertions. */
export function outcomeOf(standing: PromiseState<unknown>): string {
  if (standing.kind === "rejected") return `${standing.code} ${standing.outcome}`;
  return standing.kind;
}

/** Advances the clock until the promise settles, and returns its value. */
export async function resolved<T>(clock: VirtualClock, promise: Promise<T>): Promise<T> {
  const standing = follow(promise);
  await clock.advanceUntil(() => standing().kind !== "pending");
  if (standing().kind === "pending") throw new Error("still pending after a minute");
  return promise;
}

/** Returns the final state of a promise that settles without advancing the clock. */
export async function settled<T>(promise: Promise<T>): Promise<PromiseState<T>> {
  const standing = follow(promise);
  await promise.catch(() => undefined);
  return standing();
}
