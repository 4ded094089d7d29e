/** The store of a small application: undos, limits, schedules, deadlines, counters and Redis keys. */

import type { EngineClient } from "../../../../src/index.ts";
import type { Job } from "../../../../src/jobs/index.ts";
import { until } from "../../../harness/index.ts";
import { HOUR_MS } from "./job-content.ts";

/** The libraries under test, or those of a release. */
export interface ApplicationPackages {
  readonly jobs: typeof import("d-engine/jobs");
  readonly coordination: typeof import("d-engine/coordination");
  readonly ioredis: typeof import("d-engine/adapters/ioredis");
}

export type Application = ReturnType<typeof openApplication>;

/** No recording and no test lasts until the next of these times. */
export const YEARLY = "0 0 1 7 *";
export const BACKUP_KEY = "the key of this fixture";
const farFuture = new Date("2099-01-01T00:00:00Z");
const states = ["waiting", "delayed", "active", "completed", "failed"] as const;

export function openApplication(packages: ApplicationPackages, client: EngineClient) {
  const open = (name: string) => packages.jobs.queue<string>(client, name);
  const Redis = packages.ioredis.redisClass(client);
  return {
    client,
    coordination: packages.coordination,
    queues: {
      orders: open("orders"),
      tenants: open("tenants"),
      limited: open("limited"),
      reports: open("reports"),
      codes: open("codes"),
    },
    redis: new Redis(),
    otherDatabase: new Redis({ db: 1 }),
  };
}

/**
 * Returns the handler of `orders`, which adds each step and undo to `runs`. In the old build, the undo of
 * `charge` hangs for the job "killed", and throws for the others.
 */
export function orderHandler(build: "old" | "new", runs: string[]) {
  return async (job: Job<string>): Promise<void> => {
    for (const name of ["reserve", "charge", "ship"]) {
      const run = () => {
        runs.push(`${job.id}: ${name}`);
        return `${name} by ${build}`;
      };
      const undo = async (result: string | undefined) => {
        runs.push(`${job.id}: undo ${result}`);
        if (build === "new" || name !== "charge") return;
        if (job.id === "killed") await new Promise(() => undefined);
        throw new Error("the bank is down");
      };
      await job.step(name, run, { undo, backoff: { fixedMs: job.id === "stuck" ? 1 : HOUR_MS } });
    }
    if (job.id === "canceled") await job.waitFor("paid");
    throw new Error("the parcel is lost");
  };
}

/** Writes more than one block of a backup, which is then compressed. */
export async function fillLargeValues(client: EngineClient): Promise<void> {
  for (let at = 10; at < 50; at++) await client.put(`large/${at}`, `${at}`.repeat(4_000));
}

/** Leaves an undo running and a permit held, so the process must be killed afterwards. */
export async function fillApplication(application: Application): Promise<void> {
  const { client, coordination, queues } = application;
  await fillOrders(application);
  await fillLimits(application);
  const options = { timezone: "Europe/Berlin", missed: "run", group: "ann", priority: 3 } as const;
  await queues.reports.schedule("digest", YEARLY, "for ann", options);
  await queues.reports.schedule("paused", YEARLY, "for bob", options);
  await queues.reports.pauseSchedule("paused");
  const deadline = new Date(Date.now() + HOUR_MS);
  await queues.codes.add("482913", { id: "late", deadline, delayMs: HOUR_MS / 2 });

  const before = (await client.range({ prefix: "" })).revision;
  coordination.schedule(client, "cleanup", YEARLY, () => undefined, { missed: "run" });
  await until("the schedule's record", async () => {
    const { entries } = await client.range({ prefix: "" });
    return entries.some(({ modRevision, lease }) => modRevision > before && lease === 0);
  });
  await coordination.semaphore(client, "uploads", 1).tryAcquire({ ttlMs: HOUR_MS });
  for (const by of [40, 2, -1]) await coordination.counter(client, "visits").add(by);
  await coordination.counter(client, "logins").add(3, { expiresAt: farFuture });
  await fillRedis(application);
}

