import {
  causesOf,
  describeError,
  failedStepOf,
  isCancellation,
  isRetryLater,
  PermanentFailure,
} from "../../api/job-errors.ts";
import { failureKey, parseEntryKey, reopened } from "../../store/journal-entry.ts";
import { type Call, type Ended, refused } from "./call.ts";
import { mayHaveStoppedUndoing } from "./cancellation.ts";
import type { HandlerRun, RunMemory } from "./handler-run.ts";

/** An `AggregateError` may hold the error of every step. */
const causesMax = 20_000;

/**
 * Decides what the end of a handler means: an outcome of the attempt, or a restart. `isPrompt` says that
 * the handler did no other asynchronous work after its last outcome.
 */
export function reviewEnd(run: HandlerRun, outcome: Ended, isPrompt: boolean): Ended | RunMemory {
  const hasThrown = "error" in outcome;
  if (hasThrown && causesOf(outcome.error, causesMax).some(isCancellation))
    return { error: endOfCancellation(run, outcome.error) };
  if (hasThrown) warnOfUnguardedRetry(run, failedStepOf(outcome.error));
  // A missing field of a replayed error causes a TypeError.
  const mayBeMisled = isPrompt && (!hasThrown || outcome.error instanceof TypeError);
  const startsAgain =
    (mayBeMisled && asksForOriginal(run, hasThrown)) ||
    (hasThrown && clearEscapedFailures(run, outcome.error, isPrompt));
  const error = hasThrown && !startsAgain ? undefined : run.check?.checkEnd(run.order.missing);
  if (error !== undefined) return { error };
  if (startsAgain) return { ...run.memory, check: undefined };
  const lostClass = isPrompt ? lostClassError(run) : undefined;
  if (lostClass !== undefined) return { error: lostClass };
  if (!hasThrown) warnOfUnreached(run);
  else if (blame(run, outcome.error, isPrompt) === undefined && !isRetryLater(outcome.error))
    guardLastStep(run);
  return outcome;
}

function warnOfUnreached({ journal, port }: HandlerRun): void {
  for (const key of journal.unreached) {
    const { isConcurrent, lagMs } = journal.loaded.entries.get(key)!;
    // A branch that has lost a race may still be busy with other work.
    if (isConcurrent && lagMs !== undefined) continue;
    return port.warn(
      `it has completed without reaching its finished step ${JSON.stringify(parseEntryKey(key).name)} again; ` +
        "unless a deploy has removed that step, the handler has taken another path; declare steps that undo work with the option undo",
    );
  }
}

/**
 * Sets `Journal.guard` to the last finished step with `attempts`. A replay that reaches that step has taken the
 * same path. Steps without `attempts` are exempt, since released programs notify, rethrow and expect a retry.
 */
function guardLastStep({ journal, lastWithAttempts }: HandlerRun): void {
  if (lastWithAttempts !== undefined && journal.guard === undefined)
    journal.setGuard(lastWithAttempts.name);
}

export function guardError(step: string): Error {
  return refused(
    `an earlier attempt ran step ${JSON.stringify(step)} and then failed outside of steps, but this attempt takes another path; ` +
      "that step may have undone work, so retry the job with fromStep, which can be an empty list",
  );
}

/** Returns an error if a replay has left its path after testing for a class that only an earlier process knew. */
export function lostClassError({ lastDelivered: call, order }: HandlerRun): Error | undefined {
  if (order.missing.size === 0 || call?.entry.kind !== "step" || !call.isMisread) return undefined;
  const { classes } = call.entry.error as { readonly classes: readonly string[] };
  return refused(
    `the handler took another path after step ${JSON.stringify(call.name)}, because this process does not know the class ` +
      `${classes[0]} of its error; list the class in the option errors of work, and retry the job`,
  );
}

/** Names the step whose error the handler has thrown, or has just replaced with its own. */
function blame(run: HandlerRun, thrown: unknown, isPrompt: boolean): string | undefined {
  const replaced = isPrompt && run.lastDelivered === run.lastFailed ? run.lastFailed : undefined;
  const name = failedStepOf(thrown) ?? (escapedIn(run, thrown, isPrompt)[0] ?? replaced)?.name;
  const entry = name === undefined ? undefined : run.journal.step(`step/${name}`);
  run.port.observe({ kind: "blamed", name, attempt: entry?.failures });
  return name;
}

/** After the failure of children, `retry` refuses only if a later step has `attempts`. */
function warnOfUnguardedRetry({ journal, port }: HandlerRun, step: string | undefined): void {
  const { entries } = journal.loaded;
  const order = step === undefined ? undefined : entries.get(`children/${step}`)?.order;
  if (order === undefined) return;
  const later = [...entries].filter(
    ([key, { after = 0 }]) => after >= order && /^(?:step|children)\//.test(key),
  );
  if (later.length === 0 || later.some(([key]) => journal.step(key)?.mayUndo)) return;
  port.warn(
    `a retry would run the children of ${JSON.stringify(step)} again, although other steps have run since ` +
      "they failed; if those steps undo work, give them the option attempts",
  );
}

