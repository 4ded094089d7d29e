import type { ChildInfo, JobDetails, StepInfo } from "../api/inspection-types.ts";
import { describeError } from "../api/job-errors.ts";
import { readFailures } from "../store/failure-log.ts";
import { type JobRecord, NEVER, type StoredJob } from "../store/job-record.ts";
import {
  type CallFields,
  parseEntryKey,
  type StepEntry,
  type StoredStep,
} from "../store/journal-entry.ts";
import type { QueueStore } from "../store/queue-store.ts";
import {
  type Children,
  type LoadedJournal,
  readJournal,
  undosInOrder,
} from "../store/read-journal.ts";
import { isUndoing, undoName } from "../store/undoing.ts";

/** All that is stored about one call. */
type LoggedStep = CallFields &
  Pick<StepEntry, "error" | "failures"> &
  Pick<StoredStep, "result" | "count" | "queue" | "until">;

const childrenListed = 50;

/** Lists the steps of a job in the order in which its handler reached them. */
export async function readStepLog(
  store: QueueStore,
  job: StoredJob,
): Promise<Pick<JobDetails, "steps" | "unreadMessages">> {
  const journal = await readJournal(store, job);
  const { entries, steps, messages, children } = journal;
  const { record } = job;
  // No wait ends once the undoing has begun.
  const endedAt =
    record.undo?.state === "running" ? (record.failure?.endedAt ?? store.now()) : undefined;
  const context = { now: store.now(), finishedAt: record.finishedAt ?? endedAt };
  const calls = [...new Set([...entries.keys(), ...steps.keys()])].flatMap((key) => {
    const [entry, stored] = [entries.get(key), steps.get(key)];
    const message = entry?.kind === "message" ? entry.message : undefined;
    const { result } = (message === undefined ? stored : messages[message]) ?? {};
    const step = { ...entry, ...stored, result } as LoggedStep;
    // Other entries say only that a step has started, or that `retry` has forgotten it.
    if ((stored ?? step.order ?? step.until) === undefined) return [];
    const since = stored === undefined ? step.since : stored.since;
    return { key, step, since, time: since ?? step.at ?? 0, revision: stored?.revision ?? 0 };
  });
  const logged = calls
    .sort(
      (a, b) =>
        a.time - b.time ||
        (a.step.after ?? 0) - (b.step.after ?? 0) ||
        a.revision - b.revision ||
        (a.step.order ?? 0) - (b.step.order ?? 0),
    )
    .map(({ key, step, since }): StepInfo => {
      const { kind: stored, name } = parseEntryKey(key);
      const kind = stored === "failure" ? "step" : stored === "message" ? "signal" : stored;
      const until = step.until === NEVER ? undefined : step.until;
      const end =
        kind === "children"
          ? endOfChildren(step, children.get(name), context)
          : endOfStep(kind, step, context);
      const error = step.error && ("message" in step.error ? step.error : step.error.value);
      return {
        kind,
        name,
        startedAt: since,
        until,
        ...end,
        ...(stored === "message" && { isMessage: true as const }),
        ...(step.error && { error: describeError(error) }),
        ...(step.failures && { attempts: step.failures + Number(end.state === "done") }),
      };
    });
  const received = new Set(
    [...entries.values()].map((one) => one.kind === "message" && one.message),
  );
  const unread = messages.filter((_, at) => !received.has(at)).map(({ result }) => result);
  return {
    steps: [...withFailedAttempts(logged, record), ...undoLog(journal, record)],
    ...(unread.length > 0 && { unreadMessages: unread }),
  };
}

/** Lists the undos that have succeeded and those that are owed, once the undoing has begun. */
function undoLog(journal: LoadedJournal, { undo, runAt, finishedAt }: JobRecord): StepInfo[] {
  if (undo === undefined || undo.state === "declared") return [];
  const undos = undosInOrder(journal);
  const current = undos.find(([, { done }]) => done === undefined)?.[0];
  return undos.map(([step, { done }]): StepInfo => {
    const times = { startedAt: done?.since, endedAt: done?.at, until: undefined };
    const info = { kind: "step", isUndo: true, name: undoName(step), ...times } as const;
    if (done !== undefined)
      return { ...info, state: "done", ...(done.failures && { attempts: done.failures + 1 }) };
    if (step !== current || undo.error === undefined) return { ...info, state: "waiting" };
    const { step: _, stepAttempt, ...error } = undo.error;
    const state = undo.state === "failed" ? "failed" : "waiting";
    return { ...info, state, endedAt: finishedAt, until: runAt, error, attempts: undo.failures! };
  });
}

