import type { QueueMinute, QueueRef } from "../queue-types.ts";
import { call } from "./api.ts";
import { type ChartSpec, Charts } from "./charts.ts";
import { element } from "./element.ts";
import { duration, roughly } from "./format.ts";
import type { Page, View } from "./page.ts";
import { pollingView } from "./polling.ts";

const everyMs = 5_000;
const wholeSteps = [0, 1, 2, 3, 4, 5, 6, 7].flatMap((power) =>
  [1, 2, 5].map((one) => one * 10 ** power),
);
const total = {
  label: "in the last hour",
  of: (values: readonly number[]) => values.reduce((sum, one) => sum + one),
};
const highest = {
  label: "highest in the last hour",
  of: (values: readonly number[]) => Math.max(...values),
};

const QUEUE_CHARTS: readonly ChartSpec<QueueMinute>[] = [
  {
    title: "Finished jobs per minute",
    ...{ unit: roughly, least: 4, steps: wholeSteps, barsClass: "outcomes" },
    lines: [
      ["completed", ({ completed }) => completed],
      ["failed", ({ failed }) => failed],
    ],
    overall: total,
  },
  {
    title: "Failed attempts per minute",
    ...{ unit: roughly, least: 4, steps: wholeSteps, barsClass: "attempts" },
    lines: [["of jobs and steps", ({ failedAttempts }) => failedAttempts ?? null]],
    overall: total,
  },
  {
    title: "Depth",
    ...{ unit: roughly, least: 4, steps: wholeSteps, barsClass: "depth" },
    lines: [["waiting jobs", ({ waiting }) => waiting ?? null]],
    overall: highest,
  },
  {
    title: "Waiting time before a start",
    ...{ unit: duration, least: 100, barsClass: "wait" },
    lines: [["average", ({ waitMs }) => waitMs ?? null]],
    overall: highest,
  },
];

/** The charts of a queue's last hour. */
export function queueCharts(page: Page, queue: QueueRef): View {
  const root = element("section", { class: "charts hour", "aria-label": "The last hour" });
  const charts = new Charts(root, QUEUE_CHARTS);
  let isClosed = false;
  const draw = async (): Promise<void> => {
    const minutes = await call<QueueMinute[]>("queue-history", queue);
    if (!isClosed) charts.show(minutes.map((minute) => ({ ...minute, at: minute.at / 1_000 })));
  };
  const polling = pollingView(page, draw, everyMs);
  const close = (): void => {
    isClosed = true;
    polling.close();
    charts.close();
  };
  return { root, close };
}
