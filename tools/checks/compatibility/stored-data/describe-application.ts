import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import * as ioredis from "../../../../src/adapters/ioredis/index.ts";
import * as coordination from "../../../../src/coordination/index.ts";
import { EmbeddedEngine, importKeys } from "../../../../src/index.ts";
import * as jobs from "../../../../src/jobs/index.ts";
import { nodeClock } from "../../../../src/store/storage/node/node-clock.ts";
import {
  type Application,
  BACKUP_KEY,
  openApplication,
  orderHandler,
  readApplication,
  YEARLY,
} from "./application.ts";
import { Fixture } from "./describe-fixtures.ts";
import { HOUR_MS } from "./job-content.ts";
import { unpackDirectory } from "./packed-directory.ts";
import { SMALL } from "./stored-nodes.ts";

const patience = { timeoutMs: 20_000 };
const onError = () => undefined;

/**
 * Declares tests that continue the application of `application.ts` from its directory, from its backups
 * and from its export. `Date` is frozen at the time of the recording. The tests run in order, and only
 * move it forward.
 */
export function describeApplication(folder: string): void {
  const sources = ["directory", "plain-backup", "encrypted-backup", "export"] as const;
  describe.each(sources)("has an application that, opened from its %s,", (source) => {
    const fixture = new Fixture(folder);
    const { recordedAt, content } = fixture.expected.application!;
    const application = {} as Application;
    beforeAll(async () => {
      vi.useFakeTimers({ toFake: ["Date"], now: recordedAt });
      // A restored permit ends by the node's own clock, which fake timers do not reach.
      if (source.endsWith("backup")) {
        vi.spyOn(nodeClock, "wallMs").mockImplementation(() => Date.now());
        vi.spyOn(nodeClock, "dateShiftMs").mockReturnValue(0);
      }
      if (source === "directory") await fixture.unpack().then(() => fixture.open());
      else await openCopy(fixture, folder, source);
      const client = fixture.engines[0]!.client();
      Object.assign(application, openApplication({ jobs, coordination, ioredis }, client));
    });
    afterAll(async () => {
      vi.useRealTimers();
      await fixture.remove();
      vi.restoreAllMocks();
    });

    it("reads as the release read it", async () => {
      expect(await readApplication(application)).toMatchObject(content);
    });
    testLimits(application);
    testKeys(application);
    testUndos(application, recordedAt);
    testTimes(application, recordedAt);
  });
}

/** Starts a new store from one of the fixture's further directories. */
async function openCopy(fixture: Fixture, folder: string, name: string): Promise<void> {
  const from = join(fixture.temporary, name);
  await unpackDirectory(readFileSync(join(folder, `${name}.json.gz`)), from);
  const backups = {
    backupTo: from,
    restoreIfEmpty: true,
    ...(name === "encrypted-backup" && { backupKey: BACKUP_KEY }),
  };
  const dataDir = join(fixture.temporary, "data");
  const engine = await EmbeddedEngine.start({
    ...SMALL,
    dataDir,
    ...(name !== "export" && backups),
  });
  fixture.engines = [engine];
  await engine.waitReady();
  if (name === "export") await importKeys(engine.client(), join(from, readdirSync(from)[0]!));
}

function testLimits(application: Application): void {
  it("keeps each group within its concurrency, and within the rate that it has used up", async () => {
    const { tenants } = application.queues;
    const started: string[] = [];
    const gate = Promise.withResolvers<void>();
    const handler = async ({ id, group }: jobs.Job<string>) => {
      started.push(id);
      if (group === "busy") await gate.promise;
    };
    await using _ = tenants.work(handler, { concurrency: 10 });
    try {
      await expect.poll(() => started).toEqual(["busy 1", "busy 2"]);
      await tenants.add("later", { id: "later", group: "other" });
      await tenants.result("later", patience);
      expect(started).toEqual(["busy 1", "busy 2", "later"]);
    } finally {
      gate.resolve();
    }
    await tenants.result("busy 3", patience);
    expect((await tenants.inspect("spent 4"))?.reason).toMatchObject({ groupLimit: "rate" });
    expect(started).not.toContain("spent 4");
    await tenants.configure({ group: { rate: { max: 4, perMs: HOUR_MS } } });
    await tenants.result("spent 4", patience);
  });

  it("keeps a queue within the rate that it has used up", async () => {
    const { limited } = application.queues;
    await using _ = limited.work(() => "by new");
    await expect.poll(async () => (await limited.status())?.reason?.kind).toBe("rate");
    await limited.configure({ rate: { max: 2, perMs: HOUR_MS } });
    expect(await limited.result("second", patience)).toBe("by new");
  });

  it("frees the permit of the killed process", async () => {
    const uploads = coordination.semaphore(application.client, "uploads", 1);
    await using permit = await uploads.tryAcquire();
    expect(permit).toBeDefined();
  });
}

