import { join } from "node:path";
import { beforeAll, expect, it } from "vitest";
import { VERSIONS } from "../releases.mjs";
import { complaints, findReleasedLosses, readReleased } from "./frozen-list.js";
import type { SurfaceLists } from "./read-lists.js";
import { readToday } from "./read-today.js";
import { REMOVED_ON_PURPOSE } from "./removed-on-purpose.js";

const released = join(import.meta.dirname, "released");

// Two nodes of what is built, on free ports of this machine: build first.
let today: SurfaceLists;
beforeAll(async () => {
  today = await readToday("nodes");
});

it.each([
  ["answers what probes and the console ask, as a release did", "pages"],
  ["shows every metric of a release, with its kind and labels", "metrics"],
  ["prints every field that scripts read of a release, and ends with its codes", "outputs"],
  ["tells programs every event of a release, with its fields", "events"],
] as const)("%s", (_, list) => {
  expect(readReleased(released, VERSIONS[0]!, list)).not.toEqual({});
  const losses = findReleasedLosses(released, list, today[list] ?? {});
  expect(complaints(list, losses, REMOVED_ON_PURPOSE)).toEqual([]);
});
