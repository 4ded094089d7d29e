import type { Clock } from "../../base/ports/clock.ts";
import { sleep } from "../../base/timing/sleep.ts";
import { type RunReports, textOf } from "./run-reports.ts";
import { RunSignal } from "./run-signal.ts";
import type { RunOutcome } from "./schedule-record.ts";
import type { ScheduledRun } from "./scheduled-run.ts";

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

/** How much of an error's text the schedule's record keeps. */
const errorCharsMax = 300;

export interface RunResult {
  readonly outcome: RunOutcome;
  /** Why the run failed or timed out. */
  readonly error: string | undefined;
  /** Whether the abort of its signal may have cut the work short. */
  readonly isInterrupted: boolean;
}

/** Executes one run and resolves to its result. Never rejects. */
export async function runWork(
  run: Omit<ScheduledRun, "signal">,
  { clock, work, timeoutMs, holdsUpAfterMs, reports, signal: outer }: RunWorkSetup,
): Promise<RunResult> {
  const during = `the run for ${run.at.toISOString()}`;
  const own = new RunSignal();
  const forward = (): void => own.abort(outer.reason);
  if (outer.aborted) forward();
  else outer.addEventListener("abort", forward, { once: true });
  let result: RunResult = { outcome: "done", error: undefined, isInterrupted: false };
  const worked = (async () => {
    try {
      await work({ ...run, signal: own.signal });
      result = { ...result, isInterrupted: own.wasNoticed };
    } catch (error) {
      // An error thrown after an abort does not count as a failure.
      if (own.isAborted) result = { ...result, isInterrupted: true };
      else {
        result = { outcome: "failed", error: storedTextOf(error), isInterrupted: false };
        reports.failed(during, error, run.at);
      }
    } finally {
      outer.removeEventListener("abort", forward);
    }
  })();
  const heldUp = clock.setTimer(holdsUpAfterMs, () => {
    reports.late(`${during} is still running, so the next run has to wait`);
  });
  const ended = await endsWithin(clock, worked, timeoutMs);
  heldUp.cancel();
  if (ended) return result;
  own.abort(
    reports.late(`${during} took longer than ${timeoutMs} ms and was asked to stop`, run.at),
  );
  if (!(await endsWithin(clock, worked, endMsMax))) {
    reports.late(`${during} did not stop; other processes may start the next run now`);
  }
  return { outcome: "timed out", error: `took longer than ${timeoutMs} ms`, isInterrupted: true };
}

function storedTextOf(error: unknown): string {
  const text = error instanceof Error ? `${error.name}: ${error.message}` : textOf(error);
  return text.length <= errorCharsMax ? text : `${text.slice(0, errorCharsMax)}…`;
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
