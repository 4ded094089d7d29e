import { describe, expect, it } from "vitest";
import { tryLock, withLock } from "../../src/coordination/index.ts";
import type { Job } from "../../src/jobs/index.ts";
import { numbers, type QueueBed, withQueue } from "./queue-bed.ts";

/** Far beyond the limit. The loop gives up there, because a frozen test could not fail. */
const errorsMax = 20_000;

/** A poller that catches every error, and counts them. */
function poller(bed: QueueBed, { catchMs = 0, rounds = errorsMax } = {}) {
  const seen = { polls: 0, errors: 0 };
  const delay = (ms: number) => new Promise((done) => bed.cluster.clock.setTimer(ms, done));
  const poll = async (job: Job<unknown>) => {
    for (let round = 0; round < rounds; round++) {
      try {
        await job.step(`poll-${round}`, () => delay(++seen.polls * 10_000), { attempts: 3 });
        await job.sleep(`rest-${round}`, 50);
      } catch {
        seen.errors += 1;
        if (catchMs > 0) await delay(catchMs);
      }
    }
  };
  return { seen, poll };
}

describe("a loop that catches the errors of its steps", () => {
  it.for(["a cancellation", "a timeout", "a deploy"])("gets no more answers after %s", (event) =>
    withQueue(async (bed) => {
      const { seen, poll } = poller(bed);
      const worker = bed.work(poll);
      const timeoutMs = event === "a timeout" ? 3_000 : 600_000;
      await bed.jobs.add(null, { id: "a", attempts: 1, timeoutMs });
      await bed.cluster.advance(2_000);
      if (event === "a cancellation") await bed.jobs.cancel("a");
      if (event === "a deploy") await worker.close({ timeoutMs: 100 });
      await bed.cluster.advance(15_000);
      expect(seen).toEqual({ polls: 1, errors: 1_000 });
    })(),
  );

  it(
    "gets no more answers after its handler has returned",
    withQueue(async (bed) => {
      const { seen, poll } = poller(bed);
      bed.work(async (job) => {
        await job.step("first", () => undefined);
        bed.cluster.clock.setTimer(1_000, () => void poll(job));
      });
      await bed.jobs.add(null);
      await bed.cluster.advance(5_000);
      expect(seen).toEqual({ polls: 0, errors: 1_000 });
    }),
  );

  it(
    "is stopped after five seconds if it pauses between its tries",
    withQueue(async (bed) => {
      const { seen, poll } = poller(bed, { catchMs: 1_100 });
      bed.work(poll);
      await bed.jobs.add(null, { attempts: 1, timeoutMs: 3_000 });
      await bed.cluster.advance(30_000);
      expect(seen.errors).toBe(5);
    }),
  );

  it(
    "still gets to the end of a slow list under a lock, and releases the lock",
    withQueue(async (bed) => {
      const { seen, poll } = poller(bed, { catchMs: 1_100, rounds: 12 });
      bed.work((job) => withLock(bed.client, "l", () => poll(job)));
      await bed.jobs.add(null, { attempts: 1, timeoutMs: 3_000 });
      await bed.cluster.advance(30_000);
      expect(seen.errors).toBe(12);
      const lock = await tryLock(bed.client, "l");
      expect(lock).toBeDefined();
      await lock!.release();
    }),
  );

  it(
    "never gets a refusal, which fails the job and leaves the worker running",
    withQueue(async (bed) => {
      let errors = 0;
      bed.work(async (job) => {
        while (job.id === "a" && errors < errorsMax)
          await job.sleep("nap", Number.NaN).catch(() => errors++);
      });
      await bed.jobs.addMany(["a", "b"].map((id) => ({ id, data: null })));
      await bed.drained();
      expect(errors).toBe(0);
      expect(await bed.jobs.get("a")).toMatchObject({
        state: "failed",
        attempts: 1,
        error: { message: expect.stringContaining("delayMs must be") },
      });
      expect(await bed.jobs.get("b")).toMatchObject({ state: "completed" });
    }),
  );

  it(
    "may catch any number of its own errors inside a step",
    withQueue(async (bed) => {
      bed.work((job) =>
        job.step("outer", async () => {
          let errors = 0;
          for (const _ of numbers(1_200))
            await job.step("inner", () => Promise.reject(new Error("no"))).catch(() => errors++);
          return errors;
        }),
      );
      expect(await bed.jobs.result((await bed.jobs.add(null)).id)).toBe(1_200);
    }),
  );
});
