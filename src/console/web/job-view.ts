import type { AttemptInfo, JobAnswer, JsonText, QueueRef } from "../queue-types.ts";
import { call } from "./api.ts";
import { type Child, element, emptyState, facts, note, update } from "./element.ts";
import { nameLabel, oneLine, revealedJson } from "./escapes.ts";
import { count, duration, relative, time } from "./format.ts";
import { indentJson } from "./indent-json.ts";
import { JobActions } from "./job-actions.ts";
import { stateName } from "./job-kinds.ts";
import { JobOutput } from "./job-output.ts";
import { type Job, timeline } from "./job-timeline.ts";
import type { Page, View } from "./page.ts";
import { pollingView } from "./polling.ts";
import { processLabel } from "./process-label.ts";
import {
  groupLink,
  jobLink,
  kindBadge,
  queueLink,
  reasonBanner,
  scheduleLink,
  stateBadge,
  stepName,
} from "./queue-links.ts";

/** Shows all that is known about one job. */
export function jobView(page: Page, queue: QueueRef, id: string): View {
  const actions = new JobActions(page, queue, () => view.reload());
  const output = queue.kind === "jobs" ? new JobOutput(page, queue) : undefined;
  const rest = element("div", { class: "stack" });
  const view = pollingView(page, async (root) => {
    const { job, now } = await call<JobAnswer>("job", { ...queue, id });
    const heading = element(
      "header",
      { class: "heading" },
      element(
        "h1",
        {},
        element("a", { href: "#queues" }, "Queues"),
        " / ",
        queueLink(queue),
        " / ",
        element("bdi", { class: "name" }, nameLabel(id)),
      ),
      kindBadge(queue),
      job !== null && stateBadge(stateName(job)),
      element("div", { class: "actions" }, ...(job === null ? [] : actions.ofJob(job, job.steps))),
    );
    const gone = () =>
      emptyState(
        "There is no such job",
        note("It was never added, was canceled, or has been removed."),
      );
    update(root, heading, ...(job === null ? [gone()] : summary(queue, job, now)));
    update(rest, ...(job === null ? [] : sections(queue, job, now)));
    output?.follow(job);
  });
  view.root.className = "stack";
  const close = (): void => {
    view.close();
    output?.close();
  };
  return { root: element("div", { class: "stack" }, view.root, output?.root, rest), close };
}

function summary(queue: QueueRef, job: Job, now: number): Child[] {
  const { reason, runningSteps: [step] = [] } = job;
  const running =
    step &&
    element(
      "p",
      { class: "banner info" },
      "Step ",
      stepName(step.name),
      ` has been running for ${duration(Math.max(0, now - step.startedAt))}.`,
    );
  return [
    reason ? reasonBanner(queue, "Why:", reason) : running,
    card("Timeline", timeline(queue, job, now)),
  ];
}

function sections(queue: QueueRef, job: Job, now: number): Child[] {
  const { attemptLog, logs = [] } = job;
  const failures = attemptLog.filter(({ error }) => error !== undefined).reverse();
  const dropped = job.isResultDropped && note("The store was too full for the result.");
  return [
    element(
      "div",
      { class: "pair", "data-key": "details" },
      card("Details", jobFacts(queue, job, now)),
      element(
        "div",
        { class: "stack" },
        card("Data", jsonBlock(job.data)),
        job.progress && card("Progress", progressBar(job.progress), jsonBlock(job.progress)),
        (job.result || dropped) && card("Result", jsonBlock(job.result), dropped),
      ),
    ),
    failures.length > 0 && card("Failed attempts", ...failures.map(failure)),
    logs.length > 0 &&
      card(
        "Log",
        element("pre", { class: "whole-value", tabindex: "0" }, logs.map(oneLine).join("\n")),
      ),
  ];
}

function card(title: string, ...content: readonly Child[]): HTMLElement {
  const attributes = { class: "card", "aria-label": title, "data-key": title };
  return element("section", attributes, element("h2", {}, title), ...content);
}

function jobFacts(queue: QueueRef, job: Job, now: number): HTMLElement {
  const { name, group, parent, worker, schedule } = job;
  const when = (at: number | undefined) =>
    at !== undefined &&
    element("span", {}, time(at), " ", element("span", { class: "note" }, relative(at, now)));
  const parentQueue = parent && { ...queue, name: parent.queue };
  return facts([
    ["Name", name !== undefined && element("bdi", { class: "name" }, nameLabel(name))],
    ["Group", group !== undefined && groupLink(queue, group)],
    [
      "Parent",
      parentQueue &&
        element("span", {}, jobLink(parentQueue, parent.id), " in ", queueLink(parentQueue)),
    ],
    [
      "Schedule",
      schedule &&
        element("span", {}, scheduleLink(queue, schedule.id), ` for ${time(schedule.at)}`),
    ],
    ["Priority", count(job.priority)],
    ["Attempts", `${count(job.attempts)} of ${count(job.attemptsMax)}`],
    ["Worker", worker && processLabel(worker.process ?? null)],
    ["Added", when(job.addedAt)],
    ["Last started", when(job.startedAt)],
    [job.waitingFor === undefined ? "Due" : "Stops waiting", when(job.runAt)],
    ["Deadline", when(job.deadline)],
    ["Finished", when(job.finishedAt)],
  ]);
}

function jsonBlock(value: JsonText | undefined): Child {
  if (value === undefined) return undefined;
  const { json, wholeChars } = value;
  const text = revealedJson((wholeChars === undefined && indentJson(json)) || json);
  const rest =
    wholeChars !== undefined &&
    note(`This is the start of ${count(wholeChars)} characters. d-engine queue show prints all.`);
  return element("div", {}, element("pre", { class: "whole-value", tabindex: "0" }, text), rest);
}

/** Draws a number from 0 to 100 as a percentage, which is BullMQ's convention. */
function progressBar({ json }: JsonText): Child {
  const value = /^\d+(?:\.\d+)?$/.test(json) ? Number(json) : undefined;
  // A fraction could be a share of 1 or of 100.
  const isPercent = value !== undefined && value > 1 && value <= 100;
  return isPercent && element("progress", { value: json, max: "100", "aria-label": "Progress" });
}

function failure({ attempt, startedAt, endedAt, error }: AttemptInfo, at: number): HTMLElement {
  const { name, message, stack, step } = error!;
  const took =
    startedAt !== undefined &&
    endedAt !== undefined &&
    `, after ${duration(Math.max(0, endedAt - startedAt))}`;
  return element(
    "details",
    { open: at === 0, "data-key": `${attempt} ${endedAt}` },
    element(
      "summary",
      {},
      element("b", {}, `Attempt ${attempt} `),
      step !== undefined && element("span", {}, "in step ", stepName(step), " "),
      element("span", { class: "error" }, oneLine(`${name}: ${message}`)),
      " ",
      endedAt !== undefined && element("span", { class: "note" }, time(endedAt), took),
    ),
    stack === undefined
      ? note("There is no stack trace.")
      : element("pre", { class: "whole-value", tabindex: "0" }, stack),
  );
}
