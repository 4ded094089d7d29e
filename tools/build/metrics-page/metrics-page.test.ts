import { JOB_METRICS } from "@d-engine/console/internal";
import { HISTOGRAMS, METRICS } from "@d-engine/server/internal";
import { expect, it } from "vitest";
import { readText } from "../../checks/tidy/checkout.js";
import { ADVICE } from "./advice.js";
import { metricsPage } from "./metrics-page.js";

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
