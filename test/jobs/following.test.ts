import { expect, it, vi } from "vitest";
import { AbstractKvClient } from "../../src/client/api/kv/abstract-kv-client.ts";
import type { Job } from "../../src/jobs/index.ts";
import { gate, testQueue } from "./engine-bed.ts";
import { numbers, withQueue } from "./queue-bed.ts";

it("follows a job from its current state to its end", async () => {
  const { jobs } = await testQueue();
  const { id } = await jobs.add("data");
  const [seen, finish] = [[] as unknown[], gate()];
  for await (const { state, progress, result } of jobs.follow(id)) {
    seen.push([state, progress, result]);
    if (state === "waiting")
      jobs.work(async (job) => {
        job.progress(50);
        await finish.opened;
        job.progress(100);
        return "ok";
      });
    if (progress === 50) finish.open();
  }
  expect([seen[0], ...seen.slice(-2)]).toEqual([
    ["waiting", undefined, undefined],
    ["active", 50, undefined],
    ["completed", 100, "ok"],
  ]);
});

it("tells a slow follower how a job has ended that is gone by now", async () => {
  const { jobs } = await testQueue();
  const [done, canceled] = await jobs.addMany([{ data: 1 }, { data: 2, delayMs: 1e6 }]);
  const followers = [jobs.follow(done!.id), jobs.follow(canceled!.id)];
  for (const follower of followers) await follower.next();
  jobs.work(() => "ok");
  await jobs.result(done!.id);
  await jobs.delete();
  expect((await followers[0]!.next()).value).toMatchObject({
    state: "completed",
    result: "ok",
    data: 1,
  });
  await expect(followers[1]!.next()).rejects.toMatchObject({ code: "KEY_NOT_FOUND" });
  await expect(jobs.follow("none").next()).rejects.toMatchObject({ code: "KEY_NOT_FOUND" });
});

it("ends a waiting follower on return, on abort, and when the engine closes", async () => {
  const { jobs, engine } = await testQueue();
  const { id } = await jobs.add(null);
  const stop = new AbortController();
  const followers = [jobs.follow(id), jobs.follow(id, { signal: stop.signal }), jobs.follow(id)];
  for (const follower of followers) await follower.next();
  const ends = Promise.allSettled(followers.map((follower) => follower.next()));
  await followers[0]!.return!();
  stop.abort("stop");
  await expect(jobs.follow(id, { signal: stop.signal }).next()).rejects.toBe("stop");
  await engine.close();
  expect(await ends).toMatchObject([
    { value: { done: true } },
    { reason: "stop" },
    { reason: { code: "CLOSED" } },
  ]);
});

it("reports the events of a queue in order", async () => {
  const { jobs, onError } = await testQueue();
  const events = jobs.events();
  await events.ready();
  jobs.work(
    async (job) => {
      await job.step("a", () => 1);
      job.progress(job.attempt);
      if (job.attempt === 1) throw new Error("no");
      return "ok";
    },
    { onError },
  );
  await jobs.add(null, { id: "a", backoff: { firstMs: 0 } });
  await jobs.result("a");
  await jobs.remove("a");
  await jobs.add(null, { id: "b", attempts: 1 });
  const seen = [];
  for await (const event of events) if (seen.push(event) && event.kind === "failed") break;
  const ofA = "waiting active progress delayed waiting active progress completed removed";
  expect(seen.map(({ kind }) => kind).join(" ")).toBe(`${ofA} waiting active progress failed`);
  expect(seen.slice(6, 8)).toEqual([
    { kind: "progress", id: "a", progress: 2 },
    { kind: "completed", id: "a", result: "ok" },
  ]);
});

it(
  "stores at most ten reports per second, and always the last",
  withQueue(async (bed) => {
    const events = bed.jobs.events();
    await events.ready();
    bed.work(async (job) => {
      for (const n of numbers(1_000)) {
        job.progress(n);
        await bed.cluster.advance(1);
      }
    });
    await bed.jobs.add(null);
    const reports = [];
    for await (const event of events) {
      if (event.kind === "progress") reports.push(event.progress);
      if (event.kind === "completed") break;
    }
    expect(reports.at(-1)).toBe(999);
    expect(reports.length).toSatisfy((count: number) => count >= 5 && count <= 11);
  }),
);

it("says so if events are no longer in the history, and continues", async () => {
  const { jobs, client } = await testQueue();
  await client.put("a", "");
  await client.compact((await client.put("b", "")).revision);
  const watch = client.watch.bind(client);
  vi.spyOn(client, "watch").mockImplementationOnce((keys) => watch(keys, { fromRevision: 1 }));
  const events = jobs.events();
  expect((await events.next()).value).toEqual({ kind: "missed" });
  await jobs.add(null, { id: "a" });
  expect((await events.next()).value).toEqual({ kind: "waiting", id: "a" });
  await events.return!();
});

it(
  "does not repeat a report whose write is in flight when the job ends",
  withQueue(async (bed) => {
    const events = bed.jobs.events();
    await events.ready();
    bed.work(async (job) => {
      job.progress(1);
      await bed.cluster.advance(0.001);
    });
    await bed.jobs.add(null);
    const kinds = [];
    for await (const { kind } of events) if (kinds.push(kind) && kind === "completed") break;
    expect(kinds).toEqual(["waiting", "active", "progress", "completed"]);
  }),
);

it(
  "does not warn about progress that was in flight when its worker lost its lease",
  withQueue(async (bed) => {
    const { cluster } = bed;
    using warn = vi.spyOn(process, "emitWarning").mockImplementation(() => undefined);
    let signal: AbortSignal | undefined;
    const report = async (job: Job<unknown>) => {
      signal = job.signal;
      for (let done = 0; done < 100; done++)
        await cluster.advance(50).then(() => job.progress(done));
    };
    bed.work(report, { at: 1, ttlMs: 1_000 });
    await bed.jobs.add(null);
    await cluster.until(() => signal !== undefined);
    await cluster.advance(300);
    await cluster.isolate(1);
    await cluster.advance(3_000);
    expect([signal!.aborted, warn.mock.calls]).toEqual([true, []]);
  }, 3),
);

it("lets the process exit once the engine has closed, even if a follower was left unread", async () => {
  const { jobs, engine, client } = await testQueue();
  const { id } = await jobs.add(null);
  const holds = new Set<object>();
  vi.spyOn(AbstractKvClient.clockOf(client), "keepProcess").mockImplementation(() => {
    const hold = { cancel: () => void holds.delete(hold) };
    holds.add(hold);
    return hold;
  });
  await jobs.follow(id).next();
  expect(holds.size).toBeGreaterThan(0);
  await engine.close();
  expect(holds.size).toBe(0);
});

it("skips a report of progress that cannot be stored, and warns once", async () => {
  const { jobs, until, warnings } = await testQueue();
  jobs.work((job) => [1, "x".repeat(5_000), Number.NaN].forEach(job.progress));
  const { id } = await jobs.add(null, { attempts: 1 });
  expect(await until(id, "completed")).toMatchObject({ progress: 1 });
  expect(warnings).toEqual([expect.stringMatching(/skipped a report.*the limit is 4096/)]);
});
