import { join } from "node:path";
import { beforeAll, expect, it } from "vitest";
import { isLinux, isWindows } from "../../platforms/skips.ts";
import { VERSIONS } from "../releases.mjs";
import { complaints, findReleasedLosses, readReleased } from "./frozen-list.ts";
import type { SurfaceLists } from "./read-lists.ts";
import { readToday } from "./read-today.ts";
import { REMOVED_ON_PURPOSE } from "./removed-on-purpose.ts";

const released = join(import.meta.dirname, "released");

/** prom-client reads these from /proc, so no release has had them on other systems. */
const linuxMetrics = ["open_fds", "max_fds", "virtual_memory_bytes", "heap_bytes"];
const notHere: SurfaceLists = isLinux
  ? {}
  : { metrics: Object.fromEntries(linuxMetrics.map((name) => [`process_${name}`, "gauge"])) };

// Starts two nodes of the current build on free ports: build first.
let today: SurfaceLists;
beforeAll(async () => {
  today = await readToday("nodes");
});

it.for([
  ["keeps the released responses to probes and console calls", "pages"],
  ["exports every released metric with its type and labels", "metrics"],
  ["keeps the released CLI output fields and exit codes", "outputs"],
  ["emits every released event with its fields", "events"],
] as const)("%s", ([, list], { skip }) => {
  skip(isWindows && list === "events", "two events follow SIGTERM, which Windows cannot send");
  expect(readReleased(released, VERSIONS[0]!, list)).not.toEqual({});
  const losses = findReleasedLosses(released, list, { ...notHere[list], ...today[list] });
  expect(complaints(list, losses, REMOVED_ON_PURPOSE)).toEqual([]);
});
