import { join } from "node:path";
import { Queue, setDefaultBackendFactory, Worker } from "bullmq";
import * as fc from "fast-check";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { bullmqBackend } from "../../src/adapters/bullmq/index.ts";
import type { EngineClient } from "../../src/client/index.ts";
import { EmbeddedEngine, exportKeys, importKeys } from "../../src/index.ts";
import { type Job, queue } from "../../src/jobs/index.ts";
import { temporaryDirectory } from "./engine-in.ts";
import { contentsOf, exportedLines, lineOf, memoryEngine } from "./export-tools.ts";
import { addTenantJobs, expectTenantJobs } from "./tenant-jobs.ts";

const dayMs = 86_400_000;
const patiently = { timeout: 20_000 };

/** Takes a store to a revision that the new store does not reach in a test. */
async function age(client: EngineClient): Promise<void> {
  await Promise.all(Array.from({ length: 1_500 }, () => client.put("age", "")));
}

async function twoStores() {
  const [source, target] = [await memoryEngine(), await memoryEngine()];
  await age(source.client());
  const move = async () => importKeys(target.client(), await exportedLines(source.admin));
  return { source, target, move };
}

/** Imports the lines up to the last that has `text`, as an import that is interrupted there does. */
async function importUpTo(client: EngineClient, lines: readonly string[], text: string) {
  const keys = lines.findLastIndex((line) => line.includes(text));
  await importKeys(client, [...lines.slice(0, keys + 1), lineOf({ end: true, keys })]);
}

