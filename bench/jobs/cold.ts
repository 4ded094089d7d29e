import { median } from "../judge/statistics.ts";
import { millis, times } from "../report/text.ts";
import type { ColdCall } from "./job-calls.ts";
import { type JobContext, type JobRow, type Measure, medianRatio, summary } from "./job-rows.ts";
import type { Subject } from "./subjects.ts";
import { Testbed } from "./testbed.ts";

const gapMs = 50;
const rows: readonly { call: ColdCall; what: string; target: string }[] = [
  { call: "put", what: "a put", target: "" },
  { call: "lock", what: "a lock", target: "0.7×" },
  { call: "job", what: "from add to the handler", target: "0.9×" },
];

/**
 * Measures the first calls of new processes, at 20 a second. Most applications never make enough calls
 * for V8 to optimize anything. The ratio is Valkey's time to ours.
 */
export const cold: Measure = async (context) => {
  const results: JobRow[] = [];
  for (const { call, what, target } of rows) {
    const subjects = context.subjects.filter((one) => call === "job" || one !== "BullMQ backend");
    const runs = new Map(subjects.map((subject) => [subject, [] as number[][]]));
    for (let repetition = 1; repetition <= context.repetitions; repetition++) {
      context.progress(`${what}, ${repetition} of ${context.repetitions}`);
      for (const [subject, all] of runs) all.push(await timesOf(context, subject, call));
    }
    results.push({ what: `Cold, ms: ${what}`, figures: figuresOf(runs, median), target });
    if (call !== "put") continue;
    const figures = figuresOf(runs, ([first]) => first!);
    results.push({ what: "Cold, ms: the first put", figures, target: "at most 25" });
  }
  return results;
};

async function timesOf(context: JobContext, subject: Subject, call: ColdCall): Promise<number[]> {
  await using testbed = new Testbed(context, subject, "cold");
  await testbed.startStore();
  const caller = await testbed.start("caller");
  return await caller.call("callSlowly", call, Math.ceil((3 * context.durationMs) / gapMs), gapMs);
}

function figuresOf(
  runs: ReadonlyMap<Subject, number[][]>,
  pick: (timesMs: number[]) => number,
): JobRow["figures"] {
  const reference = runs.get("BullMQ on Valkey")?.map(pick);
  const figures: JobRow["figures"] = {};
  for (const [subject, all] of runs) {
    const picked = all.map(pick);
    const isCompared = reference !== undefined && subject !== "BullMQ on Valkey";
    const ratio = isCompared ? ` (${times(medianRatio(reference, picked))}×)` : "";
    figures[subject] = summary(picked, millis) + ratio;
  }
  return figures;
}
