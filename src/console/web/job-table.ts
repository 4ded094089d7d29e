import type {
  AnyQueueStatus,
  InspectedState,
  JobRow,
  JobRows,
  JsonText,
  QueueRef,
} from "../queue-types.ts";
import { type Child, element, note, table } from "./element.ts";
import { nameLabel, revealedJson } from "./escapes.ts";
import { count, duration, relative, time } from "./format.ts";
import type { JobActions } from "./job-actions.ts";
import { kindCountText, kindName } from "./job-kinds.ts";
import { processLabel } from "./process-label.ts";
import {
  errorText,
  groupLink,
  jobLink,
  queueHref,
  reasonText,
  type Selection,
  scheduleLink,
  stepName,
} from "./queue-links.ts";

/** The time and the remark that matter most for the jobs in a state. */
const COLUMNS: Readonly<
  Record<
    InspectedState,
    readonly [title: string, field: `${"added" | "run" | "started" | "finished"}At`, remark: string]
  >
> = {
  waiting: ["Added", "addedAt", "Why"],
  "waiting-children": ["Added", "addedAt", "Why"],
  delayed: ["Due", "runAt", "Why"],
  active: ["Started", "startedAt", "Worker"],
  completed: ["Finished", "finishedAt", "Result"],
  failed: ["Failed", "finishedAt", "Error"],
};

const MEANINGS = {
  backoff: "An attempt has failed, and they wait for the next.",
  planned: "They wait as planned, for a time or an event.",
};

/** Shows a page of the jobs in one state, with the actions for that state and links to more. */
export function jobList(
  status: AnyQueueStatus,
  { state, only, jobs, next }: JobRows,
  selection: Selection,
  actions: JobActions,
): HTMLElement {
  const { find, failure, after } = selection;
  const kind = { state, only };
  const name = kindName(kind);
  const isOnly = selection.state === state && selection.only === only;
  const link = (text: string, from?: string) =>
    element("a", { href: queueHref(status, { ...kind, find, failure, after: from }) }, text);
  const onward = jobs.length === 0 ? "Search further" : "Next page";
  const more = only === "backoff" ? "More jobs that are backing off" : `More ${name} jobs`;
  const links = isOnly
    ? [after !== undefined && link("First page"), next !== undefined && link(onward, next)]
    : [next !== undefined && (jobs.length === 0 || failure ? link(onward, next) : link(more))];
  const none = next === undefined ? "None." : "None among the jobs that were searched so far.";
  const scope =
    find === undefined
      ? element(
          "span",
          { class: "note" },
          failure ? "with this cause" : kindCountText(status, kind),
        )
      : element(
          "span",
          { class: "note" },
          "in group ",
          element("bdi", { class: "name" }, nameLabel(find)),
        );
  return element(
    "section",
    { class: "jobs", "aria-label": `${name} jobs`, "data-key": name },
    element(
      "header",
      { class: "heading" },
      element("h2", {}, `${name} `, scope),
      only && note(MEANINGS[only]),
      element(
        "div",
        { class: "actions" },
        ...(find || failure ? [] : actions.ofKind(status, kind, selection.state === state)),
      ),
    ),
    jobs.length === 0 ? note(none) : jobTable(status, state, jobs, actions),
    links.some(Boolean) &&
      element("nav", { class: "pager", "aria-label": `Pages of ${name} jobs` }, ...links),
  );
}

export function jobTable(
  queue: QueueRef,
  state: InspectedState,
  jobs: readonly JobRow[],
  actions: JobActions,
): HTMLElement {
  const [title, field, remark] = COLUMNS[state];
  const rows = jobs.map((job) => {
    const at = job[field];
    return element(
      "tr",
      { "data-key": job.id },
      element(
        "td",
        { class: "title" },
        jobLink(queue, job.id),
        job.name !== undefined && element("p", { class: "note name" }, nameLabel(job.name)),
        job.group !== undefined && note("group ", groupLink(queue, job.group)),
        job.schedule && note("schedule ", scheduleLink(queue, job.schedule.id)),
        job.deadline !== undefined &&
          job.finishedAt === undefined &&
          note(
            element("span", { title: time(job.deadline) }, `deadline ${relative(job.deadline)}`),
          ),
      ),
      element("td", { class: "why" }, ...remarkOf(queue, job)),
      element("td", { class: "data" }, jsonCode(job.data)),
      element(
        "td",
        { class: "number", "data-label": "attempts" },
        `${count(job.attempts)} of ${count(job.attemptsMax)}`,
      ),
      element(
        "td",
        { class: "number", "data-label": title.toLowerCase(), title: time(at) },
        at === undefined ? "–" : relative(at),
      ),
      element("td", {}, element("div", { class: "actions" }, ...actions.ofJob(job))),
    );
  });
  return table(["Job", remark, "Data", "Attempts", title, ""], rows, "rows job-rows");
}

function remarkOf(queue: QueueRef, job: JobRow): Child[] {
  const { state, worker, progress, result, error, reason } = job;
  if (state === "active" && reason === undefined)
    return [
      processLabel(worker?.process ?? null),
      ...(job.runningSteps ?? []).map(({ name, startedAt }) =>
        element(
          "p",
          {},
          "in step ",
          stepName(name),
          ` for ${duration(Math.max(0, Date.now() - startedAt))}`,
        ),
      ),
      progress && note("progress ", jsonCode(progress)),
    ];
  if (state === "completed") return [jsonCode(result)];
  // The error of a step that backs off is only in the reason.
  const hasOwnError = state === "failed" || (reason?.kind === "backoff" && !job.waitingFor);
  if (hasOwnError && error) return [errorText(error)];
  return [reason && reasonText(queue, reason)];
}

export function jsonCode(value: JsonText | undefined): Child {
  return value && element("code", { class: "clipped" }, revealedJson(value.json));
}
