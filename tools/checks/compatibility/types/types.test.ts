import { existsSync } from "node:fs";
import { expect, it } from "vitest";
import { VERSIONS } from "../releases.mjs";
import { checkDistribution, frozenFolder } from "./check-distribution.js";
import { describeFindings } from "./finding.js";
import { DISTRIBUTIONS } from "./freeze/entries.js";
import { findUnintended, REMOVED } from "./removed.js";

it("has frozen sample programs for every release", () => {
  const missing = (distribution: (typeof DISTRIBUTIONS)[number]) =>
    VERSIONS.filter((version) => !existsSync(frozenFolder(version, distribution)));
  expect(missing("packages")).toEqual([]);
  // The root package became installable in 0.2.0.
  expect(missing("one-package")).toEqual(["0.1.0"]);
});

it("compiles the programs written against every release and resolves their imports", async () => {
  const findings = DISTRIBUTIONS.map(async (distribution) => {
    const where = distribution === "one-package" ? "in the root package: " : "";
    const found = await checkDistribution(distribution);
    return found.map((finding) => ({ ...finding, problem: where + finding.problem }));
  });
  const unintended = findUnintended((await Promise.all(findings)).flat(), REMOVED);
  expect(describeFindings(unintended)).toEqual([]);
});
