import type { JobRow, QueueRef, SearchAnswer } from "../queue-types.ts";
import { call } from "./api.ts";
import { button, element, note, table, update } from "./element.ts";
import { count, counted } from "./format.ts";
import { stateName } from "./job-kinds.ts";
import { jsonCode } from "./job-table.ts";
import type { Page } from "./page.ts";
import { errorText, jobLink, stateBadge } from "./queue-links.ts";

const matchesKept = 500;

/** Searches the ids and data of a queue's jobs. A scan is costly, so it runs only when asked. */
export function jobSearch(page: Page, queue: QueueRef, text: string): HTMLElement {
  const root = element("section", { class: "jobs", "aria-label": "Jobs with this text" });
  let matches: JobRow[] = [];
  let found = 0;
  let last: SearchAnswer | undefined;
  let isBusy = false;
  const draw = (): void => {
    const isDone = last !== undefined && last.next === undefined;
    const rows = matches.map((job) => matchRow(queue, job));
    update(
      root,
      element("h2", {}, "With this text in the id or data"),
      element(
        "div",
        { class: "pager", "aria-live": "polite" },
        note(
          last && progressText(last, found),
          found > rows.length && ` The last ${matchesKept} are listed.`,
        ),
        !isDone && button(isBusy ? "Searching …" : "Search further", search, "primary"),
      ),
      rows.length > 0 && table(["Job", "State", "Data", "Last error"], rows, "rows matches"),
    );
  };
  const search = (): void =>
    page.attempt(async () => {
      if (isBusy) return;
      isBusy = true;
      draw();
      try {
        last = await call<SearchAnswer>("search-jobs", { ...queue, text, after: last?.next });
        found += last.jobs.length;
        matches = matches.concat(last.jobs).slice(-matchesKept);
      } finally {
        isBusy = false;
        draw();
      }
    });
  search();
  return root;
}

function progressText({ scanned, total, next }: SearchAnswer, found: number): string {
  const matches = counted(found, "match", "matches");
  return next === undefined
    ? `${matches} in the whole queue of ${counted(total, "job")}.`
    : `${matches} so far, in ${count(scanned)} of ${counted(total, "job")}.`;
}

function matchRow(queue: QueueRef, job: JobRow): HTMLElement {
  return element(
    "tr",
    {},
    element("td", { class: "title" }, jobLink(queue, job.id)),
    element("td", {}, stateBadge(stateName(job))),
    element("td", { class: "data" }, jsonCode(job.data)),
    element("td", { class: "why" }, job.error && errorText(job.error)),
  );
}
