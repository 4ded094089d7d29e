import type { ChangeAnswer, JobEntry, JobQueueEntry, QueuesAnswer } from "../src/api-types.js";
import { call } from "./api.js";
import { confirmed } from "./confirm.js";
import { button, element, emptyState, table, update } from "./element.js";
import { nameLabel, oneLine, revealedJson } from "./escapes.js";
import { count, duration, time } from "./format.js";
import type { Page, View } from "./page.js";
import { pollingView } from "./polling.js";
import { processLabel } from "./process-label.js";

/** The queue whose jobs are shown, and the page of its failed jobs. */
interface Selection {
  readonly name?: string;
  readonly after?: string;
}

const states = ["waiting", "delayed", "active", "completed", "failed"] as const;

/** Lists job queues with their counts, and the running and failed jobs of one of them. */
export function queuesView(page: Page): View {
  let selection: Selection = {};
  const select = (next: Selection): void => {
    selection = next;
    view.reload();
  };
  const view = pollingView(page, async (root) => {
    const asked = selection;
    const { queues, more, selected } = await call<QueuesAnswer>("queues", asked);
    if (selected === null) {
      const text = "This page lists the queues of d-engine/jobs.";
      update(root, emptyState("There are no queues", element("p", {}, text)));
      return;
    }
    const { name, active, failed, next } = selected;
    const running = queues.find((one) => one.name === name)?.counts.active ?? 0;
    const titles = ["Queue", "Waiting", "Delayed", "Running", "Completed", "Failed"];
    const rows = queues.map((one) => queueRow(one, one.name === name, select));
    update(
      root,
      table([...titles, "Oldest waiting", "Workers"], rows),
      more && note("The list is truncated. d-engine queue list shows more."),
      jobSection("Running", name, ["Worker", "Started"], active.map(runningRow)),
      running > active.length && note(`${count(active.length)} of ${count(running)} are shown.`),
      jobSection(
        "Failed",
        name,
        ["Error", "Failed", ""],
        failed.map((job) => failedRow(job, name, page, view.reload)),
      ),
      (next !== null || asked.after !== undefined) && pager(name, asked, next, select),
    );
  });
  return view;
}

function queueRow(
  { name, paused, counts, workers, oldestWaitingAt }: JobQueueEntry,
  isSelected: boolean,
  select: (selection: Selection) => void,
): HTMLElement {
  const open = button(nameLabel(name), () => select({ name }), isSelected ? "primary" : "");
  open.setAttribute("aria-pressed", String(isSelected));
  const waited =
    oldestWaitingAt === null ? "–" : duration(Math.max(0, Date.now() - oldestWaitingAt));
  return element(
    "tr",
    { "data-key": name },
    element(
      "td",
      { class: "name" },
      open,
      " ",
      paused && element("span", { class: "state" }, "paused"),
    ),
    ...states.map((state) =>
      numberCell(state === "active" ? "running" : state, count(counts[state])),
    ),
    numberCell("oldest waiting", waited),
    numberCell("workers", count(workers)),
  );
}

function jobSection(
  state: string,
  name: string,
  titles: readonly string[],
  rows: readonly HTMLElement[],
): HTMLElement {
  return element(
    "section",
    { class: "jobs", "aria-label": `${state} jobs` },
    element("h2", {}, `${state} in `, element("bdi", {}, nameLabel(name))),
    rows.length === 0 ? note("None.") : table(["Job", "Data", "Attempts", ...titles], rows),
  );
}

function jobRow(job: JobEntry, ...cells: readonly HTMLElement[]): HTMLElement {
  return element(
    "tr",
    { "data-key": job.id },
    element("td", { class: "name" }, element("bdi", {}, nameLabel(job.id))),
    element("td", { class: "data" }, element("code", {}, revealedJson(job.data))),
    numberCell("attempts", `${count(job.attempts)} of ${count(job.attemptsMax)}`),
    ...cells,
  );
}

function runningRow(job: JobEntry): HTMLElement {
  const worker = element("td", {}, processLabel(job.process));
  return jobRow(job, worker, numberCell("started", time(job.startedAt)));
}

function failedRow(job: JobEntry, name: string, page: Page, reload: () => void): HTMLElement {
  const retry = async (): Promise<void> => {
    const text = "The job goes to the back of its queue, with all its attempts.";
    const subject = nameLabel(job.id);
    if (!(await confirmed({ title: "Retry this job?", text, subject, action: "Retry" }))) return;
    const { changed } = await call<ChangeAnswer>("retry-job", { name, id: job.id });
    if (changed) page.say("The job is back in its queue.");
    else page.say("The job has already been retried or removed.", "bad");
    reload();
  };
  return jobRow(
    job,
    element("td", { class: "error" }, oneLine(job.error ?? "")),
    numberCell("failed", time(job.finishedAt)),
    element("td", {}, page.session.level === "full" && button("Retry…", () => page.attempt(retry))),
  );
}

function pager(
  name: string,
  { after }: Selection,
  next: string | null,
  select: (selection: Selection) => void,
): HTMLElement {
  const newest = button("Newest", () => select({ name }));
  const older = button("Older", () => next !== null && select({ name, after: next }));
  newest.disabled = after === undefined;
  older.disabled = next === null;
  return element("nav", { class: "pager", "aria-label": "Pages" }, newest, older);
}

function numberCell(label: string, text: string): HTMLElement {
  return element("td", { class: "number", "data-label": label }, text);
}

function note(text: string): HTMLElement {
  return element("p", { class: "note" }, text);
}