/** Another attempt would only replay the cancellation. */
function endOfCancellation(run: HandlerRun, cause: unknown): unknown {
  if (!isCancellation(cause)) return new PermanentFailure(describeError(cause).message, { cause });
  if (!mayHaveStoppedUndoing(run)) return cause;
  const what = "the job was canceled after a failure, and may not have finished undoing its work";
  return new PermanentFailure(`${what}; retry the job to continue, or remove it`, { cause });
}

/**
 * Called when a replay leaves its path. If that may be because the last outcome was the copy of an error,
 * it notes that the next run needs the original, and returns true.
 */
export function asksForOriginal(run: HandlerRun, hasThrown = false): boolean {
  const { lastDelivered: call, memory, order } = run;
  if (order.missing.size === 0 || call?.entry.kind !== "failure") return false;
  // Otherwise a deploy has changed the path, and the step must not run again.
  if (!call.isMisread && !hasThrown) return false;
  const isCopy = !call.isFresh && !memory.needsOriginal.has(call.key);
  if (!isCopy || !("isLossy" in call.entry.error!) || hasOutcome(run, call.name)) return false;
  if ([...order.missing.values()].every((one) => one.isConcurrent && one.lagMs !== undefined))
    return false;
  memory.needsOriginal.add(call.key);
  return true;
}

function errorOf({ outcome }: Call): unknown {
  return (outcome as { readonly error: unknown }).error;
}

/** Returns the steps without `attempts` whose errors the handler has thrown, wrapped or quoted. */
function escapedIn(
  { failed, lastFailed, hasFinalFailure }: HandlerRun,
  thrown: unknown,
  isPrompt: boolean,
): Call[] {
  // Several steps may throw the same value. The last of them counts.
  const sources = new Map(failed.map((call) => [errorOf(call), call]));
  const causes = causesOf(thrown, causesMax, (error) => !sources.has(error));
  const escaped = causes.flatMap((error) => sources.get(error) ?? []);
  if (escaped.length > 0 || !isPrompt || !lastFailed || hasFinalFailure) return escaped;
  const quote = `: ${describeError(errorOf(lastFailed)).message}`;
  return describeError(thrown).message.endsWith(quote) ? [lastFailed] : [];
}

/**
 * Clears the failures that the handler has not dealt with, so that their steps run again in the next
 * attempt. Returns true instead if the handler must start again first, to get an original error.
 */
function clearEscapedFailures(run: HandlerRun, thrown: unknown, isPrompt: boolean): boolean {
  const { journal, memory, failed } = run;
  const escaped = escapedIn(run, thrown, isPrompt);
  const replayed = escaped.filter(
    (call) => !memory.originals.has(call.key) || memory.originals.get(call.key) !== errorOf(call),
  );
  if (replayed.length > 0) {
    for (const key of memory.originals.keys()) memory.needsOriginal.add(key);
    for (const { key, name } of replayed) {
      if (hasOutcome(run, name) && !memory.originals.has(key)) journal.clearFailures(name, "first");
      else memory.needsOriginal.add(key);
    }
    return true;
  }
  const entries = [...journal.loaded.entries].filter(([, { within }]) => !within);
  const lastCall = Math.max(0, ...entries.map(([, { after }]) => after ?? 0));
  for (const { name, entry } of escaped) {
    const isOtherStep = (key: string) => key.startsWith("step/") && key !== `step/${name}`;
    if (entries.some(([key, { after = 0 }]) => after >= entry.order! && isOtherStep(key))) {
      run.port.warn(
        `step ${JSON.stringify(name)} will run again, although other steps have run since it failed; ` +
          "to undo work only when the job fails, use the option undo",
      );
    }
  }
  // The handler may have thrown an error of its own for a failure that no call has followed.
  const unanswered = failed.filter(({ entry }) => entry.order! > lastCall);
  const kept = failed.find((call) => !unanswered.includes(call) && !hasOutcome(run, call.name));
  // A run that has only replayed will end in the same way each time.
  if (kept !== undefined && escaped.length === 0 && isPrompt && !run.lastDelivered?.isFresh) {
    run.port.warn(
      `step ${JSON.stringify(kept.name)} does not run again, because the handler caught its error and continued; ` +
        "to retry it, give it the option attempts, or throw its error, alone, as a cause or in an AggregateError",
    );
  }
  for (const name of new Set([...escaped, ...unanswered].map((call) => call.name)))
    clear(run, name);
  return false;
}

function hasOutcome({ journal }: HandlerRun, name: string): boolean {
  return journal.loaded.entries.get(`step/${name}`)?.order !== undefined;
}

function clear(run: HandlerRun, name: string): void {
  const { journal } = run;
  const first = journal.step(failureKey(name, 0));
  const hasUndo = journal.loaded.undos.size > 0;
  const cleared =
    first && hasUndo ? { error: first.error!, count: journal.failedUses(name) } : undefined;
  journal.clearFailures(name, "first");
  // The open entry shows that the handler has dealt with earlier failures, and `retry` can name it.
  if (first !== undefined && (journal.loaded.entries.size > 0 || hasUndo) && !hasOutcome(run, name))
    journal.set(`step/${name}`, { ...reopened(first), clearedOrder: first.order, cleared });
}
