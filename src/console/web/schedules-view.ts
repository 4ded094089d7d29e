import type { RunScheduleAnswer, ScheduleEntry, SchedulesAnswer } from "../api-types.ts";
import type { SchedulingQueue } from "../queue-types.ts";
import { call } from "./api.ts";
import { confirmed } from "./confirm.ts";
import { button, element, emptyState, table, update } from "./element.ts";
import { nameLabel, oneLine } from "./escapes.ts";
import { time } from "./format.ts";
import type { Page, View } from "./page.ts";
import { pollingView } from "./polling.ts";
import { processLabel } from "./process-label.ts";
import { queueLink, schedulesLink } from "./queue-links.ts";
import { queueSchedulesView } from "./queue-schedules-view.ts";

/** Opens the list of schedules, or the stored schedules of a queue, as the URL says. */
export function schedulesView(page: Page): View {
  const [, name] = page.route.path;
  return name ? queueSchedulesView(page, { kind: "jobs", name }) : listView(page);
}

/** Lists the schedules of `schedule()` with their last result and next time, and the queues that have their own. */
function listView(page: Page): View {
  const view = pollingView(page, async (root) => {
    const [{ schedules, more }, queues] = await Promise.all([
      call<SchedulesAnswer>("schedules"),
      call<SchedulingQueue[]>("scheduling-queues"),
    ]);
    const stored = queues.length > 0 && queueSection(queues);
    if (schedules.length === 0 && !more) {
      const text = "This page lists schedules.";
      update(root, stored || emptyState("Nothing is scheduled", element("p", {}, text)));
      return;
    }
    const names = ["Schedule", "Times", "Last run", "Scheduled for", "Skipped", "Next", ""];
    update(
      root,
      table(
        names,
        schedules.map((entry) => scheduleRow(entry, page)),
        "rows schedules",
      ),
      more ? element("p", { class: "note" }, "The list is truncated.") : "",
      stored,
    );
  });
  view.root.className = "stack";
  return view;
}

function queueSection(queues: readonly SchedulingQueue[]): HTMLElement {
  const title = "Stored in queues";
  const lines = queues.map((queue) =>
    element("p", {}, schedulesLink(queue), " in ", queueLink({ ...queue, kind: "jobs" })),
  );
  return element(
    "section",
    { class: "card", "aria-label": title, "data-key": "queues" },
    element("h2", {}, title),
    ...lines,
  );
}

function scheduleRow(entry: ScheduleEntry, page: Page): HTMLElement {
  const { name, cron, timezone, state, latest, leftOut, missedAt, next } = entry;
  const run = button("Run now…", () => page.attempt(() => runNow(name, page)));
  run.disabled = state === "running" || state === "unreadable";
  return element(
    "tr",
    { class: state === "running" ? "holds" : undefined, "data-key": name },
    element(
      "td",
      { class: "name" },
      nameLabel(name),
      missedAt !== null && missedNote(missedAt, state),
    ),
    element("td", { "data-label": "times" }, cron === null ? "–" : `${cron} (${timezone})`),
    lastRunCell(entry),
    element("td", { class: "number", "data-label": "scheduled for" }, time(latest)),
    element("td", { class: "number", "data-label": "skipped" }, time(leftOut)),
    element("td", { class: "number", "data-label": "next" }, time(next)),
    element("td", {}, page.session.level === "full" && run),
  );
}

function missedNote(missedAt: number, state: ScheduleEntry["state"]): HTMLElement {
  const why = state === "running" ? "The last run is still going." : "No process ran it.";
  const badge = element("span", { class: "state bad" }, "missed");
  return element("p", { class: "error missed" }, badge, ` ${time(missedAt)}. ${why}`);
}

async function runNow(name: string, page: Page): Promise<void> {
  const text = "One of its processes will run it once. The regular times stay as they are.";
  const question = { title: "Run this schedule now?", text, action: "Run now" };
  if (!(await confirmed({ ...question, subject: nameLabel(name) }))) return;
  page.say("Waiting for a process to take the run …");
  const { problem, process } = await call<RunScheduleAnswer>("run-schedule", { name });
  if (problem === null) page.say(`The run has started in ${processLabel(process).textContent}.`);
  else page.say(`Not started: ${problem}.`, "bad");
}

function lastRunCell({ state, manual, process, error }: ScheduleEntry): HTMLElement {
  const isWell = state === "running" || state === "done" || state === "never";
  const isOwnError = state === "failed" || state === "timed out" || state === "unreadable";
  return element(
    "td",
    { class: "last-run" },
    element("span", { class: isWell ? "state" : "state bad" }, state),
    manual && element("span", { class: "note" }, " started by hand"),
    state === "running" && element("p", {}, processLabel(process)),
    state === "stopped" && element("p", { class: "note" }, "Its process ended during the run."),
    error !== null &&
      element("p", { class: "error" }, isOwnError ? "" : "Previous run: ", oneLine(error)),
  );
}
