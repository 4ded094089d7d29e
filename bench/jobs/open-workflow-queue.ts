import { connectOpenWorkflow } from "../peers/openworkflow.ts";
import { peer } from "../peers/peer-packages.ts";
import type { BenchQueue, Handler, JobLoad, Payload } from "./bench-queue.ts";

type Sql = (text: TemplateStringsArray, ...values: unknown[]) => Promise<{ count: number }>;

/** Opens OpenWorkflow on Postgres as a queue. A job is a run of a workflow without steps. */
export async function openWorkflowQueue(url: string, load: JobLoad): Promise<BenchQueue> {
  const { backend, client } = await connectOpenWorkflow({ kind: "postgres", url });
  // With the backend's ten connections, six processes stay below the 100 that Postgres accepts.
  const sql = peer<(url: string, options: object) => Sql>("postgres")(url, { max: 5 });
  await sql`SET client_min_messages = warning`;
  await sql`CREATE TABLE IF NOT EXISTS records (id int PRIMARY KEY, value text)`;
  let handle: Handler;
  const workflow = client.defineWorkflow<Payload>({ name: "bench" }, async ({ input }) => {
    await handle(input);
    // A step around the insert would add two commits, and would not make it atomic.
    if (load === "records") await sql`INSERT INTO records VALUES (${input.number}, ${input.text})`;
  });
  const add = (data: Payload) =>
    workflow.run(data, data.dueMs ? { availableAt: new Date(data.dueMs) } : {});
  return {
    add,
    addMany: (many) => Promise.all(many.map(({ data }) => add(data))),
    async work(handler, { slots }) {
      handle = handler;
      const worker = client.newWorker({ concurrency: slots });
      await worker.start();
      return { close: () => worker.stop() };
    },
    async countUnfinished() {
      const { pending, running, failed } = await backend.countWorkflowRuns();
      return pending + running + failed;
    },
    takeRecords: async () => (await sql`DELETE FROM records`).count,
    // Autovacuum wakes only once a minute, so the planner would not know of the backlog.
    afterFill: () => sql`VACUUM ANALYZE`,
  };
}
