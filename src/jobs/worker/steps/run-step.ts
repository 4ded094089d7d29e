import { isNativeError } from "node:util/types";
import type { Transaction } from "../../../coordination/transact/transaction.ts";
import { checkStep } from "../../api/argument-checks.ts";
import type { StepOptions } from "../../api/handler-types.ts";
import { describeError, isPermanent, isRetryLater, StepFailedError } from "../../api/job-errors.ts";
import { finishedStep, RESULT_BYTES_MAX, reopened } from "../../store/journal-entry.ts";
import { retryDelayMs } from "../../store/retry-delay.ts";
import { resultJson } from "../result-json.ts";
import { type Ended, refused, refusing, type StepCall } from "./call.ts";
import { declareUndo } from "./declare-undo.ts";
import type { HandlerRun } from "./handler-run.ts";
import { inSequence, type Performed, perform, type StepArguments } from "./perform-step.ts";
import { replayCause, replayError, replayWatchedError, storeError } from "./stored-error.ts";
import { IN_SLOT_MS_MAX } from "./wait-calls.ts";

/** Replays the outcome of a step, or runs the step until it has one. */
export function reachStep(
  run: HandlerRun,
  call: StepCall,
  step: StepArguments,
): Promise<void> | void {
  const { key, entry } = call;
  const stored = run.journal.loaded.steps.get(key);
  if (entry.kind === "failure") return replayFailure(run, call, step);
  if (entry.threw !== undefined) return run.replay(call, finalFailure(run, call));
  if (entry.order !== undefined) return run.replay(call, { value: stored!.result });
  if (stored === undefined) {
    refusing(() => checkStep({ work: step.work, options: step.options }));
    return runAttempts(run, call, step);
  }
  // 0.4.0 has stored the result, which takes its place in the order as the end of a wait does.
  const end = { at: stored.at!, revision: stored.revision };
  const onEnd = () => run.record(call, { at: end.at }, { value: stored.result });
  call.update({ since: stored.since });
  return run.wait({ call, kind: "backoff", until: end.at, end, onEnd });
}

async function runAttempts(run: HandlerRun, call: StepCall, step: StepArguments): Promise<void> {
  const attempts = step.options?.attempts ?? run.port.settings.stepDefaults?.attempts ?? undefined;
  if (attempts !== undefined && run.journal.loaded.children.size > 0)
    call.update({ mayUndo: true });
  for (let pausesQueue = false; ;) {
    const { until } = call.entry;
    if (until !== undefined) {
      const keepsSlot = until - run.now() <= IN_SLOT_MS_MAX && !pausesQueue;
      await run.hold(call, { kind: "backoff", until, why: whyBackoff(call), keepsSlot });
    }
    const admission = run.admit(call);
    if (admission !== undefined) await admission;
    if (step.options?.undo) await declareUndo(run, call);
    let hasReturned = false;
    try {
      const returned = await perform(run, call, step);
      hasReturned = true;
      return await save(run, call, step, returned);
    } catch (error) {
      // The step has not failed by itself if the attempt is over.
      if (run.port.signal.aborted || run.port.isOver) throw error;
      // The work is done but its result is invalid. The handler must not take that for a failure.
      // Released programs catch that for a step without options, and continue.
      if (hasReturned && call.entry.order === undefined && (attempts ?? step.options?.undo)) {
        run.port.observe({ kind: "blamed", name: call.name });
        return run.fail(error);
      }
      run.withdraw(call);
      // The cancellation has aborted its signal, and will take the place of this error.
      if (run.isCanceling && !call.entry.within) continue;
      if (attempts === undefined) return failAtOnce(run, call, error);
      pausesQueue = isRetryLater(error) && error.pauseQueue;
      if (!(await planRetry(run, call, { ...step.options, attempts }, error)))
        return run.record(call, { threw: "failure" }, finalFailure(run, call));
    }
  }
}

async function save(run: HandlerRun, call: StepCall, step: StepArguments, done: Performed) {
  const { name } = call;
  const json = resultJson(done.value, run.port, name);
  const bytes = json === undefined ? 0 : Buffer.byteLength(json);
  if (bytes > RESULT_BYTES_MAX) {
    const advice = "store it elsewhere and return a reference";
    throw refused(
      `the result of step ${JSON.stringify(name)} is ${bytes} bytes of JSON; the limit is ${RESULT_BYTES_MAX}, so ${advice}`,
    );
  }
  run.journal.spend(bytes, name);
  // A later run gets the result from JSON, so this one does too.
  const resultOf = () => (json === undefined ? undefined : JSON.parse(json));
  const onComplete = step.options?.onComplete;
  const writes = onComplete
    ? [...done.writes, (tx: Transaction) => onComplete(tx, resultOf())]
    : done.writes;
  if (call.entry.until !== undefined) call.update({ until: undefined, error: undefined });
  run.enqueue(call, run.now());
  try {
    const value = finishedStep(call.entry, json);
    await run.port.steps.save(
      { key: call.key, name, value, isProgress: run.earnsAttempts },
      inSequence(writes),
    );
  } catch (error) {
    run.journal.spend(-bytes, name);
    throw error;
  }
  run.journal.setSaved(call);
  // The outer step may be tried again in this run.
  if (call.entry.within)
    run.journal.loaded.steps.set(call.key, { result: resultOf(), revision: 0, bytes });
  run.settleSaved(call, { value: resultOf() });
}