async function fillOrders({ queues: { orders } }: Application): Promise<void> {
  const [runs, onError] = [[] as string[], () => undefined];
  const add = (id: string) => orders.add(id, { id, attempts: 1 });
  const worker = orders.work(orderHandler("old", runs), { onError });
  for (const id of ["backoff", "stuck", "canceled"]) await add(id);
  await until("the orders to wait", async () => {
    const jobs = await Promise.all(["backoff", "stuck", "canceled"].map((id) => orders.get(id)));
    return jobs.map((job) => job?.state).join() === "delayed,failed,delayed";
  });
  await worker.close();
  // This worker's only slot stays taken, so the canceled job has not begun to undo.
  await add("killed");
  orders.work(orderHandler("old", runs), { onError, concurrency: 1 });
  await until("the undo to hang", () => runs.includes("killed: undo charge by old"));
  await orders.cancel("canceled");
}

/** Uses up the rate of the group "spent" and of the queue `limited`, and leaves a job behind each. */
async function fillLimits({ queues: { tenants, limited } }: Application): Promise<void> {
  await tenants.configure({ group: { concurrency: 2, rate: { max: 3, perMs: HOUR_MS } } });
  await limited.configure({ rate: { max: 1, perMs: HOUR_MS } });
  const workers = [tenants, limited].map((jobs) => jobs.work(() => "by old"));
  for (const id of ["spent 1", "spent 2", "spent 3", "spent 4"])
    await tenants.add(id, { id, group: "spent" });
  for (const id of ["first", "second"]) await limited.add(id, { id });
  await Promise.all([tenants.result("spent 3"), limited.result("first")]);
  await Promise.all(workers.map((worker) => worker.close()));
  for (const id of ["busy 1", "busy 2", "busy 3"]) await tenants.add(id, { id, group: "busy" });
}

async function fillRedis({ redis, otherDatabase }: Application): Promise<void> {
  await redis.set("string", "значение 🔑");
  await redis.set("bytes", Buffer.from([0, 255, 128]));
  await redis.incrby("number", 7);
  await redis.hset("hash", { name: "Ann", visits: "1", gone: "soon" });
  await redis.hdel("hash", "gone");
  await redis.sadd("set", "a", "b", "c");
  await redis.rpush("list", "middle", "right");
  await redis.lpush("list", "left");
  await redis.zadd("zset", 2.5, "b", -1, "a", "+inf", "c");
  await redis.set("expiring string", "1");
  await redis.sadd("expiring set", "1");
  for (const key of ["expiring string", "expiring set"]) await redis.pexpireat(key, +farFuture);
  await otherDatabase.set("string", "in database 1");
}

/** Reads everything through the public APIs, without changing it. Returns plain JSON. */
export async function readApplication(application: Application): Promise<object> {
  const { client, coordination, queues, otherDatabase } = application;
  const found: Record<string, unknown> = {};
  for (const [name, jobs] of Object.entries(queues)) {
    const { counts, limits } = (await jobs.status())!;
    found[name] = { counts, limits, schedules: (await jobs.schedules()).schedules };
    for (const state of states) {
      for (const { id } of (await jobs.list(state)).jobs) {
        const job = (await jobs.inspect(id))!;
        // A reason depends on the time of the call, and so does the end of a canceled wait.
        const steps = job.steps.map((step) =>
          step.state === "abandoned" ? { ...step, endedAt: undefined } : step,
        );
        found[`${name}/${id}`] = { ...job, steps, reason: undefined };
      }
    }
  }
  for (const name of ["visits", "logins"])
    found[name] = await coordination.counter(client, name).get();
  const { entries } = await client.range({ prefix: "large/" });
  found.large = entries.map(({ value }) => Buffer.from(value).toString());
  found.redis = await readRedis(application);
  found.otherDatabase = await otherDatabase.get("string");
  return JSON.parse(JSON.stringify(found));
}

async function readRedis({ redis }: Application): Promise<object> {
  const readers: Readonly<Record<string, (key: string) => Promise<unknown>>> = {
    string: async (key) => (await redis.getBuffer(key))?.toString("hex"),
    hash: (key) => redis.hgetall(key),
    set: async (key) => (await redis.smembers(key)).sort(),
    list: (key) => redis.lrange(key, 0, -1),
    zset: (key) => redis.zrange(key, 0, -1, "WITHSCORES"),
  };
  const found: Record<string, object> = {};
  for (const key of await redis.keys("*")) {
    const type = await redis.type(key);
    found[key] = { type, value: await readers[type]!(key), endsAt: await redis.pexpiretime(key) };
  }
  return found;
}
