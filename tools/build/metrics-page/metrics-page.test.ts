import { expect, it } from "vitest";
import { JOB_METRICS } from "../../../src/console/metrics/job-metric-table.ts";
import { HISTOGRAMS, METRICS } from "../../../src/member/server/observability/metric-table.ts";
import { readText } from "../../checks/tidy/checkout.ts";
import { ADVICE } from "./advice.ts";
import { metricsPage } from "./metrics-page.ts";

it("keeps docs/metrics.md in sync with the node's metrics (npm run metrics-page)", async () => {
  const page = metricsPage(readText("docs/metrics.md"));
  await expect(page).toMatchFileSnapshot("../../../docs/metrics.md");
});

it("gives operating advice only for metrics that exist", () => {
  const names = new Set(
    [...METRICS, ...Object.values(HISTOGRAMS), ...JOB_METRICS].map(({ name }) => name),
  );
  expect(Object.keys(ADVICE).filter((name) => !names.has(name))).toEqual([]);
});