/** The journal forgets an error that has left the handler, but the job's record names its step. */
function withFailedAttempts(logged: readonly StepInfo[], record: JobRecord): StepInfo[] {
  const { error, failure, state } = record;
  const failures = readFailures(record);
  const failuresOf = (name: string): number =>
    name === error?.step
      ? (error.stepAttempt ?? 1)
      : failures.filter((one) => one.error?.step === name).length;
  const steps = logged.map((step) => {
    const count =
      step.state === "done" && step.kind === "step" && !step.attempts ? failuresOf(step.name) : 0;
    return count === 0 ? step : { ...step, attempts: count + 1 };
  });
  if (error?.step === undefined || state === "completed") return steps;
  if (steps.some(({ name }) => name === error.step)) return steps;
  const { step: name, stepAttempt: attempts = 1, ...thrown } = error;
  const startedAt = record.failedStepSince;
  const later = steps.findIndex((step) => (step.startedAt ?? 0) > (startedAt ?? NEVER));
  // A job that has paused since then has taken another path.
  const isRetried = state !== "failed" && record.waits === undefined && !isUndoing(record);
  steps.splice(later < 0 ? steps.length : later, 0, {
    kind: "step",
    name,
    state: isRetried ? "waiting" : "failed",
    startedAt,
    endedAt: isRetried ? undefined : failure?.endedAt,
    until: isRetried ? record.runAt : undefined,
    error: thrown,
    attempts,
  });
  return steps;
}

interface Context {
  readonly now: number;
  readonly finishedAt: number | undefined;
}

type End = Pick<StepInfo, "state" | "endedAt" | "result" | "children">;

function endOfStep(kind: StepInfo["kind"], stored: LoggedStep, { now, finishedAt }: Context): End {
  const { at, until = NEVER, result, threw } = stored;
  if (threw !== undefined)
    return { state: threw === "failure" ? "failed" : "abandoned", endedAt: at };
  if (result !== undefined) return { state: "done", endedAt: at, result };
  // Nothing is written when a deadline passes.
  const endedAt = at ?? (kind !== "step" && until <= (finishedAt ?? now) ? until : undefined);
  if (endedAt !== undefined) return { state: kind === "signal" ? "timed-out" : "done", endedAt };
  return { state: finishedAt === undefined ? "waiting" : "abandoned", endedAt: finishedAt };
}

function endOfChildren(stored: LoggedStep, known: Children | undefined, context: Context): End {
  const { count = 0, queue = "" } = stored;
  const ended = [...(known?.ended.values() ?? [])].map(({ id, at, error }): ChildInfo => {
    return { queue, id, state: error === undefined ? "completed" : "failed", endedAt: at, error };
  });
  const open = [...(known?.open.values() ?? [])].flatMap(
    ({ queue, id, isSuspended }): ChildInfo[] =>
      isSuspended ? [] : [{ queue, id, state: "unfinished", endedAt: undefined, error: undefined }],
  );
  const failed = ended.filter(({ state }) => state === "failed");
  const completed = ended.filter(({ state }) => state === "completed");
  const jobs = [
    ...failed.slice(0, childrenListed / 2),
    ...open,
    ...failed.slice(childrenListed / 2),
    ...completed,
  ];
  const missing = count - ended.length;
  // The end of a job cancels its unfinished children.
  const canceled = context.finishedAt === undefined ? 0 : missing;
  const children = {
    unfinished: missing - canceled,
    completed: completed.length,
    failed: failed.length + canceled,
    jobs: jobs.slice(0, childrenListed),
  };
  if (missing > 0)
    return { state: canceled > 0 ? "abandoned" : "waiting", endedAt: context.finishedAt, children };
  const endedAt = ended.reduce((last, child) => Math.max(last, child.endedAt!), stored.since ?? 0);
  return { state: failed.length > 0 ? "failed" : "done", endedAt, children };
}
