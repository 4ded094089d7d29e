// @group interop
import { chmodSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import {
  hasPostgres,
  type PostgresServer,
  startPostgres,
} from "../../../bench/peers/postgres-server.ts";
import { SharedEngine } from "../../../src/index.ts";
import { type Job, queue } from "../../../src/jobs/index.ts";
import { findDbos, onDbos } from "./dbos/on-dbos.ts";
import { Effects, type Flow, type Run, WORKFLOWS, type Workflow } from "./dbos/workflows.ts";
import { reportSkipped } from "./foreign-client.ts";

const dbos = hasPostgres() ? findDbos() : undefined;
if (dbos === undefined)
  reportSkipped(
    "DBOS",
    "needs `npm install --prefix bench/peers` and Postgres (Debian: postgresql)",
  );

const ignore = () => undefined;

async function onEngine(
  engine: SharedEngine,
  name: string,
  handle: (flow: Flow) => Promise<unknown>,
): Promise<Run> {
  const defaults = { backoff: { fixedMs: 50 } };
  const jobs = queue<string>(engine.client(), name, {
    defaults,
  });
  const flowOf = (job: Job<string>): Flow => ({
    data: job.data,
    step: (...args) => job.step(...args),
    sleepUntil: (...args) => job.sleepUntil(...args),
    waitFor: (...args) => job.waitFor(...args),
    receive: (...args) => job.receive(...args),
    children: (step, items) =>
      job.children(
        step,
        jobs,
        items.map((data) => ({ data })),
        { allSettled: true },
      ),
  });
  jobs.work((job) => handle(flowOf(job)), { onError: ignore });
  const { id } = await jobs.add("");
  return {
    send: (signal, value) => jobs.send(id, signal, value),
    post: (value, messageId) => jobs.post(id, value, { id: messageId }),
    cancel: () => jobs.cancel(id),
    retryFrom: (fromStep) => jobs.retry(id, { fromStep }),
    result: () => jobs.result(id),
  };
}

async function outcomeOf(workflow: Workflow, run: Run, effects: Effects) {
  await workflow.drive?.(run, effects);
  const end = await run.result().then(
    (result) => ({ result }),
    (error) => ({ error: String(error) }),
  );
  return { effects: workflow.isParallel ? [...effects.all].sort() : effects.all, ...end };
}

describe.skipIf(dbos === undefined)("on d-engine and on DBOS", () => {
  const runsOnDbos = new Map<Workflow, () => Promise<unknown>>();
  let folder: string;
  let postgres: PostgresServer;
  let engine: SharedEngine;

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), "interop-dbos-"));
    // Postgres may run as another user.
    chmodSync(folder, 0o755);
    postgres = await startPostgres(join(folder, "postgres"));
    for (const workflow of WORKFLOWS) {
      const effects = new Effects();
      const start = onDbos(dbos!, workflow.title, (flow) => workflow.handle(flow, effects));
      runsOnDbos.set(workflow, async () => await outcomeOf(workflow, await start(), effects));
    }
    // DBOS would print the stack of each planned failure.
    const logger = { debug: ignore, info: ignore, warn: ignore, error: ignore };
    dbos!.setConfig({ name: "interop", systemDatabaseUrl: postgres.url, logger });
    await dbos!.launch();
    engine = await SharedEngine.start(join(folder, "data"));
  });

  afterAll(async () => {
    await engine?.close();
    await dbos!.shutdown();
    await postgres?.[Symbol.asyncDispose]();
    rmSync(folder, { recursive: true, force: true });
  });

  for (const [at, workflow] of WORKFLOWS.entries()) {
    it(workflow.title, async () => {
      const effects = new Effects();
      const run = await onEngine(engine, `flow-${at}`, (flow) => workflow.handle(flow, effects));
      const [ours, theirs] = await Promise.all([
        outcomeOf(workflow, run, effects),
        runsOnDbos.get(workflow)!(),
      ]);
      expect({ ours, theirs }).toEqual({ ours: workflow.expected, theirs: workflow.expected });
    });
  }
});
