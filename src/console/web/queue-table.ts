import type { AnyQueueStatus, JobKind } from "../queue-types.ts";
import { element, note, table } from "./element.ts";
import { count, duration } from "./format.ts";
import { kindCount, kindCountText, kindName, kindsIn } from "./job-kinds.ts";
import { kindBadge, queueHref, queueLink, reasonText, schedulesLink } from "./queue-links.ts";

const states = ["waiting", "delayed", "active", "completed", "failed"] as const;

/** Lists queues with their counts, and why their jobs wait. Those without a worker come first. */
export function queueTable(queues: readonly AnyQueueStatus[]): HTMLElement {
  const titles = [
    "Queue",
    "Waiting",
    "Backing off",
    "Sleeping",
    "Active",
    "Completed",
    "Failed",
    "Workers",
  ];
  const sorted = [...queues].sort((a, b) => Number(lacksWorker(b)) - Number(lacksWorker(a)));
  const rows = table(
    [...titles, "Oldest waiting", "Why jobs wait"],
    sorted.map(queueRow),
    "rows queues",
  );
  return element("div", { class: "scrolls" }, rows);
}

function lacksWorker({ reason }: AnyQueueStatus): boolean {
  return reason?.kind === "no-worker";
}

function queueRow(queue: AnyQueueStatus): HTMLElement {
  const { kind, name, isPaused, counts, workerCount, oldestWaitingAt, reason } = queue;
  const cell = (label: string, ...content: (Node | string)[]) =>
    element("td", { class: "number", "data-label": label }, ...content);
  const countCell = (jobs: JobKind) => {
    const [label, text] = [kindName(jobs), kindCountText(queue, jobs)];
    const isBad =
      (jobs.state === "failed" || jobs.only === "backoff") && kindCount(queue, jobs) > 0;
    const attributes = { href: queueHref(queue, jobs), class: isBad && "is-failed", title: label };
    return cell(label, text === "0" ? text : element("a", attributes, text));
  };
  const parents = counts["waiting-children"] ?? 0;
  return element(
    "tr",
    { "data-key": `${kind}/${name}`, class: lacksWorker(queue) ? "alarm" : undefined },
    element(
      "td",
      { class: "title" },
      queueLink(queue),
      kindBadge(queue),
      isPaused && element("span", { class: "state warn" }, "paused"),
      lacksWorker(queue) && element("span", { class: "state is-alarm" }, "no worker"),
      queue.schedules !== undefined && note(schedulesLink(queue)),
    ),
    ...states.flatMap(kindsIn).map(countCell),
    cell("workers", count(workerCount)),
    cell(
      "oldest waiting",
      oldestWaitingAt === undefined ? "–" : duration(Math.max(0, Date.now() - oldestWaitingAt)),
    ),
    element(
      "td",
      { class: "why" },
      reason && reasonText(queue, reason),
      parents > 0 &&
        element(
          "p",
          {},
          element(
            "a",
            { href: queueHref(queue, { state: "waiting-children" }) },
            `${count(parents)} waiting-children`,
          ),
        ),
    ),
  );
}
