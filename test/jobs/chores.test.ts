import { expect, it } from "vitest";
import { queue } from "../../src/jobs/index.ts";
import { testQueue } from "./engine-bed.ts";
import { numbers, withQueue } from "./queue-bed.ts";

it("lets one worker promote many due jobs, and not all of them", async () => {
  const { engine, client, jobs } = await testQueue();
  const count = 3_000;
  await jobs.pause();
  await jobs.addMany(numbers(count).map((data) => ({ data, delayMs: 600_000 })));
  for (const _ of numbers(4)) queue(client, "q").work(() => undefined, { replace: false });
  await expect.poll(async () => (await jobs.status())!.workerCount).toBe(4);
  const before = (await engine.metrics()).readsLinearizable;
  await engine.skipTime(600_000);
  await expect.poll(async () => (await jobs.counts()).delayed, { timeout: 20_000 }).toBe(0);
  expect(((await engine.metrics()).readsLinearizable - before) / count).toBeLessThan(3);
});

it.for([1, 30])("promotes %i due jobs although the first worker does not", (count) =>
  withQueue(async (bed) => {
    await bed.client.put("_coordination/jobs/q/live/worker/!blocked", '{"slots":1,"undoes":true}');
    await bed.jobs.pause();
    bed.work(() => undefined);
    await bed.jobs.addMany(numbers(count).map((data) => ({ data, delayMs: 1_000 })));
    await bed.cluster.advance(1_150);
    expect((await bed.jobs.counts()).waiting).toBe(count === 1 ? 1 : 0);
    await bed.cluster.advance(400);
    expect((await bed.jobs.counts()).waiting).toBe(count);
  })(),
);

it("trims jobs with many steps a few at a time", async () => {
  const { client, jobs } = await testQueue();
  const [count, steps] = [30, 100];
  const added = await jobs.addMany(numbers(count).map((data) => ({ data })));
  jobs.work((job) => Promise.all(numbers(steps).map((at) => job.step(`s${at}`, () => at))), {
    concurrency: count,
  });
  await Promise.all(added.map(({ id }) => jobs.result(id)));
  const prefix = "_coordination/jobs/q/step/";
  const { count: keys, revision } = await client.range({ prefix }, { countOnly: true });
  await jobs.configure({ keep: { completed: { count: 0 } } });
  const deletes = new Map<number, number>();
  let left = keys;
  for await (const { events } of client.watch({ prefix }, { fromRevision: revision + 1 })) {
    for (const event of events) deletes.set(event.revision, (deletes.get(event.revision) ?? 0) + 1);
    left -= events.length;
    if (left === 0) break;
  }
  expect(keys).toBeGreaterThan(2_500);
  expect(Math.max(...deletes.values())).toBeLessThanOrEqual(2_000);
});

it(
  "leaves due jobs to another worker after a conflict",
  withQueue(async (bed) => {
    await bed.client.put("_coordination/jobs/q/live/worker/!first", '{"slots":1,"undoes":true}');
    await bed.jobs.pause();
    const { client } = bed.work(() => undefined);
    const [first] = await bed.jobs.addMany(numbers(30).map((data) => ({ data, delayMs: 1_000 })));
    const range = client.range.bind(client);
    let hasMoved = false;
    client.range = async (keys, options) => {
      const page = await range(keys, options);
      if (String(keys).endsWith(`/job/${first!.id}`)) hasMoved = await bed.jobs.runNow(first!.id);
      return page;
    };
    await bed.cluster.until(() => hasMoved);
    await bed.cluster.advance(200);
    expect((await bed.jobs.counts()).waiting).toBe(1);
    await bed.cluster.advance(300);
    expect((await bed.jobs.counts()).waiting).toBe(30);
  }),
);

it(
  "keeps promoting due jobs after a conflict if no other worker has done it",
  withQueue(async (bed) => {
    await bed.client.put("_coordination/jobs/q/live/worker/!blocked", '{"slots":1,"undoes":true}');
    await bed.jobs.pause();
    const { client } = bed.work(() => undefined);
    const { id } = await bed.jobs.add(null, { delayMs: 1_000 });
    const key = `_coordination/jobs/q/job/${id}`;
    const range = client.range.bind(client);
    let conflictMs = -Infinity;
    client.range = async (keys, options) => {
      const page = await range(keys, options);
      // Only an immediate retry succeeds, as while other transactions wait for their turns.
      if (keys === key && bed.now > conflictMs + 18) {
        await bed.client.put(key, page.entries[0]!.value);
        conflictMs = bed.now;
      }
      return page;
    };
    await bed.cluster.advance(1_500);
    expect(conflictMs).toBeGreaterThan(0);
    expect((await bed.jobs.counts()).waiting).toBe(1);
  }),
);
