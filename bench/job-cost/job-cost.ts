import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { AskedProcess, profilingFlags } from "../asked-process.ts";
import { PAYLOAD_BYTES } from "../jobs/job-calls.ts";
import { counted, medianRatio, summary } from "../jobs/job-rows.ts";
import { sum } from "../jobs/testbed.ts";
import { MachineWatch } from "../machine/machine-watch.ts";
import { finishTable, parseTableOptions, type TableOptions } from "../own-table.ts";
import { times, whole } from "../report/text.ts";
import { createWorkspace } from "../workspace.ts";
import {
  type CostRequest,
  GROUP_JOBS,
  KINDS,
  type Kind,
  RESULT_BYTES,
  SLOTS,
} from "./cost-requests.ts";

export const JOB_COST_HELP = `job-cost  measures the CPU time of a job with a group, a parent, onComplete or a large result, next to a
          plain job. It takes --repetitions, --seconds, --profile, --dir and --json.`;

const roles = ["Host", "Guest"] as const;
const labels: Readonly<Record<Kind, string>> = {
  plain: "A plain job",
  group: "With a group",
  parent: "With a parent",
  onComplete: "With onComplete",
  result: `With a result of ${RESULT_BYTES / 1024} KB`,
};
/** Turns `--seconds` into a number of jobs. All kinds run as many, so that they share a fixed cost alike. */
const jobsPerSecond = 4_000;
const warmUpRounds = 2;
const program = fileURLToPath(new URL("./cost-process.ts", import.meta.url));

/** Measures what the features of a job cost, and prints the table. */
export async function jobCost(args: readonly string[]): Promise<number> {
  const settings = parseTableOptions(args, { repetitions: 5, seconds: 0.5 });
  using workspace = createWorkspace(settings.dir);
  const machine = new MachineWatch();
  const count = Math.ceil(jobsPerSecond * settings.seconds);
  const columns: Map<Kind, number[]>[] = [];
  for (const role of roles)
    columns.push(await measure(role, join(workspace.path, role), count, settings));
  const rows = KINDS.map((kind) => {
    const cells = columns.map((micros) => {
      const ratio = times(medianRatio(micros.get(kind)!, micros.get("plain")!));
      return summary(micros.get(kind)!, whole) + (kind === "plain" ? "" : ` (${ratio}×)`);
    });
    return [labels[kind], ...cells, kind === "plain" ? "" : "at most 1.4×"];
  });
  const method =
    `One process adds ${counted(count)} jobs of ${PAYLOAD_BYTES} bytes, and runs them with ${SLOTS} slots. ` +
    "The time is that of all processes, from the add until the last end is stored. " +
    `A group has ${GROUP_JOBS} jobs, and all children have the same parent. A ratio compares with the plain job.`;
  const table = { header: ["CPU µs per job", ...roles, "Target"], rows };
  finishTable(
    "jobCost",
    { title: "What a job's features cost", table, notes: [method], machine },
    settings,
  );
  return 0;
}

/** Returns the microseconds per job in each repetition. The kinds take turns in one store. */
async function measure(
  role: (typeof roles)[number],
  dataDir: string,
  count: number,
  { repetitions, profileDir }: TableOptions,
): Promise<Map<Kind, number[]>> {
  await using stack = new AsyncDisposableStack();
  const all: AskedProcess<CostRequest, number>[] = [];
  for (const name of role === "Host" ? ["host"] : ["host of the guest", "guest"]) {
    const child = new AskedProcess<CostRequest, number>(
      name,
      program,
      profilingFlags(name, profileDir),
    );
    all.push(stack.adopt(child, () => child.end()));
    await child.ask({ kind: "open", dataDir });
  }
  const application = all.at(-1)!;
  const cpuMicros = async () => sum(await Promise.all(all.map((one) => one.ask({ kind: "cpu" }))));
  const micros = new Map(KINDS.map((kind) => [kind, [] as number[]]));
  for (let round = -warmUpRounds; round < repetitions; round++) {
    for (const jobKind of round % 2 === 0 ? KINDS : KINDS.toReversed()) {
      const before = await cpuMicros();
      await application.ask({ kind: "run", jobKind, count });
      const used = (await cpuMicros()) - before;
      await application.ask({ kind: "verify" });
      if (round >= 0) micros.get(jobKind)!.push(used / count);
    }
  }
  return micros;
}
