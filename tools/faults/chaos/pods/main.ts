import { join } from "node:path";
import {
  option,
  printReport,
  progress,
  ROOT,
  runTool,
  UsageError,
} from "../../../harness/index.ts";
import { buildLastRelease, MISSING_COMMIT } from "../versions/old-build.ts";
import { POD_ACTS, type PodAct } from "./acts.ts";
import { whyNoPods } from "./enter.ts";
import { runPods } from "./run-pods.ts";

function actsOf(names: readonly string[]): readonly PodAct[] {
  const unknown = names.find((name) => !Object.hasOwn(POD_ACTS, name));
  if (unknown !== undefined) throw new UsageError(`unknown act "${unknown}"`);
  if (names.lastIndexOf("upgrade") > 0) throw new UsageError("upgrade must be the first act");
  return names.length === 0 ? ["failover", "rolling", "together"] : (names as PodAct[]);
}

await runTool({
  name: "pods",
  about: `Replaces three nodes under load the way Kubernetes replaces pods: each new pod gets its own
network and a new address in DNS. Needs root on Linux. No traffic leaves the test's networks.

Acts, run in the order given (default: failover rolling together):
  failover   kill -9 the leader twice, as a baseline for the other acts
  rolling    replace the pods one by one, keeping their volumes
  empty      replace the pods one by one, with empty volumes
  together   replace all three pods at once, keeping their volumes
  upgrade    start on the last release and upgrade to this checkout. Must be the first act`,
  positionals: "[ACT…]",
  options: {
    seed: option.seed("repeat a run's load"),
    dir: option.path("folder for logs and the history, kept after a failure", ".chaos"),
    keep: option.flag("always keep the logs and history"),
    ifPossible: option.flag("pass if the machine is unsuitable or the last release is missing"),
    sabotage: option.flag("make clients record wrong results; the run must then fail"),
  },
  async main({ dir, ifPossible, ...asked }, names) {
    const acts = actsOf(names);
    const isUpgrade = acts.includes("upgrade");
    const unsuitable = whyNoPods();
    const older = isUpgrade && unsuitable === undefined ? await buildLastRelease() : undefined;
    const why = unsuitable ?? (isUpgrade && older === undefined ? MISSING_COMMIT : undefined);
    if (why !== undefined) {
      if (!ifPossible) throw new UsageError(why);
      console.log(`pods skipped: ${why}`);
      return true;
    }
    const folder = join(dir, `pods-${asked.seed}-pid-${process.pid}`);
    return printReport(
      await runPods({ ...asked, acts, root: ROOT, olderRoot: older, folder, progress }),
    );
  },
});
