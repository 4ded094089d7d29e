import type {
  AnyQueueStatus,
  InspectedState,
  JobKind,
  QueueAnswer,
  QueueRef,
} from "../queue-types.ts";
import { call } from "./api.ts";
import { type Child, element, emptyState, facts, note, update } from "./element.ts";
import { nameLabel } from "./escapes.ts";
import { failureGroups } from "./failure-groups.ts";
import { count, counted, duration, relative } from "./format.ts";
import { JobActions } from "./job-actions.ts";
import { kindCountText, kindName, kindsIn } from "./job-kinds.ts";
import { jobSearch } from "./job-search.ts";
import { jobList, jobTable } from "./job-table.ts";
import type { Page, View } from "./page.ts";
import { pollingView } from "./polling.ts";
import { processLabel } from "./process-label.ts";
import { queueCharts } from "./queue-charts.ts";
import {
  kindBadge,
  queueHref,
  reasonBanner,
  type Selection,
  schedulesLink,
} from "./queue-links.ts";

const workersShown = 5;

/** Shows a queue's limits, workers and last hour, and lists or finds its jobs. */
export function queueView(page: Page, queue: QueueRef): View {
  const [tab] = page.route.path;
  const [head, tabs] = [
    element("div", { class: "stack" }),
    element("nav", { class: "states", "aria-label": "States" }),
  ];
  const search = searchForm(page, queue);
  const charts = queueCharts(page, queue);
  const bar = element("div", { class: "bar", hidden: true }, tabs, search.form);
  const actions = new JobActions(page, queue, () => {
    lists.reload();
    failures.reload();
  });
  const failures = failureGroups(page, queue, actions);
  const lists = pollingView(page, async (root) => {
    const asked = page.route;
    const selection = selectionOf(page);
    const answer = await call<QueueAnswer>("queue", { ...queue, ...selection, split: true });
    if (page.route !== asked) return;
    const { status } = answer;
    bar.hidden = status === null;
    // The jobs of a cause belong right below it.
    charts.root.classList.toggle("gone", status === null || selection.failure !== undefined);
    failures.follow(status, selection.failure);
    update(head, heading(queue, status, actions), ...(status ? summary(status) : []));
    if (status === null)
      return update(
        root,
        emptyState(
          "There is no such queue",
          note("It has never had a job or a worker, or it was deleted."),
        ),
      );
    update(tabs, ...stateTabs(status, selection));
    update(root, ...jobSections(status, answer, selection, actions));
  });
  lists.root.className = "stack";
  search.show(selectionOf(page));
  return {
    root: element(
      "div",
      { class: "stack" },
      head,
      failures.root,
      charts.root,
      bar,
      lists.root,
      search.results,
    ),
    navigate: () => {
      const [nextTab, name, id] = page.route.path;
      if (nextTab !== tab || name !== queue.name || id) return false;
      search.show(selectionOf(page));
      lists.reload();
      return true;
    },
    close: () => {
      lists.close();
      failures.close();
      charts.close?.();
    },
  };
}

function selectionOf({ route: { params } }: Page): Selection {
  const [state, only, failure, after, find] = ["state", "only", "failure", "after", "find"].map(
    (name) => params.get(name) || undefined,
  );
  return {
    state: state as InspectedState | undefined,
    only: only as JobKind["only"],
    failure,
    after,
    find,
  };
}

function searchForm(page: Page, queue: QueueRef) {
  const label = queue.kind === "jobs" ? "Id, group or text in the data" : "Id or text in the data";
  const results = element("div");
  const input = element("input", { type: "search", "aria-label": label, placeholder: label });
  const form = element(
    "form",
    { class: "find", role: "search" },
    input,
    element("button", {}, "Find"),
  );
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    const [before, selection] = [location.hash, { find: input.value }];
    location.hash = queueHref(queue, selection);
    if (location.hash === before) show(selection);
  });
  const show = ({ find, state }: Selection): void => {
    input.value = find ?? "";
    results.replaceChildren(...(find?.trim() && !state ? [jobSearch(page, queue, find)] : []));
  };
  return { form, results, show };
}

function heading(queue: QueueRef, status: AnyQueueStatus | null, actions: JobActions): HTMLElement {
  return element(
    "header",
    { class: "heading" },
    element(
      "h1",
      {},
      element("a", { href: "#queues" }, "Queues"),
      " / ",
      element("bdi", { class: "name" }, nameLabel(queue.name)),
    ),
    kindBadge(queue),
    status?.isPaused && element("span", { class: "state warn" }, "paused"),
    element("div", { class: "actions" }, status !== null && actions.pause(status.isPaused)),
  );
}

