import { blockedNodes } from "./blocked-nodes.ts";
import { drainedDisks } from "./drained-disks.ts";
import { failedPages } from "./failed-pages.ts";
import { failedWrites } from "./failed-writes.ts";
import { fullDisks } from "./full-disks.ts";
import { refusedStarts } from "./refused-starts.ts";
import type { DiskScenario } from "./scenario.ts";
import { slowDisks } from "./slow-disks.ts";

export const DISK_SCENARIOS: readonly DiskScenario[] = [
  ...failedWrites,
  ...failedPages,
  ...fullDisks,
  ...drainedDisks,
  ...slowDisks,
  ...refusedStarts,
  ...blockedNodes,
];
