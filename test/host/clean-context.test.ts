// @group processes
import { AsyncLocalStorage } from "node:async_hooks";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { Queue, Worker } from "bullmq";
import { describe, expect, it, onTestFinished } from "vitest";
import { bullmqBackend } from "../../src/adapters/bullmq/index.ts";
import { unstorageDriver } from "../../src/adapters/unstorage/index.ts";
import { EngineError } from "../../src/base/errors.ts";
import { inCleanContext } from "../../src/client/api/clean-context.ts";
import type { EngineClient } from "../../src/client/index.ts";
import { listen } from "../../src/coordination/channel/listen.ts";
import {
  channel,
  runAsLeader,
  type Schedule,
  schedule,
  withLock,
} from "../../src/coordination/index.ts";
import { CopyGroup } from "../../src/coordination/internal/copy-group.ts";
import { EmbeddedEngine } from "../../src/index.ts";
import { queue } from "../../src/jobs/index.ts";
import { simulate } from "../../src/testing/index.ts";

const request = new AsyncLocalStorage<string>();
const everySecond = "* * * * * *";
const fail = () => Promise.reject(new Error("no"));

async function started(): Promise<EmbeddedEngine> {
  const engine = await EmbeddedEngine.startInMemory();
  onTestFinished(() => engine.close());
  return engine;
}

/** Each starts something that lasts, and makes it call `callback`. */
const starts: Record<string, (client: EngineClient, callback: () => void) => unknown> = {
  "a schedule's run": (client, callback) => schedule(client, "a", everySecond, callback),
  "the run of a schedule that waits for its client": (client, callback) =>
    schedule(Promise.resolve(client), "a", everySecond, callback),
  "a schedule's onError": (client, onError) =>
    schedule(client, "a", everySecond, fail, { onError }),
  "a job's handler in runInBackground": async (client, callback) => {
    await new CopyGroup().collect(() => queue(client, "a").work(callback));
    await queue(client, "a").add(null);
  },
  "the channel listener of an adapter": async (client, callback) => {
    await listen(client, "a", {}, callback);
    await channel(client, "a").publish(1);
  },
  "an unstorage listener": async (client, callback) => {
    await unstorageDriver(client).watch(callback);
    await unstorageDriver(client).setItem("a", "1", {});
  },
  "a BullMQ worker of runInBackground": async (client, callback) => {
    const [options, backend] = [{ connection: {} }, bullmqBackend(client)];
    const start = () => new Worker("a", async () => callback(), options, backend);
    await new CopyGroup().collect(start);
    await new Queue("a", options, backend).add("a", null);
  },
};

it.each(Object.entries(starts))("%s does not see the request that started it", async (_, start) => {
  const engine = await started();
  const seen: unknown[] = [];
  await request.run("ann", () => start(engine.client(), () => void seen.push(request.getStore())));
  await engine.skipTime(1_000);
  await expect.poll(() => seen.length).toBeGreaterThan(0);
  expect(seen[0]).toBeUndefined();
});

it("a worker and a leader keep the context that the program gives them", async () => {
  const client = (await started()).client();
  const jobs = queue(client, "a");
  request.run("ann", () => jobs.work(() => request.getStore()));
  expect(await jobs.result((await jobs.add(null)).id)).toBe("ann");
  const lead = () => runAsLeader(client, "a", () => request.getStore());
  expect(await request.run("bob", lead)).toBe("bob");
});

/** Starts background work twice: during the request that loads d-engine, and outside of any request. */
function usersOfBackground(...flags: string[]): string {
  const program = `
    const request = new (require("node:async_hooks").AsyncLocalStorage)();
    const start = () => require("./lib/framework.cjs").runInBackground("a", () => console.log(request.getStore()));
    request.run("ann", start).then(start);`;
  const options = { cwd: join(import.meta.dirname, "../.."), encoding: "utf8" } as const;
  return execFileSync(process.execPath, [...flags, "-e", program], options);
}

it("has a clean context even if d-engine is loaded during a request", () => {
  expect(usersOfBackground()).toBe("undefined\nundefined\n");
});

it("keeps each caller's own context in a runtime that cannot clear it", () => {
  expect(usersOfBackground("--no-async-context-frame")).toBe("ann\nundefined\n");
});

describe("a clean context keeps", () => {
  it("the virtual time of a simulation", async () => {
    await simulate({ seed: 1, nodes: 1, virtualGlobals: true }, async () => {
      const year = inCleanContext(() => new Date().getUTCFullYear());
      expect(year).toBe(2023);
    });
  });

  it("the group that runInBackground stops", async () => {
    const client = (await started()).client();
    const group = new CopyGroup();
    let nightly!: Schedule;
    await group.collect(() => {
      nightly = schedule(client, "a", "0 3 * * *", fail);
    });
    await group.stop(new EngineError("CLOSED", "replaced"), 1_000);
    expect(nightly.ended.aborted).toBe(true);
  });

  it("the lock under which a job must not pause", async () => {
    const client = (await started()).client();
    const jobs = queue(client, "a");
    jobs.work((job) => withLock(client, "b", () => inCleanContext(() => job.sleep("d", 60_000))), {
      onError: () => undefined,
    });
    const { id } = await jobs.add(null, { attempts: 1 });
    await expect(jobs.result(id, { timeoutMs: 5_000 })).rejects.toThrow("a lock");
  });
});
