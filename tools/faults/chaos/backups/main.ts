import { join } from "node:path";
import { hasMinio, option, runTool, UsageError } from "../../../harness/index.ts";
import { playRounds } from "../play-rounds.ts";
import { LAYOUTS, replayCommand } from "./plan.ts";
import { runRound } from "./run-round.ts";

await runTool({
  name: "backup-faults",
  about: `Backs up a store to MinIO under writes and jobs, while its processes are killed and stopped and
the target has outages. Then deletes the data directories and restores. The restored store must equal
the original at some revision, which is no older than any lag that was reported.`,
  options: {
    seed: option.seed("the first seed; repeats a run's plans, but not its timing"),
    rounds: option.integer("rounds for each layout, with consecutive seeds", 1),
    layout: option.choice(
      "only machine (one shared directory) or cluster (three nodes)",
      LAYOUTS,
      undefined,
    ),
    quick: option.flag("two faults per round instead of three to six"),
    dir: option.path("data folder, kept after a failure", ".chaos"),
  },
  main({ seed, rounds, layout, quick, dir }) {
    if (!hasMinio()) throw new UsageError("cannot run without minio (conda-forge: minio-server)");
    const plans = Array.from({ length: rounds }, (_, at) =>
      (layout ? [layout] : LAYOUTS).map((layout) => ({ seed: seed + at, layout, isQuick: quick })),
    );
    return playRounds(
      plans.flat().map((plan) => {
        const folder = join(dir, `backups-${plan.seed}-${plan.layout}-pid-${process.pid}`);
        const name = `seed ${plan.seed}, ${plan.layout}`;
        return { name, folder, replay: replayCommand(plan), run: () => runRound(plan, folder) };
      }),
    );
  },
});
