import type { Check, Transaction } from "@d-engine/coordination";
import { checked, LazySignal } from "@d-engine/coordination/internal";
import { type Clock, EngineError, type Timer } from "@d-engine/core";
import { checkOnComplete } from "../api/argument-checks.js";
import { describeError, isPermanent, PermanentFailure } from "../api/job-errors.js";
import type { Job, JobAttempt, JobHandler } from "../api/job-types.js";
import type { Membership } from "../core/presence.js";
import { type ClaimedJob, missingPart, parse } from "../store/job-record.js";
import type { Outcome } from "../store/outcome.js";

/** A job that this worker has just claimed. */
export interface Claim {
  readonly job: ClaimedJob;
  /** `undefined` if someone has deleted the key. */
  readonly data: Uint8Array | undefined;
  readonly membership: Membership;
  readonly isSuspect: boolean;
  /** Under a rate limit: the key of the job's permit, and the time by which it must start. */
  readonly permit: { readonly key: string | undefined; readonly startByMs: number } | undefined;
}

/** A handler whose signal has aborted keeps its slot for this long. */
const stopGraceMs = 5_000;

/** One attempt, from its claim until its outcome is known. The first outcome counts. */
export class RunningJob<Data = unknown> {
  readonly claim: Claim;
  readonly writes: ((tx: Transaction) => unknown)[] = [];
  outcome: Outcome | undefined;
  /** What the handler threw, if the outcome is `failed`. */
  error: unknown;
  readonly #signal = new LazySignal();
  readonly #onEnd: () => void;
  #data: Data | undefined;
  #timer: Timer | undefined;
  #graceTimer: Timer | undefined;

  constructor(claim: Claim, onEnd: () => void) {
    this.claim = claim;
    this.#onEnd = onEnd;
  }

  get attempt(): JobAttempt<Data> {
    return attemptOf(this.claim.job, this.#data as Data);
  }

  /** Never rejects. */
  async run(
    handler: JobHandler<Data, unknown>,
    check: Check<Data> | undefined,
    clock: Clock,
  ): Promise<void> {
    const { timeoutMs } = this.claim.job.record;
    if (timeoutMs !== undefined)
      this.#timer = clock.setTimer(timeoutMs, () => this.#timeOut(timeoutMs));
    try {
      this.#decode(check);
      const result = await handler(this.#view());
      if (this.outcome === undefined) this.#end({ kind: "completed", result: jsonOf(result) });
    } catch (error) {
      this.#end(failureOf(error), error);
    }
  }

  /** Aborts the signal. If the handler does not end soon, the attempt ends without it. */
  stop(reason: () => unknown, clock: Clock): void {
    this.#signal.abort(reason);
    if (this.outcome !== undefined) return;
    this.#graceTimer ??= clock.setTimer(stopGraceMs, () => {
      const error = reason();
      this.#end(failureOf(error), error);
    });
  }

  /** Aborts the signal and hands the job back without waiting for the handler. */
  release(reason: () => unknown): void {
    if (this.outcome !== undefined) return;
    this.#signal.abort(reason);
    this.#end({ kind: "released" });
  }

  /** Hands back a job whose handler was never called, and its permit. */
  skip(): void {
    this.#end({ kind: "released", permit: this.claim.permit?.key });
  }

  /** Turns a completion that cannot be committed into a failure. */
  failInstead(error: unknown): void {
    this.outcome = failureOf(error);
    this.error = error;
  }

  #decode(check: Check<Data> | undefined): void {
    try {
      const { job, data } = this.claim;
      if (data === undefined) throw missingPart(job.id, "data");
      this.#data = parse<Data>(data);
      this.#data = checked(check, this.#data);
    } catch (cause) {
      const message = `the job's data is invalid: ${describeError(cause).message}`;
      throw new PermanentFailure(message, { cause });
    }
  }

  #view(): Job<Data> {
    const { id, record, claim } = this.claim.job;
    const signal = this.#signal;
    return {
      id,
      data: this.#data as Data,
      group: record.group,
      attempt: record.attempts + 1,
      attemptsMax: record.attemptsMax,
      token: claim.token,
      get signal() {
        return signal.signal;
      },
      onComplete: (write) => {
        checkOnComplete({ write });
        if (this.outcome === undefined) return void this.writes.push(write);
        const message = `the attempt at job ${JSON.stringify(id)} is over, so its writes are refused`;
        throw new EngineError("LOCK_LOST", message);
      },
    };
  }

  #timeOut(timeoutMs: number): void {
    const error = new EngineError("WAIT_TIMEOUT", `the job did not finish in ${timeoutMs} ms`);
    this.#signal.abort(() => error);
    this.#end(failureOf(error), error);
  }

  #end(outcome: Outcome, error?: unknown): void {
    if (this.outcome !== undefined) return;
    this.outcome = outcome;
    this.error = error;
    this.#timer?.cancel();
    this.#graceTimer?.cancel();
    this.#onEnd();
  }
}

export function attemptOf<Data>({ id, record }: ClaimedJob, data: Data): JobAttempt<Data> {
  const { group, attempts, attemptsMax } = record;
  return { id, data, group, attempt: attempts + 1, attemptsMax };
}

function failureOf(error: unknown): Outcome {
  return { kind: "failed", error: describeError(error), isPermanent: isPermanent(error) };
}

/** A retry would repeat the job's effects and return the same thing, so the failure is permanent. */
function jsonOf(result: unknown): string | undefined {
  try {
    return JSON.stringify(result);
  } catch (cause) {
    const message = `the handler's result cannot be stored as JSON: ${describeError(cause).message}`;
    throw new PermanentFailure(message, { cause });
  }
}