/** Gives the handler the original error of a step without `attempts`. */
function failAtOnce(run: HandlerRun, call: StepCall, thrown: unknown): void {
  // The outer step stores its own outcome.
  if (call.entry.within) return run.settle(call, { error: thrown });
  const error = storeError(thrown);
  try {
    run.journal.spend(JSON.stringify(error).length, call.name);
    run.journal.moveToFailure(call);
  } catch (limit) {
    return run.fail(limit);
  }
  run.memory.originals.set(call.key, thrown);
  run.record(call, { threw: "failure", error }, { error: thrown });
}

/** Notes a failed attempt in the call's entry. Returns false if it was the last. */
async function planRetry(
  run: HandlerRun,
  call: StepCall,
  options: StepOptions<unknown> & { readonly attempts: number },
  thrown: unknown,
): Promise<boolean> {
  const { port } = run;
  if (isRetryLater(thrown)) {
    const until = run.now() + Math.ceil(thrown.delayMs);
    if (thrown.pauseQueue) await port.steps.pauseQueue(until);
    call.update({ until, error: undefined });
  } else {
    const failures = (call.entry.failures ?? 0) + 1;
    call.update({ failures, error: storeError(thrown), until: undefined });
    if (failures >= options.attempts || isPermanent(thrown)) return false;
    port.observe({
      kind: "retrying",
      step: call.name,
      attempt: failures,
      attemptsMax: options.attempts,
      error: thrown,
    });
    const backoff = options.backoff ?? port.settings.stepDefaults?.backoff ?? port.terms.backoff;
    const delayMs = retryDelayMs(backoff, failures, port.attempt.id + call.name);
    call.update({ until: run.now() + Math.ceil(delayMs) });
  }
  if (call.isEnclosed && call.entry.until! - run.now() > IN_SLOT_MS_MAX) {
    port.warn(
      `step ${JSON.stringify(call.name)} keeps its slot while it backs off, because a lock, a transaction or ` +
        "another step waits for it; take the lock inside the step's function instead",
    );
  }
  run.journal.set(call.key, call.entry);
  return true;
}

function whyBackoff({ entry: { failures, error } }: StepCall): string {
  if (error === undefined) return "the step has asked to run later";
  const { name, message } = describeError(replayError(error));
  return `attempt ${failures} failed with ${JSON.stringify(`${name}: ${message}`.slice(0, 120))}`;
}

/** The first run gets a copy of the error too, so that it takes the path that every replay will take. */
function finalFailure({ port }: HandlerRun, call: StepCall): Ended {
  const { name, entry } = call;
  const onMiss = () => {
    call.isMisread = true;
  };
  const thrown = replayCause(entry.error!, port.settings.errors, onMiss);
  const fields = typeof thrown === "object" && thrown !== null ? thrown : undefined;
  const cause = isNativeError(thrown) ? thrown : replayError({ ...describeError(thrown), fields });
  const error = new StepFailedError(name, entry.failures!, cause as Error);
  call.isMisread = false;
  return { error };
}

/** Replays a failure that the handler has caught. If only the original error will do, the step runs again. */
async function replayFailure(run: HandlerRun, call: StepCall, step: StepArguments): Promise<void> {
  const { journal, memory } = run;
  const { key, name } = call;
  if (!memory.needsOriginal.has(key)) {
    const onMiss = () => {
      call.isMisread = true;
    };
    return run.replay(call, {
      error: replayWatchedError(call.entry.error!, run.port.settings.errors, onMiss),
    });
  }
  if (memory.originals.has(key)) return run.replay(call, { error: memory.originals.get(key) });
  run.replay(call, undefined);
  let returned: Performed;
  try {
    returned = await perform(run, call, step);
  } catch (error) {
    memory.originals.set(key, error);
    return run.settle(call, { error });
  }
  run.port.warn(
    `step ${JSON.stringify(name)} has run again and succeeded, because the handler did not recognize its replayed error; ` +
      "test error.name instead of its class, and give the step the option attempts",
  );
  run.withdraw(call);
  journal.clearFailures(name, "current");
  call.key = `step/${name}`;
  call.entry = { ...reopened(call.entry), since: call.entry.since };
  await journal.flush();
  await save(run, call, step, returned);
}
