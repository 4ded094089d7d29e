import { expect, it } from "vitest";
import config from "../../../vitest.config.ts";
import { readText } from "../../checks/tidy/checkout.ts";
import { findLockGaps, findRegistryHosts } from "../../checks/tidy/text-rules.ts";
import { narrowConfig } from "./narrow-config.mjs";
import { UNIT_PROJECT } from "./selection.mjs";

it("the commands name a project of vitest.config.ts", () => {
  expect(narrowConfig(config, ["a.test.ts"]).test.projects).toMatchObject([
    {
      test: { name: UNIT_PROJECT, include: ["a.test.ts"] },
    },
  ]);
});

it("Stryker's lock file is complete, and has no registry host", () => {
  const path = "tools/faults/test-gaps/stryker/package-lock.json";
  const lock = readText(path);
  expect([...findRegistryHosts(path, lock), ...findLockGaps(path, lock)]).toEqual([]);
});
