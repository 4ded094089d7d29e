import { join } from "node:path";
import { option, printReport, progress, runTool } from "../../harness/index.ts";
import { runCrashTest } from "./run.ts";

await runTool({
  name: "crash-test",
  about: `Kills a node with SIGKILL at random moments during writes, and checks after each restart that
every acknowledged write is present and no refused write is. Every second kill is aimed at a new page
file, a root, a deletion, the end of a cleaning, or the conversion from format 1.`,
  options: {
    rounds: option.integer("minimum number of kills under load", 100),
    callers: option.integer("number of concurrent writes", 24),
    seed: option.seed("repeat a run's workload and timing"),
    dir: option.path("data folder, kept after a failure", ".crash-test"),
    sabotage: option.flag("erase the end of the log after each kill; the run must then fail"),
    json: option.json,
  },
  async main({ json, dir, ...settings }) {
    const folder = join(dir, `seed-${settings.seed}-pid-${process.pid}`);
    return printReport(await runCrashTest({ ...settings, folder, progress }), json);
  },
});
