import { chmodSync, mkdtempSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { freeAddresses } from "../../tools/harness/index.ts";
import { AskedProcess } from "../asked-process.ts";
import { medianRatio, summary } from "../jobs/job-rows.ts";
import { sum } from "../jobs/testbed.ts";
import { MachineWatch } from "../machine/machine-watch.ts";
import { finishTable, parseTableOptions, type TableOptions } from "../own-table.ts";
import { startPostgres } from "../peers/postgres-server.ts";
import { findValkey, startValkey } from "../peers/valkey-server.ts";
import { times, whole } from "../report/text.ts";
import { createWorkspace } from "../workspace.ts";
import { CALLERS, type MachineRequest, type MachineTarget } from "./machine-requests.ts";

export const MACHINES_HELP = `machines  measures jobs and steps on three members, next to BullMQ on Valkey and DBOS on Postgres, each with
          two replicas. It needs what steps needs, and Valkey 7.2 or newer. It takes --repetitions,
          --seconds, --dir and --json.`;

const subjects = ["d-engine", "BullMQ", "BullMQ with WAITAOF", "DBOS"] as const;
type Subject = (typeof subjects)[number];
const loads = [
  { what: "Empty jobs", steps: 0, jobsMin: 200, target: "0.85 of BullMQ" },
  { what: "Jobs of 5 steps", steps: 5, jobsMin: 40, target: "8 times DBOS" },
];
/** Each of the three members compiles the whole state machine, which takes about 20,000 jobs. */
const warmUpRuns = 6;
const waitMsMax = 120_000;
const program = fileURLToPath(new URL("./machine-process.ts", import.meta.url));

type Application = AskedProcess<MachineRequest, number>;

/** Measures three machines and prints the table. */
export async function machines(args: readonly string[]): Promise<number> {
  const settings = parseTableOptions(args, { repetitions: 3, seconds: 1.5 });
  using workspace = createWorkspace(settings.dir);
  // Postgres may run as another user.
  chmodSync(workspace.path, 0o755);
  const machine = new MachineWatch();
  const rates = new Map(subjects.map((subject) => [subject, loads.map((): number[] => [])]));
  // The subjects take turns, and restart for each one, because an idle DBOS keeps polling.
  for (let turn = 0; turn < settings.repetitions; turn++) {
    for (const subject of turn % 2 === 0 ? subjects : [...subjects].reverse()) {
      const measured = await measure(subject, workspace.path, settings);
      for (const [at, rate] of measured.entries()) rates.get(subject)![at]!.push(rate);
    }
  }
  const rows = loads.map(({ what, target }, at) => {
    const ours = rates.get("d-engine")![at]!;
    const cells = subjects.map((subject) => {
      const own = rates.get(subject)![at]!;
      const ratio = own === ours ? "" : ` (${times(medianRatio(ours, own))}×)`;
      return summary(own, whole) + ratio;
    });
    return [what, ...cells, target];
  });
  const valkey = findValkey();
  const method =
    `Three processes each run ${CALLERS} producers and a worker with ${CALLERS} slots. ` +
    `BullMQ ran on ${valkey?.program} ${valkey?.version}. Each ratio is d-engine's rate divided by that of its column.`;
  const table = { header: ["Jobs per second", ...subjects, "Target"], rows };
  finishTable(
    "machines",
    { title: "Jobs on three machines", table, notes: [method], machine },
    settings,
  );
  return 0;
}

/** Returns the jobs per second for each load. */
async function measure(
  subject: Subject,
  parent: string,
  settings: TableOptions,
): Promise<number[]> {
  const folder = mkdtempSync(join(parent, "subject-"));
  chmodSync(folder, 0o755);
  const servers: AsyncDisposable[] = [];
  const applications: Application[] = [];
  try {
    const targets = await startStore(subject, folder, servers);
    for (const at of targets.keys())
      applications.push(new AskedProcess(`${subject} ${at + 1}`, program));
    const open = (at: number) => applications[at]!.ask({ kind: "open", target: targets[at]! });
    // The first process of DBOS creates its tables.
    if (subject === "DBOS") for (const at of targets.keys()) await open(at);
    else await Promise.all([...targets.keys()].map(open));
    const rates: number[] = [];
    for (const { steps, jobsMin } of loads) {
      let rate = 0;
      for (let run = 0; run <= warmUpRuns; run++) {
        const jobs = Math.max(jobsMin, Math.round((rate * settings.seconds) / targets.length));
        rate = await jobsPerSecond(applications, jobs, steps);
      }
      rates.push(rate);
    }
    return rates;
  } finally {
    await Promise.all(applications.map((one) => one.end()));
    for (const server of servers.reverse()) await server[Symbol.asyncDispose]();
  }
}

/** Adds what it starts to `servers`, and returns the target of each application process. */
async function startStore(
  subject: Subject,
  folder: string,
  servers: AsyncDisposable[],
): Promise<MachineTarget[]> {
  const ids = [1, 2, 3];
  if (subject === "d-engine") {
    const addresses = await freeAddresses(ids.length);
    const initialCluster = ids.map((id) => `${id}=${addresses[id - 1]}`).join();
    return ids.map((nodeId) => {
      return { kind: "d-engine", dataDir: join(folder, `${nodeId}`), nodeId, initialCluster };
    });
  }
  if (subject === "DBOS") {
    const primary = await startPostgres(join(folder, "1"), { waitsForStandby: true });
    servers.push(primary);
    for (const id of ids.slice(1))
      servers.push(await startPostgres(join(folder, `${id}`), { standbyOf: primary }));
    return ids.map((id) => ({ kind: "dbos", url: primary.url, executor: `${id}` }));
  }
  const primary = await startValkey(mkdtempSync(join(folder, "primary-")));
  const { port } = primary;
  servers.push(primary);
  while (servers.length < ids.length)
    servers.push(await startValkey(mkdtempSync(join(folder, "replica-")), { replicaOf: port }));
  return ids.map(() => ({ kind: "bullmq", port, waits: subject !== "BullMQ" }));
}

/** Each process adds `jobs`. The time ends when all of them have run. */
async function jobsPerSecond(
  applications: readonly Application[],
  jobs: number,
  steps: number,
): Promise<number> {
  const askAll = async (request: MachineRequest) =>
    sum(await Promise.all(applications.map((one) => one.ask(request))));
  const total = jobs * applications.length;
  const goal = (await askAll({ kind: "count" })) + total;
  const startedMs = performance.now();
  await askAll({ kind: "add", jobs, steps });
  while ((await askAll({ kind: "count" })) < goal) {
    if (performance.now() - startedMs > waitMsMax)
      throw new Error(`${applications[0]!.name}: ${total} jobs have not run in ${waitMsMax} ms`);
    await delay(20);
  }
  return (1000 * total) / (performance.now() - startedMs);
}
