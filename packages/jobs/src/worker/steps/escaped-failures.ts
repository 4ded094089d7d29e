/* What becomes of the failures of steps without `attempts` when the handler throws. */
import { causesOf } from "../../api/job-errors.js";
import { failureKey, reopened, STEPS_MAX } from "../../store/journal-entry.js";
import type { Call } from "./call.js";
import type { HandlerRun } from "./handler-run.js";

/**
 * Clears the failures that the handler has not dealt with, so that their steps run again in the next
 * attempt. Returns true instead if the handler must start again first, to get an original error.
 */
export function clearEscapedFailures(
  run: HandlerRun,
  failed: readonly Call[],
  thrown: unknown,
): boolean {
  const { journal, memory } = run;
  const errorOf = ({ outcome }: Call) => (outcome as { readonly error: unknown }).error;
  // Several steps may throw the same value. The last of them counts.
  const sources = new Map(failed.map((call) => [errorOf(call), call]));
  const sourceOf = (error: unknown) => sources.get(error);
  const escaped = causesOf(thrown, 2 * STEPS_MAX, (error) => !sourceOf(error)).flatMap(
    (one) => sourceOf(one) ?? [],
  );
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
  const entries = [...journal.loaded.entries].filter(([, { isNested }]) => !isNested);
  const lastCall = Math.max(0, ...entries.map(([, { after }]) => after ?? 0));
  for (const { name, entry } of escaped) {
    const isOtherStep = (key: string) => key.startsWith("step/") && key !== `step/${name}`;
    if (entries.some(([key, { after = 0 }]) => after >= entry.order! && isOtherStep(key))) {
      run.port.warn(
        `step ${JSON.stringify(name)} will run again, although other steps have run since it failed; ` +
          "to undo work only after its last failure, give it the option attempts",
      );
    }
  }
  // The handler may have thrown an error of its own for a failure that no call has followed.
  const unanswered = failed.filter(({ entry }) => entry.order! > lastCall);
  for (const name of new Set([...escaped, ...unanswered].map((call) => call.name)))
    clear(run, name);
  return false;
}

function hasOutcome({ journal }: HandlerRun, name: string): boolean {
  return journal.loaded.entries.get(`step/${name}`)?.order !== undefined;
}

function clear(run: HandlerRun, name: string): void {
  const { journal } = run;
  const first = journal.loaded.entries.get(failureKey(name, 0));
  journal.clearFailures(name, "first");
  // The open entry shows that the handler has dealt with earlier failures, and `retry` can name it.
  if (first !== undefined && journal.loaded.entries.size > 0 && !hasOutcome(run, name))
    journal.set(`step/${name}`, { ...reopened(first), clearedOrder: first.order });
}
