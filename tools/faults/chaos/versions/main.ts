import { join } from "node:path";
import {
  option,
  printReport,
  progress,
  ROOT,
  runTool,
  UsageError,
} from "../../../harness/index.ts";
import { buildLastRelease, LAST_RELEASE, MISSING_COMMIT } from "./old-build.ts";
import { runVersions } from "./run-versions.ts";

await runTool({
  name: "versions",
  about: `Upgrades three node processes from the last release, ${LAST_RELEASE.version}, to this checkout, one by one and
under load, with a downgrade along the way. Checks that the data directories keep their format until the
last node is upgraded, and that a downgrade is refused after their conversion.`,
  options: {
    quick: option.flag("a plain upgrade, without intermediate downgrades or snapshot transfers"),
    ifInHistory: option.flag("pass if this clone does not have the release's commit"),
    electionTimeoutMs: option.integer("the nodes' election timeout", 1_000),
    seed: option.seed("repeat a run's order"),
    dir: option.path("data folder, kept after a failure", ".chaos"),
    json: option.json,
  },
  async main({ quick, ifInHistory, dir, json, ...asked }) {
    const older = await buildLastRelease();
    if (older === undefined) {
      if (!ifInHistory) throw new UsageError(MISSING_COMMIT);
      console.log(`mixed-version test skipped: ${MISSING_COMMIT}`);
      return true;
    }
    const report = await runVersions({
      ...asked,
      thorough: !quick,
      older: { root: older },
      present: { root: ROOT },
      folder: join(dir, `versions-${asked.seed}-pid-${process.pid}`),
      progress,
    });
    return printReport(report, json);
  },
});
