import { describe, expect, it } from "vitest";
import { transact } from "../../src/coordination/index.ts";
import { type Job, queue } from "../../src/jobs/index.ts";
import { fillReserve, fillStore, testEngine, untilFull } from "./engine-bed.ts";
import { numbers } from "./queue-bed.ts";

const small = { storeBytesMax: 4_000_000 };
const backoff = { firstMs: 0, maxMs: 0 };
const onError = () => undefined;

it("gives each handler its data, although a claim reads more than a transaction returns", async () => {
  const { client } = await testEngine();
  const jobs = queue<string>(client, "q");
  const dataOf = (id: string) => id.padEnd(2_000, ".");
  const ids = numbers(250).map(String);
  await jobs.addMany(ids.map((id) => ({ id, data: dataOf(id), attempts: 2, backoff })));
  const seen: boolean[] = [];
  const options = { concurrency: ids.length, onError };
  // The first attempts give the jobs long records. The pause has the second ones claimed together.
  let paused: Promise<void> | undefined;
  const first = jobs.work(async () => {
    paused ??= jobs.pause();
    await paused;
    throw new Error("e".repeat(3_000));
  }, options);
  await expect.poll(() => first.stats.failed).toBe(ids.length);
  await expect.poll(() => jobs.counts()).toMatchObject({ waiting: ids.length });
  await first.close();
  await jobs.resume();
  jobs.work(({ id, data }) => void seen.push(data === dataOf(id)), options);
  await expect.poll(() => jobs.counts()).toMatchObject({ completed: ids.length });
  expect(seen).toEqual(ids.map(() => true));
});

it("reports a job whose data was deleted, and does not run it", async () => {
  const { client } = await testEngine();
  const jobs = queue(client, "q");
  await jobs.add(1, { id: "a" });
  await client.delete("_coordination/jobs/q/data/a");
  await expect(jobs.get("a")).rejects.toThrow(/data of job "a" is missing/);
  jobs.work(() => "ran", { onError });
  await expect(jobs.result("a")).rejects.toThrow(/data of job "a" is missing/);
});

describe("a full store", () => {
  /** Starts a job whose result finds both the store and the job reserve full. */
  async function withoutRoom() {
    const { client, warnings } = await testEngine(small);
    const jobs = queue(client, "q");
    const { id } = await jobs.add(null);
    const worker = jobs.work(() => fillReserve(client, 75).then(() => "r".repeat(50_000)));
    await expect
      .poll(() => warnings.join())
      .toContain("the end of a job is waiting for free space");
    return { client, warnings, jobs, worker, id };
  }

  it("keeps a result that does not fit until there is room", async () => {
    const { client, jobs, worker, id } = await withoutRoom();
    await client.deleteRange({ prefix: "filler/" });
    expect(await jobs.result(id)).toHaveLength(50_000);
    expect(worker.stats.claimed).toBe(1);
  });

  it("completes a job without its result if the worker closes meanwhile, and says so", async () => {
    const { warnings, jobs, worker, id } = await withoutRoom();
    await worker.close();
    await expect(jobs.result(id)).rejects.toMatchObject({ code: "DISK_FULL" });
    expect(await jobs.get(id)).toMatchObject({ state: "completed", isResultDropped: true });
    expect(warnings.join()).toContain("completed without its result");
  });

  it("lets every job fail and retry, for a worker that starts afterwards too", async () => {
    const { client } = await testEngine(small);
    const jobs = queue(client, "q");
    const batch = numbers(100).map((at) => {
      return { data: "d".repeat(3_000), backoff, ...(at === 0 && { group: "g" }) };
    });
    const count = 100 * (await untilFull(() => jobs.addMany(batch)));
    await jobs.configure({ keep: { completed: { count } }, rate: { max: 100_000, perMs: 60_000 } });
    const handler = ({ attempt }: Job<unknown>) => {
      if (attempt === 1) throw new Error("down ".repeat(200));
    };
    const first = jobs.work(handler, { concurrency: 200, onError });
    await expect.poll(() => first.stats.failed).toBeGreaterThan(count / 2);
    await first.close();
    jobs.work(handler, { concurrency: 200, onError });
    await expect.poll(() => jobs.counts(), { timeout: 30_000 }).toMatchObject({ completed: count });
    const [newest] = (await jobs.list("completed", { limit: 1 })).jobs;
    expect(newest).toMatchObject({ attempts: 2, error: { message: `${"down ".repeat(20)}…` } });
  });

  it("recovers the jobs of a dead worker, and can be paused and resumed", async () => {
    const { engine, client } = await testEngine(small);
    const jobs = queue(client, "q");
    const { id } = await jobs.add(1);
    const dying = engine.client();
    queue(dying, "q").work(() => new Promise(() => undefined), { onError });
    await expect.poll(() => jobs.counts()).toMatchObject({ active: 1 });
    await fillStore(client);
    await dying.close();
    await jobs.pause();
    await jobs.resume();
    jobs.work(({ attempt }) => attempt, { onError });
    expect(await jobs.result(id)).toBe(2);
  });

  it("removes completed jobs for new ones, its own first, but never failed jobs", async () => {
    const { client } = await testEngine(small);
    const [own, other] = [queue<string>(client, "own"), queue<string>(client, "other")];
    const data = "d".repeat(50_000);
    for (const jobs of [own, other]) {
      await jobs.addMany(["ok", "bad"].map((id) => ({ id, data, attempts: 1 })));
      const worker = jobs.work(({ id }) => id === "ok" || Promise.reject(new Error()), { onError });
      await expect.poll(() => jobs.counts()).toMatchObject({ completed: 1, failed: 1 });
      await worker.close();
    }
    await fillStore(client);
    const left = async () => {
      const counts = await Promise.all([own.counts(), other.counts()]);
      return counts.map(({ completed, failed }) => `${completed}${failed}`).join(" ");
    };
    await expect(own.add(data.repeat(5))).rejects.toMatchObject({ code: "DISK_FULL" });
    expect(await left()).toBe("11 11");
    await own.add(data.slice(2_000));
    expect(await left()).toBe("01 11");
    await transact(client, (tx) => own.add(data.slice(2_000), { tx }));
    expect([await left(), (await own.counts()).waiting]).toEqual(["01 01", 2]);
    await expect(own.add(1 as never)).rejects.toThrow(/largest key prefixes are about "filler\/"/);
  });

  it("commits onComplete writes in place of the job, or waits for room while others run", async () => {
    const { client, warnings } = await testEngine(small);
    const jobs = queue<string>(client, "q");
    await jobs.add("", { id: "too large" });
    await jobs.add("d".repeat(20_000), { id: "fits" });
    await fillStore(client);
    const runs: string[] = [];
    jobs.work((job) => {
      runs.push(job.id);
      job.onComplete((tx) => tx.put(job.id, "w".repeat(10_000)));
    });
    await expect.poll(() => client.get("fits")).toBeDefined();
    expect([await jobs.get("fits"), await client.get("too large")]).toEqual([undefined, undefined]);
    expect(warnings).toContainEqual(expect.stringMatching(/waiting for free space/));
    // A finished job is removed, so ask for its result before there is room for it to finish.
    await Promise.all([jobs.result("too large"), client.deleteRange({ prefix: "filler/" })]);
    expect([runs, (await client.get("too large"))?.length]).toEqual([
      ["too large", "fits"],
      10_000,
    ]);
  });
});
