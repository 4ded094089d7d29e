import { join } from "node:path";
import {
  option,
  printReport,
  progress,
  ROOT,
  runTool,
  UsageError,
} from "../../../harness/index.ts";
import { buildOf, commitOf } from "../versions/old-build.ts";
import { POD_ACTS, type PodAct } from "./acts.ts";
import { whyNoPods } from "./enter.ts";
import { runPods } from "./run-pods.ts";
import { FIRST_RELEASE } from "./templates.ts";

const noFirstRelease = `this clone does not have commit ${FIRST_RELEASE}; run git fetch --unshallow`;

function actsOf(names: readonly string[]): readonly PodAct[] {
  const unknown = names.find((name) => !Object.hasOwn(POD_ACTS, name));
  if (unknown !== undefined) throw new UsageError(`unknown act "${unknown}"`);
  if (names.lastIndexOf("upgrade") > 0) throw new UsageError("upgrade must be the first act");
  if (names.includes("upgrade") && names.includes("empty"))
    throw new UsageError("empty cannot follow upgrade, which changes the pods' names");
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
  upgrade    start on the first release (${FIRST_RELEASE}) and upgrade to this checkout. Must be the
             first act. Cannot be combined with empty, because an empty volume would not find a
             cluster that was bootstrapped with the old names`,
  positionals: "[ACT…]",
  options: {
    seed: option.seed("repeat a run's load"),
    dir: option.path("folder for logs and the history, kept after a failure", ".chaos"),
    keep: option.flag("always keep the logs and history"),
    ifPossible: option.flag("pass if the machine is unsuitable or the first release is missing"),
    sabotage: option.flag("make clients record wrong results; the run must then fail"),
  },
  async main({ dir, ifPossible, ...asked }, names) {
    const acts = actsOf(names);
    const isUpgrade = acts.includes("upgrade");
    const commit = isUpgrade
      ? await commitOf(FIRST_RELEASE, ROOT).catch(() => undefined)
      : undefined;
    const why = whyNoPods() ?? (isUpgrade && commit === undefined ? noFirstRelease : undefined);
    if (why !== undefined) {
      if (!ifPossible) throw new UsageError(why);
      console.log(`pods skipped: ${why}`);
      return true;
    }
    const older =
      commit && (await buildOf(commit, { root: ROOT, folder: join(dir, "versions") })).root;
    const folder = join(dir, `pods-${asked.seed}-pid-${process.pid}`);
    return printReport(
      await runPods({ ...asked, acts, root: ROOT, olderRoot: older, folder, progress }),
    );
  },
});
