import { fileURLToPath } from "node:url";
import { runInWorkers } from "../../../src/simulator/seed-workers.ts";
import { option, printReport, progress, runTool, UsageError } from "../../harness/index.ts";
import { drawPlan, machinesOf, withTenants } from "./plan.ts";
import { type RunOutcome, runPlan } from "./run.ts";
import { RULES } from "./scene.ts";
import { LIB } from "./stage.ts";
import { sharing } from "./system/loader.ts";

await runTool({
  name: "applications",
  about: `Runs random programs that share a directory on one simulated machine or three, under deploys, kills,
blocks, suspensions and partitions. Fails if a promise is broken: ${RULES.join(", ")}.`,
  options: {
    seed: option.seed("the first seed"),
    seeds: option.integer("number of seeds", 200),
    jobs: option.integer("number of seeds that run at once", 2),
    machines: option.integer("run only the seeds with this many machines: 1 or 3", undefined),
    lib: option.path("the lib/ to run, instead of this checkout's", undefined),
    beside: option.path(
      "a lib/ that half of the processes run instead, such as the last release's",
      undefined,
    ),
    tenants: option.flag("run a queue with group limits, schedules and deadlines as the only task"),
    rules: option.text("A,B", "judge only these promises"),
    trace: option.flag("run only the first seed, and print what happens"),
    isolated: option.flag("with --trace, give each thread its own copy of every module"),
    json: option.json,
  },
  async main({ seed, seeds, jobs, machines, lib, beside, tenants, rules, trace, isolated, json }) {
    const libs = [lib ?? LIB, ...(beside === undefined ? [] : [beside])];
    const judged = rules?.split(",") ?? RULES;
    const unknown = judged.find((rule) => !RULES.some((known) => known === rule));
    if (unknown !== undefined)
      throw new UsageError(`--rules must name some of ${RULES.join(", ")}, got "${unknown}"`);
    const counts: Record<string, number> = {};
    const seedsBreaking: Record<string, number> = {};
    const violations: string[] = [];
    const hashes = new Map<number, string>();
    let simulatedHours = 0;
    const onOutcome = (outcome: RunOutcome): void => {
      hashes.set(outcome.seed, outcome.hash);
      simulatedHours += outcome.simulatedMs / 3_600_000;
      for (const [what, count] of Object.entries(outcome.counts))
        counts[what] = (counts[what] ?? 0) + count;
      for (const { rule, message } of outcome.findings.filter((one) => judged.includes(one.rule))) {
        seedsBreaking[rule] = (seedsBreaking[rule] ?? 0) + 1;
        violations.push(`seed ${outcome.seed} breaks ${rule}: ${message}`);
        if (!trace) progress(violations.at(-1)!);
      }
      if (hashes.size % 1_000 === 0)
        progress(`${hashes.size} seeds, ${violations.length} findings`);
    };
    if (trace) {
      sharing.isEnabled = !isolated;
      const plan = tenants ? withTenants(drawPlan(seed)) : drawPlan(seed);
      progress(JSON.stringify(plan));
      onOutcome(await runPlan(plan, libs, progress));
    } else {
      const chosen = Array.from({ length: seeds }, (_, at) => seed + at)
        .filter((one) => machines === undefined || machinesOf(one) === machines)
        .values();
      await runInWorkers({
        jobs,
        workerScript: fileURLToPath(new URL("worker-main.ts", import.meta.url)),
        args: [tenants ? "tenants" : "usual", ...libs],
        next: () => chosen.next().value,
        onOutcome,
      });
    }
    const lastHash = hashes.get(Math.max(...hashes.keys()));
    const report = {
      seeds: hashes.size,
      simulatedHours,
      lastHash,
      counts,
      seedsBreaking,
      violations,
    };
    return printReport(report, json);
  },
});
