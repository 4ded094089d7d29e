import { type Clock, sleep } from "@d-engine/core";
import type { RunReports } from "./run-reports.js";
import type { RunOutcome } from "./schedule-record.js";
import type { ScheduledRun } from "./scheduled-run.js";

export interface RunWorkSetup {
  readonly clock: Clock;
  readonly work: (run: ScheduledRun) => Promise<unknown> | unknown;
  readonly timeoutMs: number;
  /** Delay after which this run is reported as holding up the next one. */
  readonly holdsUpAfterMs: number;
  readonly reports: RunReports;
  /** Aborts when the run is lost or the schedule closes. */
  readonly signal: AbortSignal;
}

/** Grace period for aborted work. After that, the next run may start regardless. */
const endMsMax = 10_000;

/** Executes one run and resolves to its outcome. Never rejects. */
export async function runWork(
  run: Omit<ScheduledRun, "signal">,
  { clock, work, timeoutMs, holdsUpAfterMs, reports, signal: outer }: RunWorkSetup,
): Promise<RunOutcome> {
  const during = `the run for ${run.at.toISOString()}`;
  const late = new AbortController();
  const signal = AbortSignal.any([outer, late.signal]);
  let outcome: RunOutcome = "done";
  const worked = (async () => {
    try {
      await work({ ...run, signal });
    } catch (error) {
      // An error thrown after an abort does not count as a failure.
      if (signal.aborted) return;
      outcome = "failed";
      reports.failed(during, error);
    }
  })();
  const heldUp = clock.setTimer(holdsUpAfterMs, () => {
    reports.late(`${during} is still running, so the next run has to wait`);
  });
  const ended = await endsWithin(clock, worked, timeoutMs);
  heldUp.cancel();
  if (ended) return outcome;
  late.abort(reports.late(`${during} took longer than ${timeoutMs} ms and was asked to stop`));
  if (!(await endsWithin(clock, worked, endMsMax))) {
    reports.late(`${during} did not stop; other processes may start the next run now`);
  }
  return "timed out";
}

/** No caller awaits this, so the timer must not keep the process alive. */
async function endsWithin(clock: Clock, worked: Promise<void>, delayMs: number): Promise<boolean> {
  const ended = new AbortController();
  const late = sleep(clock, delayMs, { signal: ended.signal, ref: false }).then(
    () => false,
    () => true,
  );
  void worked.then(() => ended.abort());
  return await late;
}
