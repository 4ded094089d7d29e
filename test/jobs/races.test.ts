import { describe, expect, it, vi } from "vitest";
import type { Job } from "../../src/jobs/index.ts";
import { forever, type QueueBed, withQueue } from "./queue-bed.ts";

const prefix = "_coordination/jobs/q/";

/** Lets `interfere` run once, between a client's first read under `part` and what follows it. */
function afterRead(client: QueueBed["client"], part: string, interfere: () => Promise<unknown>) {
  const range = client.range.bind(client);
  const spy = vi.spyOn(client, "range").mockImplementation(async (keys, options) => {
    const result = await range(keys, options);
    if (!JSON.stringify(keys).includes(prefix + part)) return result;
    spy.mockRestore();
    await interfere();
    return result;
  });
}

describe("a change that races with a worker", () => {
  it(
    "runs a job that is added just as the last one of its group ends",
    withQueue(async (bed) => {
      const { client } = bed.work(() => "ran");
      afterRead(client, "open/standby/", () => bed.jobs.add(2, { id: "late", group: "g" }));
      await bed.jobs.result((await bed.jobs.add(1, { group: "g" })).id);
      expect(await bed.jobs.result("late", { timeoutMs: 5_000 })).toBe("ran");
    }),
  );

  it(
    "does not admit a job that is canceled just as its turn comes",
    withQueue(async (bed) => {
      const ran: string[] = [];
      await bed.jobs.addMany(["a", "b", "c"].map((id) => ({ id, data: 0, group: "g" })));
      const { client } = bed.work(({ id }) => ran.push(id));
      afterRead(client, "open/standby/", () => bed.jobs.cancel("b"));
      await bed.drained(5_000);
      expect(ran).toEqual(["a", "c"]);
    }),
  );

  it(
    "does not trim a failed job that has just been retried",
    withQueue(async (bed) => {
      let runs = 0;
      const { client } = bed.work(() =>
        ++runs === 1 ? Promise.reject(new Error("no")) : forever(),
      );
      await bed.jobs.add("kept", { id: "a", attempts: 1 });
      await bed.drained();
      await bed.cluster.advance(2_000);
      // The first read finds that a trim is due, and the second lists the jobs.
      afterRead(client, "failed/", async () =>
        afterRead(client, "failed/", () => bed.jobs.retry("a")),
      );
      await bed.jobs.configure({ keep: { failed: { count: 0 } } });
      await bed.cluster.advance(3_000);
      expect(await bed.jobs.get("a")).toMatchObject({ state: "active", data: "kept" });
    }),
  );

  it.for([{ writes: true }, { writes: false }])(
    "refuses the completion of a job that another attempt owns (onComplete: $writes)",
    ({ writes }) =>
      withQueue(async (bed) => {
        const key = `${prefix}open/active/a`;
        bed.work(async (job: Job<unknown>) => {
          if (writes) job.onComplete((tx) => tx.put("written", ""));
          // Stand in for a recovery and a new claim that the worker has not heard of.
          const claim = await bed.client.get(key);
          await bed.client.delete(key);
          await bed.client.put(key, claim!);
        });
        await bed.jobs.add(1, { id: "a" });
        await bed.cluster.until(() => bed.failures.length > 0, 5_000);
        expect(bed.failures).toMatchObject([{ error: { code: "LOCK_LOST" }, job: { id: "a" } }]);
        expect(await bed.client.get("written")).toBeUndefined();
        expect(await bed.jobs.counts()).toMatchObject({ active: 1, completed: 0 });
      })(),
  );
});
