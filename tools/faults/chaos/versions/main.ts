import { join } from "node:path";
import {
  option,
  printReport,
  progress,
  ROOT,
  runTool,
  UsageError,
} from "../../../harness/index.ts";
import { buildOf, commitOf } from "./old-build.ts";
import { runVersions } from "./run-versions.ts";

await runTool({
  name: "versions",
  about: `Upgrades three node processes from an earlier commit to this checkout, one by one and under
load, with a downgrade along the way. Checks that the data directories keep their format until the last
node is upgraded, and that a downgrade is refused after their conversion or the use of a new feature.`,
  options: {
    old: option.text(
      "REVISION",
      "a commit of this repository, built once in the folder (required)",
    ),
    quick: option.flag("a plain upgrade, without intermediate downgrades or snapshot transfers"),
    ifInHistory: option.flag("pass if this clone does not have REVISION"),
    electionTimeoutMs: option.integer("the nodes' election timeout", 1_000),
    seed: option.seed("repeat a run's order"),
    dir: option.path("folder for builds and data", ".chaos/versions"),
    json: option.json,
  },
  async main({ old, quick, ifInHistory, dir, json, ...asked }) {
    if (old === undefined) throw new UsageError("--old REVISION is required");
    const commit = await commitOf(old, ROOT).catch((error: Error) => {
      if (!ifInHistory) throw error;
      console.log(`mixed-version test skipped: this clone does not have commit ${old}.`);
      console.log(`Run git fetch --unshallow. ${error.message.trim().split("\n").at(-1)}`);
      return undefined;
    });
    if (commit === undefined) return true;
    progress(`building ${commit} unless it is cached …`);
    const report = await runVersions({
      ...asked,
      thorough: !quick,
      older: await buildOf(commit, { root: ROOT, folder: dir }),
      present: { root: ROOT },
      folder: join(dir, `seed-${asked.seed}-pid-${process.pid}`),
      progress,
    });
    return printReport(report, json);
  },
});
