import type { JobAnswer, QueueRef, StepRow } from "../queue-types.ts";
import { type Child, element, note, table } from "./element.ts";
import { nameLabel } from "./escapes.ts";
import { count, counted, duration, time } from "./format.ts";
import { stateName } from "./job-kinds.ts";
import { jsonCode } from "./job-table.ts";
import { errorText, jobLink, stateBadge } from "./queue-links.ts";
import { timeAxis } from "./time-axis.ts";

export type Job = NonNullable<JobAnswer["job"]>;

/** One line of the timeline. Without `endedAt`, it lasts until now. */
interface Span {
  readonly title: readonly Child[];
  readonly depth: 0 | 1 | 2;
  readonly state: string;
  readonly startedAt: number | undefined;
  readonly endedAt: number | undefined;
  readonly remark?: Child;
}

const svg = "http://www.w3.org/2000/svg";
/** The shortest bar, in percent of the whole time. */
const barMin = 0.8;

/** Draws a job's wait in the queue, its attempts, their steps and their children on one time axis. */
export function timeline(queue: QueueRef, job: Job, now: number): HTMLElement {
  const spans = spansOf(queue, job);
  const from = Math.min(job.addedAt, ...spans.map(({ startedAt }) => startedAt ?? job.addedAt));
  const to = Math.max(job.finishedAt ?? now, ...spans.map(({ endedAt }) => endedAt ?? from));
  const axis = timeAxis([
    from,
    to,
    ...spans.flatMap(({ startedAt, endedAt }) => [startedAt ?? from, endedAt ?? to]),
  ]);
  const rows = spans.map((span) => {
    const { title, depth, state, startedAt, endedAt, remark } = span;
    const isOpen = endedAt === undefined && state !== "failed" && state !== "completed";
    const end = isOpen ? to : endedAt;
    const took =
      startedAt === undefined || end === undefined ? "–" : duration(Math.max(0, end - startedAt));
    return element(
      "tr",
      { class: `depth-${depth}` },
      element("td", { class: "title" }, ...title),
      element("td", {}, stateBadge(state)),
      element(
        "td",
        { class: "track", title: time(startedAt ?? endedAt) },
        end !== undefined && bar(state, axis.percentOf(startedAt ?? end), axis.percentOf(end)),
      ),
      element("td", { class: "number" }, took),
      element("td", { class: "data" }, remark),
    );
  });
  const title =
    duration(Math.max(0, to - from)) + (axis.isShortened ? ", with long spans shortened" : "");
  const omitted =
    (job.attemptLog[0]?.attempt ?? 1) > 1 && note("Only the latest attempts are kept.");
  return element(
    "div",
    {},
    omitted,
    table(["", "State", title, "Time", "Outcome"], rows, "rows timeline"),
  );
}

function spansOf(queue: QueueRef, job: Job): Span[] {
  const attempts = job.attemptLog.map(({ attempt, startedAt, endedAt, error }, at): Span => {
    const isLast = at === job.attemptLog.length - 1;
    return {
      ...{ title: [`Attempt ${attempt}`], depth: 0, startedAt, endedAt },
      state: error === undefined && isLast ? stateName(job) : "failed",
      remark: error && errorText(error),
    };
  });
  const isRunning = ({ kind, name, state }: StepRow) =>
    kind === "step" && state === "waiting" && job.runningSteps?.some((one) => one.name === name);
  const shown = job.steps.filter((step) => !isRunning(step));
  const isOwed = ({ isUndo, state }: StepRow) => isUndo && state !== "done";
  const groups = [
    ...attempts.map((span) => [span]),
    ...shown.filter((step) => !isOwed(step)).map((step) => stepSpans(queue, step)),
    ...runningSpans(job).map((span) => [span]),
  ];
  const timeOf = ([span]: Span[]) => span?.startedAt ?? span?.endedAt ?? 0;
  // The sort is stable, so an attempt stays before the step that starts with it.
  const spans = groups.sort((a, b) => timeOf(a) - timeOf(b)).flat();
  spans.push(...shown.filter(isOwed).flatMap((step) => stepSpans(queue, step)));
  const [first] = job.attemptLog;
  const isFirst =
    first === undefined
      ? job.startedAt === undefined
      : first.attempt === 1 && first.startedAt !== undefined;
  const state = first === undefined ? stateName(job) : "waited";
  const queued: Span = {
    title: ["In the queue"],
    depth: 0,
    state,
    startedAt: job.addedAt,
    endedAt: first?.startedAt,
  };
  return isFirst ? [queued, ...spans] : spans;
}

