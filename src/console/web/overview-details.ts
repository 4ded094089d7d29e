import type { AnyQueueStatus, FailuresAnswer, QueueAnswer } from "../queue-types.ts";
import { call } from "./api.ts";
import { type Child, element } from "./element.ts";
import { causeLink, scanNote } from "./failure-groups.ts";
import { count, counted, duration } from "./format.ts";
import type { Page } from "./page.ts";
import { pollingView } from "./polling.ts";
import { jobLink, queueHref, queueLink, stepName } from "./queue-links.ts";

const everyMs = 10_000;
/** Each kind of detail is read for this many queues. The others get a link. */
const queuesMax = 5;
const linesShown = 3;
const longMs = 60_000;

/** The details of queues in trouble. They cost a scan, so they reload less often than the overview. */
export function queueDetails<Answer>(page: Page, path: string, fields: object, onRead: () => void) {
  let wanted: readonly AnyQueueStatus[] = [];
  let answers = new Map<string, Answer>();
  const read = async (): Promise<void> => {
    const fresh = new Map<string, Answer>();
    try {
      for (const { kind, name } of wanted)
        fresh.set(queueHref({ kind, name }), await call<Answer>(path, { kind, name, ...fields }));
    } finally {
      answers = fresh;
    }
    if (fresh.size > 0) onRead();
  };
  const { reload, close } = pollingView(page, read, everyMs);
  const want = (queues: readonly AnyQueueStatus[]): void => {
    const known = wanted.map((queue) => queueHref(queue));
    wanted = queues.slice(0, queuesMax);
    if (wanted.some((queue) => !known.includes(queueHref(queue)))) reload();
  };
  return { want, close, of: (queue: AnyQueueStatus) => answers.get(queueHref(queue)) };
}

/** Lists the most frequent causes of a queue's failures. */
export function causeList(queue: AnyQueueStatus, answer: FailuresAnswer | undefined): Child[] {
  const link = (text: string) => element("p", {}, element("a", { href: queueHref(queue) }, text));
  if (answer === undefined) return [link("See the causes of failure")];
  const lines = answer.groups
    .slice(0, linesShown)
    .flatMap((group) => [
      element("dt", {}, counted(group.failed + group.backingOff, "job")),
      element(
        "dd",
        {},
        causeLink(queue, group),
        ...(group.step === undefined ? [] : [" in step ", stepName(group.step)]),
      ),
    ]);
  const rest = answer.groups.length + answer.omittedGroups - linesShown;
  return [
    element("dl", { class: "facts causes" }, ...lines),
    rest > 0 && link(`and ${counted(rest, "other cause")}`),
    scanNote(answer),
  ];
}

export function runsLong({ longestRunning }: AnyQueueStatus, now: number): boolean {
  return longestRunning !== undefined && now - longestRunning.startedAt >= longMs;
}

/** Names the jobs of a queue that have run for over a minute. `active` adds those after the longest. */
export function longJobLines(queue: AnyQueueStatus, now: number, active?: QueueAnswer): Child[] {
  const longest = queue.longestRunning!;
  const others = (active?.lists[0]?.jobs ?? [])
    .map(({ id, startedAt = now, runningSteps: [step] = [] }) => ({
      id,
      startedAt,
      step: step?.name,
      stepStartedAt: step?.startedAt,
    }))
    .filter(
      ({ id, startedAt }) =>
        id !== longest.id && startedAt >= longest.startedAt && now - startedAt >= longMs,
    )
    .sort((a, b) => a.startedAt - b.startedAt);
  const since = (at: number) => duration(Math.max(0, now - at));
  const lines = [longest, ...others]
    .slice(0, Math.min(linesShown, queue.counts.active))
    .map(({ id, startedAt, step, stepStartedAt = startedAt }) =>
      element(
        "p",
        {},
        ...[
          "Job ",
          jobLink(queue, id),
          " of queue ",
          queueLink(queue),
          ` started ${since(startedAt)} ago`,
        ],
        ...(step === undefined
          ? []
          : [", and has been in step ", stepName(step), ` for ${since(stepStartedAt)}`]),
        ".",
      ),
    );
  const total = queue.counts.active;
  const href = queueHref(queue, { state: "active" });
  if (total > lines.length)
    lines.at(-1)?.append(" ", element("a", { href }, `See all ${count(total)} active jobs`));
  return lines;
}
