import { createHash } from "node:crypto";
import type { LazySignal } from "../../../coordination/internal/lazy-signal.ts";
import type { StepContext } from "../../api/handler-types.ts";
import type { AttemptPort } from "./attempt-port.ts";
import type { StepCall } from "./call.ts";
import type { HandlerRun } from "./handler-run.ts";
import type { StepAttempt } from "./working-steps.ts";

/** The argument of a step's function. Its key and signal are made on first use. */
export class LazyStepContext implements StepContext {
  declare readonly idempotencyKey: string;
  declare readonly signal: AbortSignal;
  readonly attempt: number;
  declare readonly emit: (value: unknown) => void;
  readonly #port: AttemptPort;
  readonly #call: StepCall;
  readonly #own: LazySignal;
  #signal: AbortSignal | undefined;

  static readonly idempotencyKey = {
    enumerable: true,
    get(this: LazyStepContext) {
      const { key, name, entry } = this.#call;
      const own = [name, entry.generation ?? 0];
      // A step may be named like the undo of another.
      return idempotencyKeyOf(this.#port, key.startsWith("undo/") ? [...own, "undo"] : own);
    },
  };

  static readonly signal = {
    enumerable: true,
    get(this: LazyStepContext) {
      this.#signal ??= AbortSignal.any([this.#port.signal, this.#own.signal]);
      return this.#signal;
    },
  };

  constructor(run: HandlerRun, attempt: StepAttempt, own: LazySignal) {
    this.attempt = attempt.number;
    this.emit = (value) => run.emit(value, attempt);
    this.#port = run.port;
    this.#call = attempt.call;
    this.#own = own;
    // Own properties survive a spread. Getters in an object literal would slow the garbage collector.
    Object.defineProperty(this, "idempotencyKey", LazyStepContext.idempotencyKey);
    Object.defineProperty(this, "signal", LazyStepContext.signal);
  }
}

/** Paused jobs depend on this never changing. Some services accept only UUIDs of version 4 as keys. */
export function idempotencyKeyOf(
  { queue, attempt, terms }: AttemptPort,
  own: readonly unknown[],
): string {
  const parts = [queue, attempt.id, terms.incarnation, ...own];
  const hex = createHash("sha256").update(JSON.stringify(parts)).digest("hex");
  return hex.replace(/^(.{8})(.{4})(.{3})(.{3})(.{12}).*/, "$1-$2-4$3-8$4-$5");
}
