import { blockedNodes } from "./blocked-nodes.js";
import { drainedDisks } from "./drained-disks.js";
import { failedPages } from "./failed-pages.js";
import { failedWrites } from "./failed-writes.js";
import { fullDisks } from "./full-disks.js";
import { refusedStarts } from "./refused-starts.js";
import type { DiskScenario } from "./scenario.js";
import { slowDisks } from "./slow-disks.js";

export const DISK_SCENARIOS: readonly DiskScenario[] = [
  ...failedWrites,
  ...failedPages,
  ...fullDisks,
  ...drainedDisks,
  ...slowDisks,
  ...refusedStarts,
  ...blockedNodes,
];
