import { mkdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { option, printReport, progress, runTool } from "../../../harness/index.ts";
import { runOwnership } from "./run-ownership.ts";

await runTool({
  name: "ownership",
  about: `Shares a data directory between continuously writing processes. Kills and freezes them,
exhausts their file descriptors, and deletes, moves and copies the directory or its lock files. Two
processes must never have the log open, and every acknowledged write must survive unless its
directory was deleted. Linux only.`,
  options: {
    faults: option.integer("number of faults", 60),
    processes: option.integer("number of processes (default: random)", undefined, 2, 8),
    platform: option.text("NAME", "use the code paths of another platform, such as darwin"),
    seed: option.seed("repeat a run's faults"),
    dir: option.path("data folder, kept after a failure", ".chaos"),
  },
  async main({ dir, ...options }) {
    const folder = join(dir, `ownership-${options.seed}-pid-${process.pid}`);
    await mkdir(folder, { recursive: true });
    // The run rejects at the first broken guarantee.
    const report = await runOwnership({ ...options, folder, progress });
    await rm(folder, { recursive: true });
    return printReport({ ...report, violations: [] });
  },
});
