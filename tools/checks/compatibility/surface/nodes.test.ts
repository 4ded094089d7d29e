import { join } from "node:path";
import { beforeAll, expect, it } from "vitest";
import { VERSIONS } from "../releases.mjs";
import { complaints, findReleasedLosses, readReleased } from "./frozen-list.js";
import type { SurfaceLists } from "./read-lists.js";
import { readToday } from "./read-today.js";
import { REMOVED_ON_PURPOSE } from "./removed-on-purpose.js";

const released = join(import.meta.dirname, "released");

// Starts two nodes of the current build on free ports: build first.
let today: SurfaceLists;
beforeAll(async () => {
  today = await readToday("nodes");
});

it.each([
  ["keeps the released responses to probes and console calls", "pages"],
  ["exports every released metric with its type and labels", "metrics"],
  ["keeps the released CLI output fields and exit codes", "outputs"],
  ["emits every released event with its fields", "events"],
] as const)("%s", (_, list) => {
  expect(readReleased(released, VERSIONS[0]!, list)).not.toEqual({});
  const losses = findReleasedLosses(released, list, today[list] ?? {});
  expect(complaints(list, losses, REMOVED_ON_PURPOSE)).toEqual([]);
});