function stepSpans(queue: QueueRef, step: StepRow): Span[] {
  const { kind, name, state, startedAt, endedAt, error, children } = step;
  const own: Span = {
    title: stepTitle(step.isMessage ? "message" : kind, name),
    depth: 1,
    state: state === "waiting" && error ? "retrying" : state,
    startedAt,
    endedAt,
    remark: stepOutcome(step),
  };
  if (children === undefined) return [own];
  const { jobs, ...counts } = children;
  const tally = Object.entries(counts).flatMap(([word, jobs]) =>
    jobs > 0 ? `${count(jobs)} ${word}` : [],
  );
  const total = counts.completed + counts.failed + counts.unfinished;
  const listed = total > jobs.length ? `; ${count(jobs.length)} are listed` : "";
  return [
    { ...own, remark: note(tally.join(", ") + listed) },
    ...jobs.map((child): Span => {
      const link = jobLink({ ...queue, name: child.queue }, child.id);
      const where =
        child.queue !== queue.name &&
        element("span", { class: "note name" }, ` in ${nameLabel(child.queue)}`);
      const remark = child.error && errorText(child.error);
      return {
        title: [link, where],
        depth: 2,
        state: child.state,
        startedAt,
        endedAt: child.endedAt,
        remark,
      };
    }),
  ];
}

function stepTitle(kind: string, name: string): Child[] {
  return [
    element("span", { class: "note" }, `${kind} `),
    element("bdi", { class: "name" }, nameLabel(name)),
  ];
}

function stepOutcome({ state, until, error, result, attempts }: StepRow): Child {
  const deadline = state === "waiting" && until !== undefined && time(until);
  return element(
    "div",
    {},
    error ? errorText({ name: error.name, message: error.message }) : jsonCode(result),
    attempts !== undefined && note(`after ${counted(attempts, "attempt")}`),
    deadline && note(`${error ? "next at" : "until"} ${deadline}`),
  );
}

/** A step that is on a further attempt shows the error of the one before. */
function runningSpans({ runningSteps = [], steps }: Job): Span[] {
  return runningSteps.map(({ name, startedAt, attempt }) => {
    const error = steps.find((step) => step.kind === "step" && step.name === name)?.error;
    const which = attempt > 1 && note(`attempt ${count(attempt)}`, error && ", after");
    return {
      ...{
        title: stepTitle("step", name),
        depth: 1,
        state: "running",
        startedAt,
        endedAt: undefined,
      },
      remark: element("div", {}, which, error && errorText(error)),
    };
  });
}

/** The page's security policy forbids inline styles, so the bar is an image with attributes. */
function bar(state: string, start: number, end: number): SVGElement {
  const width = Math.max(barMin, end - start);
  const image = document.createElementNS(svg, "svg");
  image.setAttribute("aria-hidden", "true");
  const rect = image.appendChild(document.createElementNS(svg, "rect"));
  const x = Math.max(0, Math.min(start, 100 - width));
  const attributes = {
    x: `${x}%`,
    width: `${width}%`,
    height: "100%",
    rx: "2",
    class: `is-${state.replace(" ", "-")}`,
  };
  for (const [name, value] of Object.entries(attributes)) rect.setAttribute(name, value);
  return image;
}
