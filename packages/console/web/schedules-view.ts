import type { ScheduleEntry, SchedulesAnswer } from "../src/api-types.js";
import { call } from "./api.js";
import { element, emptyState, update } from "./element.js";
import type { Page, View } from "./page.js";
import { pollingView } from "./polling.js";

/** Lists schedules with their last result and next run time. */
export function schedulesView(page: Page): View {
  return pollingView(page, async (root) => {
    const { schedules, more } = await call<SchedulesAnswer>("schedules");
    if (schedules.length === 0) {
      const text = "This page lists schedules.";
      update(root, emptyState("Nothing is scheduled", element("p", {}, text)));
      return;
    }
    const names = ["Schedule", "Times", "Last run", "Scheduled for", "Skipped", "Next"];
    const head = element("tr", {}, ...names.map((text) => element("th", { scope: "col" }, text)));
    update(
      root,
      element(
        "table",
        { class: "rows" },
        element("thead", {}, head),
        element("tbody", {}, ...schedules.map(scheduleRow)),
      ),
      more ? element("p", { class: "note" }, "The list is truncated.") : "",
    );
  });
}

function scheduleRow(entry: ScheduleEntry): HTMLElement {
  const { name, cron, timezone, state, latest, leftOut, next } = entry;
  const isWell = state === "running" || state === "done" || state === "never";
  return element(
    "tr",
    { class: state === "running" ? "holds" : undefined },
    element("td", {}, name),
    element("td", { "data-label": "times" }, cron === null ? "–" : `${cron} (${timezone})`),
    element("td", {}, element("span", { class: isWell ? "state" : "state bad" }, state)),
    element("td", { "data-label": "scheduled for" }, timeOf(latest)),
    element("td", { "data-label": "skipped" }, timeOf(leftOut)),
    element("td", { "data-label": "next" }, timeOf(next)),
  );
}

/** Formats a time like `2026-03-01 03:00:00 UTC`. */
function timeOf(ms: number | null): string {
  if (ms === null) return "–";
  return `${new Date(ms).toISOString().slice(0, 19).replace("T", " ")} UTC`;
}
