import { UNAWAITED_LOCK } from "../../../coordination/internal/task.ts";
import { NEVER } from "../../store/job-record.ts";
import type { WaitEntry } from "../../store/journal-entry.ts";
import { type Call, refused, refusing } from "./call.ts";
import type { HandlerRun } from "./handler-run.ts";
import { type Moment, momentOf } from "./open-waits.ts";

/** A wait under a lock and a step's backoff may keep the job in its slot for this long. */
export const IN_SLOT_MS_MAX = 5_000;

/**
 * Replays the outcome of a sleep or of a wait for a signal or message, or starts to wait. `deadlineOf`
 * validates the arguments, and is called only the first time that the job gets here.
 */
export async function reachWait(
  run: HandlerRun,
  call: Call<WaitEntry>,
  deadlineOf: (now: number) => number,
): Promise<void> {
  const { steps, messages } = run.journal.loaded;
  const { kind } = call.entry;
  const outcomeOf = (message: number | undefined) => ({
    value: message === undefined ? steps.get(call.key)?.result : messages[message]!.result,
  });
  if (call.entry.order !== undefined) return run.replay(call, outcomeOf(call.entry.message));
  const stored = steps.get(call.key);
  const end = momentOf(stored);
  let until = call.entry.until ?? stored?.until;
  if (until === undefined && stored?.since === undefined) {
    const now = run.now();
    until = Math.max(now, Math.min(NEVER, Math.ceil(refusing(() => deadlineOf(now)))));
  }
  until ??= NEVER;
  if (end === undefined || stored?.since === undefined)
    checkEnclosedWait(run, call, until - run.now());
  if (call.entry.until === undefined) {
    call.update({ until, since: stored?.since ?? call.entry.since });
    run.journal.set(call.key, call.entry);
  }
  const onEnd = ({ at, message }: Moment) => run.record(call, { at, message }, outcomeOf(message));
  run.wait({ call, kind, until, end, onEnd });
}

/** Refuses or reports a long wait where the job cannot pause (rule: no-pause-while-holding). */
export function checkEnclosedWait({ port }: HandlerRun, call: Call, forMs: number): void {
  if (forMs <= IN_SLOT_MS_MAX || !call.isEnclosed) return;
  const open = call.scopes.filter(({ isOpen }) => isOpen);
  const held = open.reverse().find(({ what }) => what !== UNAWAITED_LOCK);
  const name = JSON.stringify(call.givenName);
  // Released programs wait inside steps. An uncertain lock may belong to a background task.
  if (call.entry.within || held === undefined) {
    const where = call.entry.within ? "inside a step" : "while it holds a lock";
    const advice = "wait before or after that";
    return port.warn(
      `the wait ${name} keeps its slot, because a job cannot pause ${where}; ${advice}`,
    );
  }
  const advice = "wait before or after that, and use a group to run jobs one at a time";
  throw refused(
    `the wait ${name} may last longer than ${IN_SLOT_MS_MAX} ms, but a job cannot pause while it holds ${held.what}; ${advice}`,
  );
}
