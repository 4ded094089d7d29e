import { join } from "node:path";
import { queue } from "@d-engine/jobs";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { EmbeddedEngine } from "../src/index.js";
import { scratchFolder, small } from "./engine-processes.js";
import { TRICKY, troubledQueue } from "./troubled-queue.js";

async function start() {
  const logger = { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() };
  const config = { ...small, adminListen: "127.0.0.1:0", console: "off", logger } as const;
  const engine = await EmbeddedEngine.start(join(scratchFolder(), "data"), config);
  onTestFinished(() => engine.close());
  /** Returns the samples by name and labels, without the prefix and the node's labels. */
  const scrape = async (): Promise<Record<string, number>> => {
    const text = await (await fetch(`http://${engine.adminAddress}/metrics`)).text();
    const samples = text.matchAll(/^d_engine_(\w+)\{(.*?),?node="1",cluster="\w+"\} (\S+)$/gm);
    return Object.fromEntries(
      [...samples].map(([, name, labels, value]) => [`${name}{${labels}}`, Number(value)]),
    );
  };
  return { client: engine.client(), scrape, logger };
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
