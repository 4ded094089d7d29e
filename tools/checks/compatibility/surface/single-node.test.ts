import { join } from "node:path";
import { beforeAll, expect, it } from "vitest";
import { VERSIONS } from "../releases.mjs";
import { complaints, findReleasedLosses, readReleased } from "./frozen-list.ts";
import type { SurfaceLists } from "./read-lists.ts";
import { readToday } from "./read-today.ts";
import { REMOVED_ON_PURPOSE } from "./removed-on-purpose.ts";

const released = join(import.meta.dirname, "released");

// Starts one node of the current build on free ports: build first.
let today: SurfaceLists;
beforeAll(async () => {
  today = await readToday("single-node");
});

it.each([
  ["serves every released route, probe and metric of the etcd HTTP API", "etcd"],
  ["serves every released gRPC method, including those of etcd", "grpc"],
  ["keeps the output and exit codes of commands that use --data-dir", "local"],
  ["lists schedules in the console with all released fields", "schedules"],
  ["keeps the commands, console routes and metrics of job queues", "queues"],
  ["keeps the reports on locks, schedules, processes and backups", "listings"],
] as const)("%s", (_, list) => {
  expect(readReleased(released, VERSIONS.at(-1)!, list)).not.toEqual({});
  const losses = findReleasedLosses(released, list, today[list] ?? {});
  expect(complaints(list, losses, REMOVED_ON_PURPOSE)).toEqual([]);
});
