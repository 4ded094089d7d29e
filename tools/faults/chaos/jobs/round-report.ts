import type { History, JobHistory, Violation } from "./history.ts";

export interface RoundReport {
  /** One line on what the round has done. */
  readonly summary: string;
  /** One line for each broken rule, with examples. Empty if the round has passed. */
  readonly failures: readonly string[];
}

interface Outcome {
  readonly violations: readonly Violation[];
  readonly faults: number;
  readonly durationMs: number;
}

interface Reported {
  readonly code: string;
  readonly message: string;
}

const examplesMax = 3;
/** The plan of every round has more jobs than this that are sure to be accepted. */
const jobsRunMin = 50;

export function reportOf(
  history: History,
  { violations, faults, durationMs }: Outcome,
): RoundReport {
  const { plan } = history;
  const figures = figuresOf(history);
  const signsOfFull = figures.refused + figures.dropped + figures.cut;
  const floors = {
    [`fewer than ${jobsRunMin} jobs ran`]: figures.ran < jobsRunMin,
    "not every fault has struck": faults < plan.faults.length,
    "the store was never full": !plan.hasRoom && !history.wasProbeRefused && signsOfFull === 0,
  };
  const missed = Object.entries(floors).flatMap(([what, isMissed]) => (isMissed ? what : []));
  const failures = failuresOf(violations, history.reports, missed);
  const struck = plan.faults.map((fault) =>
    fault.kind === "kill"
      ? `kill ${fault.target}`
      : `${fault.kind} ${fault.target} ${fault.forMs} ms`,
  );
  const summary =
    `${(durationMs / 1_000).toFixed(1)} s; slots ${plan.slots.join("+")}; ${struck.join(", ")}; ` +
    `${figures.ran} jobs in ${figures.runs} runs, ${figures.compared} outcomes compared, ` +
    `${figures.refused} adds refused, ${figures.dropped} results dropped, ${figures.cut} errors cut`;
  return { summary: [summary, ...history.notes].join("; "), failures };
}

/** `missed` lists what the round was meant to reach, but has not. */
export function failuresOf(
  violations: readonly Violation[],
  reports: readonly Reported[],
  missed: readonly string[],
): string[] {
  if (violations.length > 0) return [...byRule(violations), ...reportedErrors(reports)];
  return missed.map((what) => `the round proves too little: ${what}`);
}

function figuresOf(history: History) {
  const jobs = [...history.jobs.values()];
  const count = (is: (job: JobHistory) => boolean) => jobs.filter(is).length;
  const stored = jobs.flatMap(({ seen }) =>
    seen && seen.stored.state !== "gone" ? seen.stored : [],
  );
  return {
    ran: count(({ runs }) => runs.length > 0),
    runs: jobs.reduce((sum, { runs }) => sum + runs.length, 0),
    refused: count(({ add }) => add?.kind === "notAdded" && add.code === "DISK_FULL"),
    compared: stored.length,
    dropped: stored.filter(({ result }) => result === "dropped").length,
    cut: stored.filter(({ state, error }) => state === "failed" && error === "cut").length,
  };
}

function byRule(violations: readonly Violation[]): string[] {
  return [...new Set(violations.map(({ rule }) => rule))].map((rule) => {
    const messages = violations.filter((one) => one.rule === rule).map(({ message }) => message);
    return `broken ${messages.length} times: ${rule}${listed(messages)}`;
  });
}

/** The errors that workers have reported often explain a violation. */
function reportedErrors(reports: readonly Reported[]): string[] {
  const texts = reports.map(({ code, message }) => `${code} ${message}`.trim());
  const kinds = new Map(texts.map((text) => [text.replaceAll(/\S*\d\S*/g, ""), text]));
  return kinds.size === 0
    ? []
    : [`the processes reported ${texts.length} errors${listed([...kinds.values()])}`];
}

function listed(examples: readonly string[]): string {
  return examples
    .slice(0, examplesMax)
    .map((example) => `\n    ${example}`)
    .join("");
}
