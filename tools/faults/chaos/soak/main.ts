import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { option, printReport, progress, ROOT, runTool } from "../../../harness/index.ts";
import { describeGrowth } from "../leaks/growth.ts";
import { JUDGED_MINUTES_MIN, judgeSoak } from "./judge-soak.ts";
import { runSoak } from "./run-soak.ts";
import type { SoakLine } from "./soak-lines.ts";

function recorded(file: string): readonly SoakLine[] {
  const lines = readFileSync(file, "utf8").split("\n");
  return lines.filter((line) => line !== "").map((line) => JSON.parse(line) as SoakLine);
}

await runTool({
  name: "soak",
  about: `Runs three node processes under a steady load with occasional faults. Fails if an acknowledged write
is lost. From ${JUDGED_MINUTES_MIN} minutes on, also fails if calls leave memory, descriptors or files behind, or
become slower.`,
  options: {
    minutes: option.positive("duration", 65),
    out: option.path("folder for the data and for the record soak.jsonl", ".chaos/soak"),
    share: option.positive("fraction of the initially measured capacity to offer", 0.8),
    perSecondMax: option.positive("cap on calls per second, for shared machines", undefined),
    seed: option.seed("repeat a run's faults"),
    judge: option.path("evaluate an earlier soak.jsonl instead", undefined),
    json: option.json,
  },
  async main({ out, judge, json, ...settings }) {
    mkdirSync(out, { recursive: true });
    const lines = judge
      ? recorded(judge)
      : await runSoak({
          ...settings,
          root: ROOT,
          folder: join(out, `data-${settings.seed}-pid-${process.pid}`),
          record: join(out, "soak.jsonl"),
          electionTimeoutMs: 1_000,
          calibrateMs: 10_000,
          everyMs: 15_000,
          calmMs: 75_000,
          coordination: true,
          progress,
        });
    const verdict = judgeSoak(lines);
    if (verdict.growths.length === 0) progress("the run was too short to judge growth");
    const report = { ...verdict, growths: verdict.growths.map(describeGrowth) };
    return printReport(report, json);
  },
});
