import type { ChildInfo, StepInfo } from "../api/inspection-types.js";
import { describeError } from "../api/job-errors.js";
import { NEVER, type StoredJob } from "../store/job-record.js";
import { type JournalEntry, parseEntryKey, type StoredStep } from "../store/journal-entry.js";
import type { QueueStore } from "../store/queue-store.js";
import { type Children, readJournal } from "../store/read-journal.js";

/** All that is stored about one call. */
type LoggedStep = JournalEntry & Pick<StoredStep, "result" | "count" | "queue">;

const childrenListed = 50;

/** Lists the steps of a job in the order in which its handler reached them. */
export async function readStepLog(store: QueueStore, job: StoredJob): Promise<StepInfo[]> {
  const { entries, steps, messages, children } = await readJournal(store, job);
  const context = { now: store.now(), finishedAt: job.record.finishedAt };
  const calls = [...new Set([...entries.keys(), ...steps.keys()])].flatMap((key) => {
    const [entry = {}, stored] = [entries.get(key), steps.get(key)];
    const { result } = (entry.message === undefined ? stored : messages[entry.message]) ?? {};
    const step: LoggedStep = { ...entry, ...stored, result };
    // Other entries say only that a step has started, or that `retry` has forgotten it.
    if ((stored ?? entry.order ?? entry.until) === undefined) return [];
    const since = stored === undefined ? entry.since : stored.since;
    return { key, step, since, time: since ?? step.at ?? 0, revision: stored?.revision ?? 0 };
  });
  return calls
    .sort(
      (a, b) =>
        a.time - b.time ||
        (a.step.after ?? 0) - (b.step.after ?? 0) ||
        a.revision - b.revision ||
        (a.step.order ?? 0) - (b.step.order ?? 0),
    )
    .map(({ key, step, since }) => {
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
      };
    });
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
