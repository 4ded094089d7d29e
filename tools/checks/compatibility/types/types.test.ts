import { expect, it } from "vitest";
import { VERSIONS } from "../releases.mjs";
import { findTypeBreaks, readFrozenTypes } from "./check-distribution.ts";
import type { Distribution } from "./freeze/entries.ts";

it("has frozen sample programs for every release", () => {
  const missing = (distribution: Distribution) =>
    VERSIONS.filter((version) => readFrozenTypes(version, distribution).size === 0);
  expect(missing("packages")).toEqual([]);
  // The root package became installable in 0.2.0.
  expect(missing("one-package")).toEqual(["0.1.0"]);
});

it("compiles the programs written against every release and resolves their imports", async () => {
  expect(await findTypeBreaks()).toEqual([]);
});
