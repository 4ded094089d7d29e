import type { ChangeAnswer } from "../api-types.ts";
import type { QueueRef, QueueSchedulesAnswer, ScheduleRow } from "../queue-types.ts";
import { call } from "./api.ts";
import { confirmed } from "./confirm.ts";
import { button, type Child, element, emptyState, note, table, update } from "./element.ts";
import { nameLabel, oneLine } from "./escapes.ts";
import { count, relative, time } from "./format.ts";
import { jsonCode } from "./job-table.ts";
import type { Page, View } from "./page.ts";
import { pollingView } from "./polling.ts";
import { groupLink, jobHref, queueLink, reasonBanner, schedulesHref } from "./queue-links.ts";

/** A schedule that is due for less than this is probably just being handled. */
const overdueMs = 5_000;

const ACTIONS = {
  Pause: {
    ...{ path: "pause-schedule", fields: { paused: true }, done: "paused" },
    text: "It adds no jobs until it is resumed. The times of the pause get none later either.",
  },
  Resume: {
    ...{ path: "pause-schedule", fields: { paused: false }, done: "resumed" },
    text: "It adds a job at its next time. The times of the pause get none.",
  },
  Remove: {
    ...{ path: "remove-schedule", fields: {}, done: "removed" },
    text: "It is deleted with its data, which cannot be undone. The jobs that it has added stay.",
  },
} as const;

type Verb = keyof typeof ACTIONS;

/** Lists a page of the schedules that are stored in a queue, and pauses, resumes or removes them. */
export function queueSchedulesView(page: Page, queue: QueueRef): View {
  const startOf = (name: string) => page.route.params.get(name) || undefined;
  const input = element("input", {
    type: "search",
    "aria-label": "Id, or its start",
    placeholder: "Id, or its start",
  });
  const form = element(
    "form",
    { class: "find", role: "search" },
    input,
    element("button", {}, "Find"),
  );
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    location.hash = schedulesHref(queue.name, { from: input.value });
  });
  const buttonOf = (verb: Verb, id: string): Child => {
    if (page.session.level !== "full") return undefined;
    const run = () => changeSchedule(page, queue, verb, id).finally(list.reload);
    return button(`${verb}…`, () => page.attempt(run));
  };
  const list = pollingView(page, async (root) => {
    const asked = page.route;
    const start = { from: startOf("from"), after: startOf("after") };
    const answer = await call<QueueSchedulesAnswer>("queue-schedules", { ...queue, ...start });
    if (page.route === asked) update(root, ...sections(queue, answer, start, buttonOf));
  });
  list.root.className = "jobs";
  input.value = startOf("from") ?? "";
  const title = element(
    "h1",
    {},
    element("a", { href: "#schedules" }, "Schedules"),
    " / ",
    queueLink(queue),
  );
  return {
    root: element(
      "div",
      { class: "stack" },
      element("header", { class: "heading" }, title, form),
      list.root,
    ),
    navigate: () => {
      if (page.route.path[1] !== queue.name) return false;
      input.value = startOf("from") ?? "";
      list.reload();
      scrollTo(0, 0);
      return true;
    },
    close: list.close,
  };
}

function sections(
  queue: QueueRef,
  { status, schedules, next, now }: QueueSchedulesAnswer,
  { from, after }: Record<"from" | "after", string | undefined>,
  buttonOf: (verb: Verb, id: string) => Child,
): Child[] {
  if (status === null) return [emptyState("There is no such queue")];
  if (status.schedules === undefined)
    return [emptyState("The queue has no stored schedules", note("queue.schedule() stores one."))];
  const { reason } = status;
  const rows = schedules.map((schedule) => {
    const { id, isPaused } = schedule;
    const buttons = [buttonOf(isPaused ? "Resume" : "Pause", id), buttonOf("Remove", id)];
    return element(
      "tr",
      { "data-key": id, "aria-current": id === from && "true" },
      ...cellsOf(queue, schedule, now),
      element("td", {}, element("div", { class: "actions" }, ...buttons)),
    );
  });
  const links = [
    (from ?? after) !== undefined &&
      element("a", { href: schedulesHref(queue.name) }, "First page"),
    next !== undefined &&
      element("a", { href: schedulesHref(queue.name, { after: next }) }, "Next page"),
  ];
  const titles = ["Schedule", "Times", "Data", "Last job", "Next", ""];
  return [
    (reason?.kind === "no-worker" || reason?.kind === "paused") &&
      reasonBanner(queue, "No job starts.", reason),
    note(
      `${count(status.schedules)} in all, sorted by id.`,
      from !== undefined && schedules[0]?.id !== from && ` None has the id "${nameLabel(from)}".`,
    ),
    rows.length === 0
      ? note("None comes after that.")
      : table(titles, rows, "rows job-rows stored"),
    links.some(Boolean) &&
      element("nav", { class: "pager", "aria-label": "Pages of schedules" }, ...links),
  ];
}

function cellsOf(queue: QueueRef, schedule: ScheduleRow, now: number): HTMLElement[] {
  const { id, cron, timezone, group, isPaused, nextAt, lastAt, lastJobId, missedAt } = schedule;
  const isOverdue = nextAt !== undefined && now - nextAt >= overdueMs;
  // A later job shows that the cause has passed.
  const missed =
    missedAt !== undefined &&
    element(
      "p",
      { class: missedAt > (lastAt ?? 0) ? "error" : "note" },
      `missed ${time(missedAt)}`,
    );
  return [
    element(
      "td",
      { class: "title" },
      element("bdi", { class: "name" }, nameLabel(id)),
      isPaused && element("span", { class: "state warn" }, "paused"),
      isOverdue && element("span", { class: "state is-alarm" }, "overdue"),
      group !== undefined && note("group ", groupLink(queue, group)),
    ),
    element("td", {}, element("code", {}, oneLine(cron)), note(oneLine(timezone))),
    element("td", { class: "data" }, jsonCode(schedule.data)),
    element(
      "td",
      { "data-label": "last job" },
      lastJobId === undefined
        ? "–"
        : element("a", { href: jobHref(queue, lastJobId) }, time(lastAt)),
      missed,
    ),
    element(
      "td",
      { "data-label": "next" },
      time(nextAt),
      nextAt !== undefined && note(relative(nextAt, now)),
    ),
  ];
}

async function changeSchedule(page: Page, queue: QueueRef, verb: Verb, id: string): Promise<void> {
  const { path, fields, done, text } = ACTIONS[verb];
  const question = { title: `${verb} this schedule?`, text, subject: nameLabel(id) };
  if (!(await confirmed({ ...question, action: `${verb} schedule`, dismiss: "Back" }))) return;
  const { changed } = await call<ChangeAnswer>(path, { ...queue, id, ...fields });
  if (changed) page.say(`The schedule was ${done}.`);
  else page.say(`The schedule was not ${done}, because it is gone.`, "bad");
}
