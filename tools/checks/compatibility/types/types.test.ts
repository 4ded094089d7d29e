import { existsSync } from "node:fs";
import { expect, it } from "vitest";
import { VERSIONS } from "../releases.mjs";
import { findTypeBreaks, frozenFolder } from "./check-distribution.js";
import type { Distribution } from "./freeze/entries.js";

it("has frozen sample programs for every release", () => {
  const missing = (distribution: Distribution) =>
    VERSIONS.filter((version) => !existsSync(frozenFolder(version, distribution)));
  expect(missing("packages")).toEqual([]);
  // The root package became installable in 0.2.0.
  expect(missing("one-package")).toEqual(["0.1.0"]);
});

// To keep `npm test` fast, check one release; all-releases.test.ts covers the others.
it("compiles the programs written against the newest release and resolves their imports", async () => {
  expect(await findTypeBreaks(VERSIONS.slice(-1))).toEqual([]);
});