function testKeys(application: Application): void {
  it("continues its counters", async () => {
    await using visits = coordination.counter(application.client, "visits");
    await using logins = coordination.counter(application.client, "logins");
    expect([await visits.add(), await logins.add()]).toEqual([42, 4]);
  });

  it("changes a Redis key of each type, and keeps the rest of that key", async () => {
    const { redis } = application;
    expect(await redis.incr("number")).toBe(8);
    await redis.hincrby("hash", "visits", 1);
    expect(await redis.hgetall("hash")).toEqual({ name: "Ann", visits: "2" });
    await redis.srem("set", "b");
    expect((await redis.smembers("set")).sort()).toEqual(["a", "c"]);
    await redis.lmove("list", "list", "LEFT", "RIGHT");
    expect(await redis.lrange("list", 0, -1)).toEqual(["middle", "right", "left"]);
    await redis.zincrby("zset", 10, "a");
    expect(await redis.zrange("zset", 0, -1)).toEqual(["b", "a", "c"]);
  });
}

function testUndos(application: Application, recordedAt: number): void {
  it("runs the undos that its jobs owe, newest first, and repeats no finished step or undo", async () => {
    const { orders } = application.queues;
    const runs: string[] = [];
    vi.setSystemTime(recordedAt + 2 * HOUR_MS);
    expect(await orders.retry("stuck")).toBe(true);
    await using _ = orders.work(orderHandler("new", runs), { onError });
    const undone = (id: string, ...steps: string[]) => {
      const wanted = steps.map((step) => `${id}: undo ${step} by old`);
      expect(runs.filter((run) => run.startsWith(id))).toEqual(wanted);
    };
    for (const id of ["backoff", "killed", "stuck"]) {
      await expect
        .poll(() => orders.get(id))
        .toMatchObject({
          state: "failed",
          error: { message: "the parcel is lost" },
          undo: { state: "done" },
        });
      undone(id, "charge", "reserve");
    }
    await expect.poll(() => orders.get("canceled")).toBeUndefined();
    undone("canceled", "ship", "charge", "reserve");
  });
}

function testTimes(application: Application, recordedAt: number): void {
  it("fails the job whose deadline has passed, without running it", async () => {
    const { codes } = application.queues;
    vi.setSystemTime(recordedAt + 2 * HOUR_MS);
    const handler = vi.fn();
    await using _ = codes.work(handler, { onError });
    await expect(codes.result("late", patience)).rejects.toMatchObject({
      cause: { name: "DeadlineExceededError" },
    });
    expect(handler).not.toHaveBeenCalled();
  });

  it("fires its stored schedule, but not the paused one", async () => {
    const { reports } = application.queues;
    const { nextAt } = (await reports.getSchedule("digest"))!;
    vi.setSystemTime(nextAt!);
    const started: object[] = [];
    await using _ = reports.work(({ data, group }) => void started.push({ data, group }));
    await expect.poll(() => started).toEqual([{ data: "for ann", group: "ann" }]);
    expect(await reports.getSchedule("digest")).toMatchObject({ lastAt: nextAt });
    expect(await reports.getSchedule("paused")).toMatchObject({ lastAt: undefined });
  });

  it("catches up with the run that `schedule()` has missed, as a new schedule would not", async () => {
    vi.setSystemTime(Date.now() + 24 * HOUR_MS);
    const work = vi.fn();
    const options = { missed: "run" } as const;
    await using _ = coordination.schedule(application.client, "cleanup", YEARLY, work, options);
    await expect.poll(() => work).toHaveBeenCalledOnce();
  });
}
