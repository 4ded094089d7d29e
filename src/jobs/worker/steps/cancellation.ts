import { JobCanceledError } from "../../api/job-errors.ts";
import type { Call } from "./call.ts";
import type { HandlerRun } from "./handler-run.ts";
import type { EndedWait } from "./open-waits.ts";

/** Whether a wait ended before the job was canceled, so that the handler gets its outcome first. */
export function precedesCancellation(run: HandlerRun, { wait: { call }, end }: EndedWait): boolean {
  const { steps, cancellation } = run.journal.loaded;
  if (call.entry.within) return true;
  if (!call.isKnown && steps.get(call.key)?.since === undefined) return false;
  if (end.revision === undefined) return end.at <= cancellation!.at!;
  return end.revision < cancellation!.revision;
}

/**
 * Whether a step must end before a cancellation is delivered. The step after a failure is likely to be
 * undoing work already. One that a deploy has inserted may be outside the block that would undo it.
 */
export function delaysCancellation({ kind, entry, followsFinalFailure }: Call): boolean {
  return kind === "step" && (followsFinalFailure || entry.isInserted === true);
}

/** Makes the open calls throw. No step is running, so the handler knows all that it has to undo. */
export async function cancelOpenCalls(run: HandlerRun): Promise<void> {
  const { port, waits } = run;
  const calls = [...run.open];
  const inBackground = await findInBackground(run);
  for (const { kind, name } of calls)
    if (kind === "children") await port.steps.cancelChildren(name);
  if (run.state !== "running") return;
  const spared = inBackground.filter(({ kind }) => kind !== "step" && kind !== "children");
  run.journal.hasCanceled = true;
  for (const call of [...run.open]) {
    if (spared.includes(call) || run.busy.has(call) || call.outcome !== undefined) continue;
    waits?.delete(call);
    run.gated.delete(call);
    run.record(call, { threw: "cancellation" }, { error: new JobCanceledError(port.attempt.id) });
  }
}

/** Returns the open calls in functions that the handler has yet to await. An error there would be unhandled. */
export async function findInBackground({ open, task }: HandlerRun): Promise<Call[]> {
  const calls = [...open];
  const traces = calls.map(
    ({ promise }) => new Promise((resolve) => promise.trace(() => resolve(task.awaitsCaller))),
  );
  const areNeeded = await Promise.all(traces);
  if (!areNeeded.includes(true)) return [];
  return calls.filter(({ promise }, at) => !areNeeded[at] && promise.resumesFunction);
}

/** Whether the cancellation has stopped a step after a failure, and the handler has done nothing since. */
export function mayHaveStoppedUndoing({ journal, hasFinalFailure }: HandlerRun): boolean {
  const entries = [...journal.loaded.entries];
  const stopped = entries.find(
    ([key, { threw }]) => threw === "cancellation" && key.startsWith("step/"),
  );
  if (!hasFinalFailure || stopped === undefined) return false;
  return entries.every(([, { after = 0 }]) => after < stopped[1].order!);
}
