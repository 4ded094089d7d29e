import type { ChildInfo, StepInfo } from "../api/inspection-types.js";
import { changed, NEVER, type StoredJob } from "../store/job-record.js";
import type { QueueStore } from "../store/queue-store.js";
import type { Children, LoadedStep } from "../worker/steps/attempt-port.js";
import { readSteps } from "../worker/steps/read-steps.js";

const childrenListed = 50;

/** Lists the steps of a job in the order in which its handler reached them. */
export async function readStepLog(
  store: QueueStore,
  { id, record }: StoredJob,
): Promise<StepInfo[]> {
  // With `failedStep`, the children that have failed would count as not yet added.
  const loaded = await readSteps(store, { id, record: changed(record, { failedStep: undefined }) });
  const context = { now: store.now(), finishedAt: record.finishedAt };
  const timeOf = ({ since, at }: LoadedStep) => since ?? at ?? 0;
  return [...loaded.steps]
    .sort(([, a], [, b]) => timeOf(a) - timeOf(b) || a.revision - b.revision)
    .map(([key, stored]) => {
      const slash = key.indexOf("/");
      const [kind, name] = [key.slice(0, slash) as StepInfo["kind"], key.slice(slash + 1)];
      const until = stored.until === NEVER ? undefined : stored.until;
      const end =
        kind === "children"
          ? endOfChildren(stored, loaded.children.get(name), context)
          : endOfStep(kind, stored, context);
      return { kind, name, startedAt: stored.since, until, ...end };
    });
}

interface Context {
  readonly now: number;
  readonly finishedAt: number | undefined;
}

type End = Pick<StepInfo, "state" | "endedAt" | "result" | "children">;

function endOfStep(kind: StepInfo["kind"], stored: LoadedStep, { now, finishedAt }: Context): End {
  const { at, until = NEVER, result } = stored;
  if (result !== undefined) return { state: "done", endedAt: at, result };
  // Nothing is written when a deadline passes.
  const endedAt = at ?? (until <= (finishedAt ?? now) ? until : undefined);
  if (endedAt !== undefined) return { state: kind === "signal" ? "timed-out" : "done", endedAt };
  return { state: finishedAt === undefined ? "waiting" : "abandoned", endedAt: finishedAt };
}

function endOfChildren(stored: LoadedStep, known: Children | undefined, context: Context): End {
  const { count = 0, queue = "" } = stored;
  const ended = [...(known?.ended.values() ?? [])].map(({ id, at, error }): ChildInfo => {
    return { queue, id, state: error === undefined ? "completed" : "failed", endedAt: at, error };
  });
  // A child that has ended between the two reads is in both.
  const open = [...(known?.open ?? [])].flatMap(([index, child]): ChildInfo[] =>
    known?.ended.has(index)
      ? []
      : [{ ...child, state: "unfinished", endedAt: undefined, error: undefined }],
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
