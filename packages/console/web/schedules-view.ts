import type { ScheduleEntry, SchedulesAnswer } from "../src/api-types.js";
import { call } from "./api.js";
import { element, emptyState, table, update } from "./element.js";
import { nameLabel, oneLine } from "./escapes.js";
import { time } from "./format.js";
import type { Page, View } from "./page.js";
import { pollingView } from "./polling.js";
import { processLabel } from "./process-label.js";

/** Lists schedules with their last result and next run time. */
export function schedulesView(page: Page): View {
  return pollingView(page, async (root) => {
    const { schedules, more } = await call<SchedulesAnswer>("schedules");
    if (schedules.length === 0 && !more) {
      const text = "This page lists schedules.";
      update(root, emptyState("Nothing is scheduled", element("p", {}, text)));
      return;
    }
    const names = ["Schedule", "Times", "Last run", "Scheduled for", "Skipped", "Next"];
    update(
      root,
      table(names, schedules.map(scheduleRow), "rows schedules"),
      more ? element("p", { class: "note" }, "The list is truncated.") : "",
    );
  });
}

function scheduleRow(entry: ScheduleEntry): HTMLElement {
  const { name, cron, timezone, state, latest, leftOut, next } = entry;
  return element(
    "tr",
    { class: state === "running" ? "holds" : undefined },
    element("td", { class: "name" }, nameLabel(name)),
    element("td", { "data-label": "times" }, cron === null ? "–" : `${cron} (${timezone})`),
    lastRunCell(entry),
    element("td", { class: "number", "data-label": "scheduled for" }, time(latest)),
    element("td", { class: "number", "data-label": "skipped" }, time(leftOut)),
    element("td", { class: "number", "data-label": "next" }, time(next)),
  );
}

function lastRunCell({ state, process, error }: ScheduleEntry): HTMLElement {
  const isWell = state === "running" || state === "done" || state === "never";
  const isOwnError = state === "failed" || state === "timed out" || state === "unreadable";
  return element(
    "td",
    { class: "last-run" },
    element("span", { class: isWell ? "state" : "state bad" }, state),
    state === "running" && element("p", {}, processLabel(process)),
    state === "stopped" && element("p", { class: "note" }, "Its process ended during the run."),
    error !== null &&
      element("p", { class: "error" }, isOwnError ? "" : "Previous run: ", oneLine(error)),
  );
}
