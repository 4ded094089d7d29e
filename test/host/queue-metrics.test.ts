// @group processes
import { join } from "node:path";
import { FlowProducer, Queue, setDefaultBackendFactory, Worker } from "bullmq";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { bullmqBackend } from "../../src/adapters/bullmq/index.ts";
import { runCli } from "../../src/cli/run-cli.ts";
import { EmbeddedEngine } from "../../src/index.ts";
import { queue } from "../../src/jobs/index.ts";
import type { KvNode } from "../../src/member/node/kv-node/kv-node.ts";
import { fillStore } from "../jobs/engine-bed.ts";
import { capture } from "./captured-io.ts";
import { scratchFolder, small } from "./engine-processes.ts";
import { TRICKY, troubledQueue } from "./troubled-queue.ts";

async function start(limits: object = small) {
  const logger = { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() };
  const config = { ...limits, adminListen: "127.0.0.1:0", console: "off", logger } as const;
  const dataDir = join(scratchFolder(), "data");
  const engine = await EmbeddedEngine.start(dataDir, config);
  onTestFinished(() => engine.close());
  /** Returns the samples by name and labels, without the prefix and the node's labels. */
  const scrape = async (): Promise<Record<string, number>> => {
    const text = await (await fetch(`http://${engine.adminAddress}/metrics`)).text();
    const samples = text.matchAll(/^d_engine_(\w+)\{(.*?),?node="1",cluster="\w+"\} (\S+)$/gm);
    return Object.fromEntries(
      [...samples].map(([, name, labels, value]) => [`${name}{${labels}}`, Number(value)]),
    );
  };
  return { engine, client: engine.client(), scrape, logger, dataDir };
}

describe("the metrics of job queues", () => {
  it("report depth, age and failures, with the queue's name escaped", async () => {
    const { client, scrape } = await start();
    const startedMs = Date.now();
    await using troubled = await troubledQueue(client, TRICKY);
    await troubled.jobs.add(6);
    await troubled.jobs.pause();
    const label = 'queue="<b>\\"\\\\\\n\u001b[2J\u202e"';
    const samples = await scrape();
    expect(samples).toMatchObject({
      [`queue_jobs{${label},state="waiting"}`]: 2,
      [`queue_jobs{${label},state="active"}`]: 1,
      [`queue_jobs{${label},state="failed"}`]: 1,
      [`queue_workers{${label}}`]: 1,
      [`queue_paused{${label}}`]: 1,
      "queues_omitted{}": 0,
    });
    const age = samples[`queue_oldest_waiting_age_seconds{${label}}`];
    expect(age).toBeGreaterThan(0);
    expect(age).toBeLessThan((Date.now() - startedMs) / 1_000 + 1);
    const { finishedAt = 0 } = (await troubled.jobs.get("failed")) ?? {};
    expect(samples[`queue_last_failure_timestamp_seconds{${label}}`]).toBe(finishedAt / 1_000);
    expect(samples["oldest_revision_age_seconds{}"]).toBeGreaterThanOrEqual(0);
  });

  it("show that workers use the reserve of a full store", async () => {
    const { client, scrape } = await start({ storeBytesMax: 4_000_000 });
    const jobs = queue(client, "mails");
    await jobs.add(1);
    await fillStore(client);
    expect(await scrape()).toMatchObject({ "job_reserve_writes_total{}": 0 });
    await using _ = jobs.work(() => undefined);
    await expect.poll(async () => (await jobs.counts()).completed).toBe(1);
    const samples = await scrape();
    expect(samples["job_reserve_writes_total{}"]).toBeGreaterThan(0);
    expect(samples["job_reserve_used_ratio{}"]).toBeCloseTo(0.5 / 32, 2);
  });

  it("count the leases that were kept on standby, and not those that expired", async () => {
    const { engine, client, scrape } = await start();
    const renewals = async () => (await scrape())["lease_standby_renewals_total{}"];
    const expiring = await client.grantLease(50, { keepAlive: false });
    await expect.poll(() => client.leaseTimeToLive(expiring.id)).toBeUndefined();
    expect(await renewals()).toBe(0);
    (engine.localNode as KvNode).standbyChecks.push(() => true);
    await client.grantLease(50, { keepAlive: false });
    await expect.poll(renewals).toBeGreaterThan(0);
  });

  it("count the jobs of BullMQ queues, as `queue list` does", async () => {
    const { client, scrape, dataDir } = await start();
    setDefaultBackendFactory(bullmqBackend(client));
    const options = { connection: {} };
    const [mails, flows] = [new Queue("mails", options), new FlowProducer(options)];
    const worker = new Worker("mails", null, options);
    onTestFinished(
      async () => void (await Promise.all([worker.close(true), mails.close(), flows.close()])),
    );
    const job = { name: "a", queueName: "mails" };
    await flows.add({ ...job, children: Array.from({ length: 7 }, () => job) });
    await mails.add("later", {}, { delay: 3_600_000 });
    await (await worker.getNextJob("t")).moveToCompleted("sent", "t", false);
    await (await worker.getNextJob("t")).moveToFailed(new Error("no luck"), "t", false);
    await worker.getNextJob("t");
    const counts = {
      waiting: 4,
      delayed: 1,
      active: 1,
      completed: 1,
      failed: 1,
      "waiting-children": 1,
    };
    const samples = await scrape();
    for (const [state, count] of Object.entries(counts)) {
      expect(samples[`bullmq_jobs{queue="mails",state="${state}"}`], state).toBe(count);
    }
    const { io, result } = capture();
    await runCli(["queue", "list", "--data-dir", dataDir], io);
    expect(result().out).toMatch(/^BULLMQ QUEUE .*\nmails +4( +1){6} .*All slots are busy.*\n$/);
  });

  it("cover at most 100 queues, and count as no reads", async () => {
    const { client, scrape } = await start();
    await Promise.all(Array.from({ length: 101 }, (_, at) => queue(client, `q${at}`).add(at)));
    const [first, second] = [await scrape(), await scrape()];
    expect(Object.keys(first).filter((name) => name.startsWith("queue_paused"))).toHaveLength(100);
    expect(first["queues_omitted{}"]).toBe(1);
    const reads = 'reads_total{level="eventual"}';
    expect(second[reads]).toBe(first[reads] ?? Number.NaN);
  });

  it("leave the other metrics intact if a queue is unreadable", async () => {
    const { client, scrape, logger } = await start();
    await client.put("_coordination/jobs/broken/open/ready/a", "{");
    await scrape();
    expect(await scrape()).toMatchObject({ "queues_omitted{}": 1, "keys{}": 1 });
    const warnings = logger.warn.mock.calls.filter(([text]) => text.includes("job queues"));
    expect(warnings).toHaveLength(1);
  });
});