describe("imported jobs", () => {
  it("of generated queues keep their states and order, and sleeping ones resume", async () => {
    const kinds = fc.constantFrom("sleeping", "delayed", "waiting", "grouped", "urgent");
    const property = fc.property(fc.array(kinds, { maxLength: 8 }), async (drawn) => {
      await using source = await EmbeddedEngine.startInMemory();
      await using target = await EmbeddedEngine.startInMemory();
      await age(source.client());
      const [old, moved] = [
        queue<string>(source.client(), "q"),
        queue<string>(target.client(), "q"),
      ];
      const ran: string[] = [];
      const handler = async (job: Job<string>) => {
        await job.step("first", () => void ran.push(job.data));
        if (job.data.startsWith("sleeping")) await job.sleep("nap", dayMs);
        return job.data;
      };
      const names = ["sleeping", "waiting", "grouped", "grouped", ...drawn].map(
        (kind, n) => `${kind} é${n}`,
      );
      const named = (kind: string) => names.filter((name) => name.startsWith(kind));
      const worker = old.work(handler);
      for (const id of named("sleeping")) await old.add(id, { id });
      await vi.waitFor(
        async () => expect((await old.counts()).delayed).toBe(named("sleeping").length),
        patiently,
      );
      await worker.close();
      const options = {
        delayed: { delayMs: dayMs },
        waiting: {},
        grouped: { group: "g" },
        urgent: { priority: -1 },
      };
      for (const [kind, given] of Object.entries(options))
        for (const id of named(kind)) await old.add(id, { id, ...given });

      await importKeys(target.client(), await exportedLines(source.admin));
      for (const id of names) expect(await moved.get(id)).toEqual(await old.get(id));
      await moved.add("waiting new", { id: "waiting new" });
      await moved.add("grouped new", { id: "grouped new", group: "g" });
      ran.length = 0;
      const next = moved.work(handler, { concurrency: 1 });
      for (const id of [...named("delayed"), ...named("sleeping")]) await moved.runNow(id);
      for (const id of [...names, "waiting new", "grouped new"])
        expect(await moved.result(id)).toBe(id);
      await next.close();
      const ranOf = (kind: string) => ran.filter((name) => name.startsWith(kind));
      expect(ranOf("sleeping")).toEqual([]);
      for (const kind of ["waiting", "grouped"])
        expect(ranOf(kind)).toEqual([...named(kind), `${kind} new`]);
      expect(await contentsOf(target.client(), "_coordination/jobs/q/open/")).toEqual(new Map());
    });
    await fc.assert(property, { numRuns: 4 });
  });

  it("continue their output, and see their signals in the order of arrival", async () => {
    const { source, target, move } = await twoStores();
    const [old, moved] = [queue(source.client(), "q"), queue(target.client(), "q")];
    const handler = async (job: Job<unknown>) => {
      await job.step("before", () => job.emit("old"));
      const first = await Promise.race(["a", "b", "c"].map((name) => job.waitFor(name)));
      await job.step("after", () => job.emit("new"));
      return first;
    };
    const worker = old.work(handler);
    const { id } = await old.add(null, { id: "é😀" });
    await vi.waitFor(async () => expect((await old.counts()).delayed).toBe(1), patiently);
    await worker.close();
    for (const name of ["b", "c", "a"]) await old.send(id, name, name);
    await move();
    moved.work(handler);
    expect(await moved.result(id)).toBe("b");
    const values = [];
    for await (const event of moved.output(id)) values.push(event.kind === "value" && event.value);
    expect(values).toEqual(["old", "new"]);
  });

  it("are recovered if they were running", async () => {
    const { source, target, move } = await twoStores();
    const [old, moved] = [queue(source.client(), "q"), queue(target.client(), "q")];
    const { id } = await old.add(null, { backoff: { firstMs: 0 } });
    await new Promise((resolve, reject) => old.work(() => move().then(resolve, reject)));
    moved.work(() => "again");
    expect(await moved.result(id)).toBe("again");
  });

  it("run once if an interrupted import is repeated while a worker runs", async () => {
    const { source, target } = await twoStores();
    const [old, moved] = [queue<number>(source.client(), "q"), queue<number>(target.client(), "q")];
    const numbers = Array.from({ length: 700 }, (_, n) => n);
    await Promise.all(numbers.map((n) => old.add(n)));
    const lines = await exportedLines(source.admin);
    await expect(importKeys(target.client(), lines.slice(0, 2_050))).rejects.toThrow("cut off");
    const { waiting } = await moved.counts();
    expect(waiting).toBeGreaterThan(0);
    const ran: number[] = [];
    moved.work((job) => void ran.push(job.data), { concurrency: 50 });
    const drained = (count: number) =>
      vi.waitFor(async () => {
        expect(await moved.counts()).toMatchObject({ waiting: 0, active: 0 });
        expect(ran).toHaveLength(count);
      }, patiently);
    await drained(waiting);
    await importKeys(target.client(), lines);
    await drained(numbers.length);
    expect(ran.sort((a, b) => a - b)).toEqual(numbers);
    const queueLines = lines
      .filter((line) => !line.includes('"age"'))
      .with(-1, lineOf({ end: true, keys: lines.length - 3 }));
    expect((await importKeys(target.client(), queueLines)).written).toBe(0);
  });

  it("come after their steps, so that no worker finds a job without them", async () => {
    const { source } = await twoStores();
    const old = queue(source.client(), "q");
    await old.send((await old.add(null, { deadline: new Date(Date.now() + dayMs) })).id, "a");
    await old.schedule("s", "0 0 * * *", null);
    const folders = (await exportedLines(source.admin)).flatMap(
      (line) => /jobs\/q\/(\w+)/.exec(line)?.[1] ?? [],
    );
    const stages = ["data job step template", "open schedule", "due live"];
    expect([...new Set(folders)].join(" ")).toBe(stages.join(" "));
  });

  it("start although a worker has ended the job before them in their group first", async () => {
    const { source, target } = await twoStores();
    const [old, moved] = [queue(source.client(), "q"), queue(target.client(), "q")];
    await old.addMany(["a", "b"].map((id) => ({ id, data: null, group: "g" })));
    const lines = await exportedLines(source.admin);
    await importUpTo(target.client(), lines, "open/ready/");
    const first = moved.work(() => "ran");
    await moved.result("a");
    await first.close();
    moved.work(() => "ran");
    await importKeys(target.client(), lines);
    expect(await moved.result("b", { timeoutMs: 10_000 })).toBe("ran");
  });

  it("keep their deadlines, group rates and schedules, for a worker that is already running", async () => {
    const { source, target, move } = await twoStores();
    const [old, moved] = [queue(source.client(), "q"), queue(target.client(), "q")];
    await addTenantJobs(old);
    const ran = new Set<unknown>();
    moved.work(({ data }) => void ran.add(data), { onError: () => undefined });
    await expect.poll(async () => (await moved.status())?.workerCount).toBe(1);
    await move();
    expect(await moved.getSchedule("paused")).toEqual(await old.getSchedule("paused"));
    await expectTenantJobs(moved, ran);
  });

  it.each(["job/", "open/", "schedule/", "template/"])(
    "are refused if the export has only %s",
    async (folder) => {
      const { source, target } = await twoStores();
      const jobs = queue(source.client(), "q");
      await Promise.all([jobs.add(1), jobs.schedule("daily", "0 9 * * *", 2)]);
      const file = join(temporaryDirectory(), "part.jsonl");
      await exportKeys(source.admin, file, { prefix: `_coordination/jobs/q/${folder}` });
      await expect(importKeys(target.client(), file)).rejects.toMatchObject({
        outcome: "rejected",
        message: expect.stringContaining("export all keys of the queue"),
      });
      expect(await contentsOf(target.client())).toEqual(new Map());
    },
  );

  it("are not merged into a queue that has jobs", async () => {
    const { source, target, move } = await twoStores();
    await queue(source.client(), "my mails").add("old");
    await queue(target.client(), "my mails").add("new");
    const before = await contentsOf(target.client(), "_coordination/");
    await expect(move()).rejects.toThrow('queue "my mails", which already has jobs');
    const lines = await exportedLines(source.admin);
    const result = await importKeys(target.client(), lines, { keepExisting: true });
    expect(result).toMatchObject({ written: 1, keptQueues: ["my mails"] });
    expect(await contentsOf(target.client(), "_coordination/")).toEqual(before);
  });

  it.each([
    { keepExisting: false, cron: "0 0 1 1 *", data: "old" },
    { keepExisting: true, cron: "0 0 1 7 *", data: "new" },
  ])(
    "leave each schedule with one next time if keepExisting is $keepExisting",
    async ({ keepExisting, ...expected }) => {
      const [source, target] = [await memoryEngine(), await memoryEngine()];
      const [old, moved] = [queue(source.client(), "q"), queue(target.client(), "q")];
      for (const id of ["both", "only old", "same"]) await old.schedule(id, "0 0 1 1 *", "old");
      for (const id of ["both", "only new"]) await moved.schedule(id, "0 0 1 7 *", "new");
      await moved.schedule("same", "0 0 1 1 *", "new");
      await importKeys(target.client(), await exportedLines(source.admin), { keepExisting });
      expect(await moved.getSchedule("both")).toMatchObject(expected);
      const times = () => contentsOf(target.client(), "_coordination/jobs/q/due/");
      expect((await times()).size).toBe(4);
      for (const { id } of (await moved.schedules()).schedules) await moved.removeSchedule(id);
      expect(await times()).toEqual(new Map());
    },
  );

  it("of BullMQ keep their place before and behind new ones", async () => {
    const { source, target, move } = await twoStores();
    onTestFinished(() => setDefaultBackendFactory());
    const add = async (client: EngineClient, name: string) => {
      setDefaultBackendFactory(bullmqBackend(client));
      const mails = new Queue("mails", { connection: {} });
      await mails.add(name, {});
      await mails.add(`${name} lifo`, {}, { lifo: true });
      await mails.close();
    };
    await add(source.client(), "old");
    await move();
    await add(target.client(), "new");
    const ran: string[] = [];
    const worker = new Worker("mails", async ({ name }) => void ran.push(name), { connection: {} });
    onTestFinished(() => worker.close());
    await vi.waitFor(() => expect(ran).toHaveLength(4), patiently);
    expect(ran).toEqual(["new lifo", "old lifo", "old", "new"]);
  });
});
