import type { Job, JobsOptions } from "bullmq";
import { expect, it, onTestFinished, vi } from "vitest";
import { bullmqBed, moveDate } from "../../../../test/adapters/bullmq-bed.ts";
import { seed } from "../../../../tools/checks/seed.ts";
import { repeats } from "../../../../tools/checks/thorough.ts";
import { Prng } from "../../../../tools/harness/index.ts";
import { nodeClock } from "../../../store/storage/node/node-clock.ts";

type Keep = NonNullable<JobsOptions["removeOnComplete"]>;

/** A queue whose workers always have a next job. Their shared trims wait until they close. */
async function busyQueue({ isLimited = true, workers = 1, slots = 1 } = {}) {
  const bed = await bullmqBed();
  moveDate(0);
  const { setTimer } = nodeClock;
  const spies = [
    vi.spyOn(nodeClock, "nowMs").mockReturnValue(Math.ceil(nodeClock.nowMs())),
    vi
      .spyOn(nodeClock, "setTimer")
      .mockImplementation((ms, callback) => setTimer(ms === 1_000 ? 600_000 : ms, callback)),
  ];
  onTestFinished(() => {
    for (const spy of spies) spy.mockRestore();
  });
  if (isLimited) await bed.queue.setGlobalConcurrency(100);
  const all = await Promise.all(Array.from({ length: workers }, () => bed.work(null)));
  let serial = 1_000;
  const add = () => bed.queue.add("mail", {}, { jobId: `j${serial++}` });
  const running: string[][] = [];
  for (const worker of all) {
    const claim = () => add().then(async () => (await worker.getNextJob("token")).id!);
    running.push([]);
    for (let slot = 0; slot < slots; slot++) running.at(-1)!.push(await claim());
  }
  await Promise.all(Array.from({ length: 80 }, add));
  return {
    ...bed,
    /** Completes one job for each setting, all in one commit. Resolves to their ids. */
    finish(keeps: readonly Keep[], by = 0): Promise<string[]> {
      const ends = keeps.map(async (keep) => {
        const id = running[by]!.shift()!;
        const job = { id, opts: {} } as Job;
        vi.setSystemTime(Date.now() + 1);
        const { result } = await all[by]!.getBackend().moveToCompleted(job, 1, keep, "token", true);
        running[by]!.push((result as string[])?.[1] || (await all[by]!.getNextJob("token")).id!);
        return id;
      });
      return Promise.all(ends);
    },
    async kept(): Promise<string[]> {
      for (const worker of all) await worker.close();
      return await bed.queue.getRanges(["completed"], 0, -1, true);
    },
  };
}

const draws = Array.from({ length: repeats(20) }, (_, draw) => draw);

it.each(draws)("keeps the jobs that a trim after each job would keep (%i)", async (draw) => {
  const random = new Prng(seed + draw);
  const workers = random.between(1, 2);
  const { finish, kept } = await busyQueue({ isLimited: draw % 2 === 0, workers, slots: 4 });
  let model: string[] = [];
  for (let left = 16; left > 0; left--) {
    const keeps = Array.from({ length: random.between(2, 4) }, () =>
      left > 2 && random.chance(0.7) ? random.pick([0, 1, 3, 6, 9]) : false,
    );
    const ids = await finish(keeps, random.between(0, workers - 1));
    for (const [at, keep] of keeps.entries())
      if (keep !== 0) model = [...model, ids[at]!].slice(-Number(keep));
  }
  expect(await kept()).toEqual(model);
});

it.each([true, false])(
  "does not count later jobs of one commit (limited: %s)",
  async (isLimited) => {
    const { finish, kept } = await busyQueue({ isLimited, slots: 4 });
    const old = await finish([false, false, false, false]);
    const recent = await finish([3, false, true, false]);
    expect(await kept()).toEqual([...old.slice(2), recent[0], recent[1], recent[3]]);
  },
);

it.each([false, true])("lets a busy worker share one trim (compacted: %s)", async (isCompacted) => {
  const { client, queue, finish, kept } = await busyQueue();
  const ids: string[] = [];
  for (let job = 1; job <= 30; job++) {
    ids.push(...(await finish([job <= 25 && 2])));
    if (job === 12) expect(await queue.getCompletedCount()).toBe(2);
  }
  expect(await queue.getCompletedCount()).toBe(20);
  if (isCompacted) await client.compact((await client.put("now", "")).revision);
  expect(await kept()).toEqual(ids.slice(-7));
});

it("leaves a later job to its own setting, even if its worker's clock is behind", async () => {
  const { finish, kept } = await busyQueue();
  let last: string[] = [];
  for (let job = 0; job < 14; job++) last = await finish([{ age: 1, count: 1 }]);
  vi.setSystemTime(Date.now() - 5_000);
  const later = await finish([false]);
  expect(await kept()).toEqual([...later, ...last]);
});