function summary(status: AnyQueueStatus): Child[] {
  const { reason, counts, limits, oldestWaitingAt, lastFailedAt } = status;
  const { concurrency, rate, groupConcurrency, groupRate, jobsMax } = limits;
  const perGroup = [
    ...(groupConcurrency === null ? [] : [`${counted(groupConcurrency, "job")} at a time`]),
    ...(groupRate === undefined ? [] : [rateText(groupRate)]),
  ];
  const title =
    counts.waiting > 0
      ? `${counted(counts.waiting, "job is", "jobs are")} waiting.`
      : "A job is due.";
  const pairs = [
    ["Workers", workerList(status)],
    ["Concurrency limit", concurrency === null ? "none" : counted(concurrency, "active job")],
    ["Rate limit", rate === null ? "none" : rateText(rate)],
    ["Per group", perGroup.join(", ")],
    ["Size limit", jobsMax !== null && counted(jobsMax, "unfinished job")],
    ["Stored schedules", schedulesLink(status)],
    [
      "Oldest waiting",
      oldestWaitingAt !== undefined && duration(Math.max(0, Date.now() - oldestWaitingAt)),
    ],
    ["Last failure", lastFailedAt !== undefined && relative(lastFailedAt)],
  ] as const;
  return [
    reason && reasonBanner(status, title, reason),
    element("section", { class: "card wide" }, facts(pairs)),
  ];
}

/** Formats a rate limit. Its period is exact, unlike that of `duration`. */
function rateText({ max, perMs }: { readonly max: number; readonly perMs: number }): string {
  const units = [
    ["h", 3_600_000],
    ["min", 60_000],
    ["s", 1_000],
  ] as const;
  const [unit, size] = units.find(([, one]) => perMs % one === 0) ?? ["ms", 1];
  return `${counted(max, "job")} per ${count(perMs / size)} ${unit}`;
}

function workerList({ workers, workerCount }: AnyQueueStatus): Child {
  if (workerCount === 0) return "none";
  const lines = workers
    .slice(0, workersShown)
    .map(({ process, slots }) =>
      element(
        "p",
        {},
        processLabel(process ?? null),
        slots !== undefined && `, ${counted(slots, "slot")}`,
      ),
    );
  const more = workerCount > lines.length && note(`and ${count(workerCount - lines.length)} more`);
  return element("div", {}, ...lines, more);
}

function stateTabs(
  status: AnyQueueStatus,
  { state, only, find, failure }: Selection,
): HTMLElement[] {
  const tab = (one: Selection, ...content: Child[]) => {
    const isCurrent = one.state === state && one.only === (only ?? one.only) && !find && !failure;
    return element(
      "a",
      { href: queueHref(status, one), "aria-current": isCurrent && "page" },
      ...content,
    );
  };
  const kinds = (Object.keys(status.counts) as InspectedState[]).flatMap(kindsIn);
  return [
    tab({}, "all"),
    ...kinds.map((one) =>
      tab(one, `${kindName(one)} `, element("b", {}, kindCountText(status, one))),
    ),
  ];
}

function jobSections(
  status: AnyQueueStatus,
  { lists, found }: QueueAnswer,
  selection: Selection,
  actions: JobActions,
): Child[] {
  const { state, find, failure } = selection;
  const shown = lists.filter(
    ({ jobs, next }) => state !== undefined || jobs.length > 0 || (next !== undefined && !find),
  );
  const sections = shown.map((list) => jobList(status, list, selection, actions));
  const none = failure ? "No job has this cause of failure now." : "The queue has no jobs.";
  if (find === undefined) return sections.length > 0 ? sections : [note(none)];
  const byId =
    found &&
    element(
      "section",
      { class: "jobs", "aria-label": "Job with this id" },
      element("h2", {}, "With this id: ", found.state),
      jobTable(status, found.state, [found], actions),
    );
  // Most texts are not groups, so empty lists must not push the matches out of sight.
  const onward = lists
    .filter((list) => list.next !== undefined && !shown.includes(list))
    .map(({ state, only, next: after }) =>
      element(
        "a",
        { href: queueHref(status, { state, only, find, after }) },
        kindName({ state, only }),
      ),
    );
  const hint =
    onward.length > 0 &&
    element(
      "p",
      { class: "note actions" },
      "If this is a group, look further for its jobs in:",
      ...onward,
    );
  return [byId, ...sections, hint];
}
