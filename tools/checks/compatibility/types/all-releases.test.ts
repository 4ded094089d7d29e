import { expect, it } from "vitest";
import { VERSIONS } from "../releases.mjs";
import { findTypeBreaks } from "./check-distribution.js";

// Includes the newest release, because an entry of removed.ts may concern only that one.
it("compiles the programs written against every release and resolves their imports", async () => {
  expect(await findTypeBreaks(VERSIONS)).toEqual([]);
});
