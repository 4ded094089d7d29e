import { join } from "node:path";
import { beforeAll, expect, it } from "vitest";
import { VERSIONS } from "../releases.mjs";
import { complaints, findReleasedLosses, readReleased } from "./frozen-list.ts";
import { findProtoBreaks } from "./proto.ts";
import type { SurfaceLists } from "./read-lists.ts";
import { readToday } from "./read-today.ts";
import { REMOVED_ON_PURPOSE } from "./removed-on-purpose.ts";

const root = join(import.meta.dirname, "..", "..", "..", "..");
const released = join(import.meta.dirname, "released");

// Needs no node, but inspects the current build: build first.
let today: SurfaceLists;
beforeAll(async () => {
  today = await readToday("tables");
});

it.each([
  ["accepts every released command, option and value", "commands"],
  ["accepts every released setting by all its names, with the same values and default", "settings"],
  ["accepts every command and config file shown in released docs", "documented"],
  ["keeps the released error codes, outcomes and numbers", "errors"],
] as const)("%s", (_, list) => {
  expect(readReleased(released, VERSIONS[0]!, list)).not.toEqual({});
  const losses = findReleasedLosses(released, list, today[list] ?? {});
  expect(complaints(list, losses, REMOVED_ON_PURPOSE)).toEqual([]);
});

it("stays compatible with clients built from the released .proto files", () => {
  const losses = findProtoBreaks(root, released, VERSIONS);
  expect(complaints("proto", losses, REMOVED_ON_PURPOSE)).toEqual([]);
});
