import type { Timer } from "../../../base/ports/clock.ts";
import type { StepContext, StepOptions, UndoContext } from "../../api/handler-types.ts";
import {
  describeError,
  isCancellation,
  isPermanent,
  PermanentFailure,
} from "../../api/job-errors.ts";
import { finishedStep, isStep, type StepEntry } from "../../store/journal-entry.ts";
import { handBack } from "../../store/outcome.ts";
import { type LoadedUndo, undosInOrder } from "../../store/read-journal.ts";
import { retryDelayMs } from "../../store/retry-delay.ts";
import { UNDO_ATTEMPTS, undoName } from "../../store/undoing.ts";
import { Call, type Ended, overError } from "./call.ts";
import { findInBackground } from "./cancellation.ts";
import type { HandlerRun } from "./handler-run.ts";
import { inSequence, perform } from "./perform-step.ts";
import { CAN_REJECT_QUIETLY, quietly } from "./quiet-rejection.ts";
import { idempotencyKeyOf } from "./step-context.ts";
import { replayError } from "./stored-error.ts";

/** How long a handler that seems stuck may take to reach a step, on top of twice the time that it once took. */
const patienceMs = { usual: 1_000, afterOtherWork: 10_000 };
const skippedMax = 20;

/**
 * An attempt that undoes a job's steps (rule: complete-or-undo). The `undo` functions are closures, which only
 * the handler can make. So the handler is replayed, but gets nothing except stored outcomes: no step starts
 * and no wait ends. It gets all of those first, because a closure may use the variables that they assign.
 *
 * The job is replayed even if the closures of its last run are still in memory. That costs one claim, and
 * means that a crash, a deploy and a cancellation all take the path that every test takes.
 */
export class Undoing {
  /** Whether the replay is over, and the handler's steps are rejected. */
  refusesSteps = false;
  readonly #run: HandlerRun;
  /** The undos that have not succeeded, in the order in which they run. */
  readonly #owed: readonly (readonly [name: string, undo: LoadedUndo])[];
  readonly #unreached: Set<string>;
  readonly #options = new Map<string, StepOptions<unknown> | undefined>();
  #patience: Timer | undefined;
  /** Set once the handler has ended. */
  #end: Ended | undefined;
  #skipped = 0;

  constructor(run: HandlerRun) {
    this.#run = run;
    this.#owed = undosInOrder(run.journal.loaded).filter(([, { done }]) => done === undefined);
    this.#unreached = new Set(this.#owed.map(([name]) => name));
  }

