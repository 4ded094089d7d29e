import { type Call, refused, type StepCall } from "./call.ts";
import type { HandlerRun } from "./handler-run.ts";

/**
 * Stores that a step with `undo` is about to run. That must come first: after a crash in the step's function,
 * nothing else says that it may have had its effect (rule: complete-or-undo).
 */
export async function declareUndo(run: HandlerRun, call: StepCall): Promise<void> {
  const { journal, port } = run;
  // A replay skips the outer step, and would never get the function back.
  if (call.entry.within) {
    const where = `step ${JSON.stringify(call.name)} is inside step ${JSON.stringify(call.entry.within)}`;
    throw refused(`${where}, so it cannot have the option undo; give it to the outer step`);
  }
  if (journal.loaded.undos.get(call.name)?.after === call.entry.after) return;
  note(run, call);
  await journal.flush();
  port.throwIfAborted();
}

/** Declares the `undo` that a deploy has given to a step which has run already. */
export function declareInReplay(run: HandlerRun, call: Call): void {
  const { journal } = run;
  const { entry, name } = call;
  if (entry.order === undefined || entry.within || journal.loaded.undos.has(name)) return;
  // A cancellation may have come before the step started.
  if (entry.threw === "cancellation") return;
  note(run, call as StepCall);
}

function note({ journal }: HandlerRun, { name, entry }: StepCall): void {
  const { after = 0, lagMs, generation } = entry;
  journal.declareUndo(name, { after, index: journal.loaded.undos.size, lagMs, generation });
}