  /** Takes the `undo` of a call. Returns whether the call has a stored outcome, which is to be replayed. */
  onCall(call: Call): boolean {
    const run = this.#run;
    const { kind, name, entry } = call;
    this.#patience?.cancel();
    this.#patience = undefined;
    if (kind === "step" && this.#unreached.delete(name)) this.#options.set(name, call.options);
    if (run.state !== "running") return false;
    if (entry.order !== undefined) return true;
    if (isStep(entry) && run.journal.failedUses(name) < (entry.cleared?.count ?? 0)) {
      call.update({ kind: "failure", threw: "failure", order: entry.clearedOrder });
      run.replay(call, { error: replayError(entry.cleared!.error, run.port.settings.errors) });
    }
    return false;
  }

  /**
   * The replay outlasts the handler. `Promise.all` rejects at the first failure, but its other branches may
   * have got further in some attempt, and declared more undos.
   */
  onEnd(end: Ended): void {
    this.#end = end;
    this.#run.advanceSoon();
  }

  /** Called when the replay has no outcome left to deliver. The handler may still be busy with other work. */
  onIdle(): void {
    const run = this.#run;
    const hasAll = this.#unreached.size === 0;
    if (run.busy.size > 0) return;
    if (hasAll && run.order.missing.size === 0) return this.#conclude(undefined);
    const stuck = [...run.open].find(({ promise }) => promise.isAwaited && !promise.hasLost);
    if (((stuck ?? this.#end) === undefined && !hasAll) || this.#patience !== undefined) return;
    const lags = [...run.journal.loaded.entries.values(), ...this.#owed.map(([, undo]) => undo)];
    const lagMs = lags.reduce((most, one) => Math.max(most, one.lagMs ?? 0), 0);
    const extraMs = lagMs === 0 ? patienceMs.usual : patienceMs.afterOtherWork;
    // The job's timeout must not end every attempt during this wait.
    const waitMs = 2 * lagMs + Math.min(extraMs, (run.port.terms.timeoutMs ?? 4 * extraMs) / 4);
    const why = `the handler stops before it at ${JSON.stringify(stuck?.name)}, which has no stored outcome`;
    this.#patience = run.port.clock.setTimer(waitMs, () => {
      this.#patience = undefined;
      if (!this.#skipInserted()) this.#conclude({ value: why });
    });
  }

  #conclude(why: Ended | undefined): void {
    this.#run.conclude(this.#end ? "ended" : "abandoned", () => this.undoAll(this.#end ?? why));
  }

  /**
   * Passes over the steps that a deploy has put ahead of an owed one. They must not run, and their results
   * cannot be made up, so any use of those throws. Only a paused job is treated like this: its wait keeps the
   * handler from running on to its end, as if the job had completed.
   */
  #skipInserted(): boolean {
    const run = this.#run;
    const isPaused = [...run.journal.loaded.entries.values()].some(
      (one) => !isStep(one) && one.order === undefined,
    );
    if (!isPaused || this.#end || this.#unreached.size === 0 || run.order.missing.size === 0)
      return false;
    const inserted = [...run.open].filter(
      ({ kind, isKnown, name }) => kind === "step" && !isKnown && !this.#options.has(name),
    );
    this.#skipped += inserted.length;
    if (this.#skipped > skippedMax) return false;
    for (const call of inserted) run.skip(call, unknownResult(call));
    return inserted.length > 0;
  }

  /** Runs the undos. `end` says how the replay has ended, if it has not reached them all. */
  async undoAll(end: Ended | undefined): Promise<Ended | undefined> {
    const { port } = this.#run;
    this.#patience?.cancel();
    // A misuse or a limit never reaches a `catch`.
    if (!(end && "error" in end && this.#run.state === "abandoned")) await this.#refuseSteps();
    for (const [at, [name, undo]] of this.#owed.entries()) {
      if (port.notices.isClosing && at > 0) return void port.park(handBack([]));
      const options = this.#options.get(name);
      const failures = at === 0 ? port.terms.undoFailures : 0;
      try {
        port.throwIfAborted();
        if (typeof options?.undo !== "function") throw this.#whyMissing(name, end);
        await this.#undo(name, { ...undo, failures }, options);
      } catch (error) {
        const backoff = options?.backoff ?? port.settings.stepDefaults?.backoff;
        const delayMs = backoff && retryDelayMs(backoff, failures + 1, port.attempt.id + name);
        port.observe({ kind: "blamed", name: undoName(name), attempt: failures + 1, delayMs });
        return { error };
      }
    }
    return { value: undefined };
  }

  /** The handler may have taken a permit of its own pool for a step, which only an answer gives back. */
  async #refuseSteps(): Promise<void> {
    const { open, port } = this.#run;
    this.refusesSteps = true;
    if (![...open].some(({ kind }) => kind === "step")) return;
    const spared = new Set(CAN_REJECT_QUIETLY ? [] : await findInBackground(this.#run));
    for (const call of open)
      if (call.kind === "step" && !spared.has(call))
        call.promise.fail(quietly(overError(port.attempt.id)));
  }

  async #undo(
    step: string,
    { failures, generation }: Pick<StepEntry, "failures" | "generation">,
    { undo, timeoutMs }: StepOptions<unknown>,
  ): Promise<void> {
    const run = this.#run;
    const { port, journal } = run;
    const [name, since] = [undoName(step), run.now()];
    const call = new Call<StepEntry>(
      "step",
      name,
      { kind: "step", failures, generation },
      () => undefined,
    );
    call.key = `undo/${step}`;
    const stepIdempotencyKey = idempotencyKeyOf(port, [step, generation ?? 0]);
    const result = journal.loaded.steps.get(`step/${step}`)?.result;
    const work = (context: StepContext) =>
      undo!(
        structuredClone(result),
        Object.assign(context, { stepIdempotencyKey }) satisfies UndoContext,
      );
    const options = { attempts: UNDO_ATTEMPTS, ...(timeoutMs && { timeoutMs }) };
    const { writes } = await perform(run, call, { work, options });
    const done: StepEntry = { kind: "step", since, at: run.now(), failures: failures || undefined };
    const value = finishedStep(done, undefined);
    await port.steps.save({ key: call.key, name, value, isProgress: true }, inSequence(writes));
  }

  /** Only an error of the handler's own code may go away by itself. */
  #whyMissing(step: string, end: Ended | undefined): unknown {
    const what = `the undo of step ${JSON.stringify(step)} is owed`;
    const advice = "deploy a handler that reaches it and retry the job, or remove the job";
    let why = "the step no longer has that option";
    if (this.#unreached.has(step)) {
      if ("value" in end!) why = String(end.value);
      else if (!isPermanent(end!.error) && !isCancellation(end!.error)) return end!.error;
      else why = `the handler fails before it: ${describeError(end!.error).message}`;
    }
    return new PermanentFailure(`${what}, but ${why}; ${advice}`);
  }
}

function unknownResult({ name }: Call): unknown {
  const refuse = (_: object, key?: unknown) => {
    // Resolving a promise reads this.
    if (key === "then") return undefined as never;
    throw new PermanentFailure(
      `the result of step ${JSON.stringify(name)} is needed, but that step is new, and an undoing starts no step`,
    );
  };
  return new Proxy({}, { get: refuse, has: refuse, ownKeys: refuse });
}
