import { once } from "node:events";
import { describe, expect, it } from "vitest";
import { type Job, JobCanceledError, type StepContext } from "../../src/jobs/index.ts";
import { type QueueBed, withQueue } from "./queue-bed.ts";

/** A stream that stalls on its first call, and then ends without an error when its signal aborts. */
function model() {
  const keys: string[] = [];
  const answer = async ({ idempotencyKey, signal }: Omit<StepContext, "attempt" | "emit">) => {
    if (keys.push(idempotencyKey) > 1) return "whole";
    await once(signal, "abort");
    return "half";
  };
  return { keys, answer };
}

const quickly = { backoff: { fixedMs: 0 } };
type Answer = ReturnType<typeof model>["answer"];

describe("a step that returns after its signal has aborted", () => {
  const causes: Record<string, (bed: QueueBed, worker: ReturnType<QueueBed["work"]>) => unknown> = {
    "the job's timeout": (bed) => bed.jobs.add(null, { id: "a", timeoutMs: 500, ...quickly }),
    "a deadline": async (bed) => {
      await bed.jobs.add(null, { id: "a", deadline: new Date(bed.cluster.clock.wallMs() + 500) });
      await bed.drained();
      await bed.jobs.retry("a");
    },
    "a shutdown": async (bed, worker) => {
      await bed.jobs.add(null, { id: "a" });
      await bed.cluster.advance(500);
      await worker.close({ timeoutMs: 100 });
    },
  };

  describe.each(Object.keys(causes))("at %s", (cause) => {
    it.each([undefined, 3])("runs again under the same key, with attempts %s", (attempts) =>
      withQueue(async (bed) => {
        const { keys, answer } = model();
        const handler = (job: Job<unknown>) => job.step("answer", answer, { attempts });
        await causes[cause]!(bed, bed.work(handler));
        if (cause === "a shutdown") bed.work(handler);
        expect(await bed.jobs.result("a")).toBe("whole");
        expect(keys).toEqual([keys[0], keys[0]]);
      })(),
    );
  });

  it.each<{ whose: string; run: (job: Job<unknown>, answer: Answer) => Promise<unknown> }>([
    { whose: "the job", run: (job, answer) => job.step("answer", () => answer(job)) },
    {
      whose: "the step around it",
      run: (job, answer) =>
        job.step("outer", (outer) => job.step("answer", () => answer(outer)), {
          attempts: 2,
          timeoutMs: 100,
          ...quickly,
        }),
    },
  ])("stores no result if it has used the signal of $whose", ({ run }) =>
    withQueue(async (bed) => {
      const { answer } = model();
      bed.work((job) => run(job, answer));
      const { id } = await bed.jobs.add(null, { timeoutMs: 500, ...quickly });
      expect(await bed.jobs.result(id)).toBe("whole");
    })(),
  );

  it(
    "throws a graceful cancellation instead, and drops its writes",
    withQueue(async (bed) => {
      const { answer } = model();
      bed.work((job) =>
        job
          .step("answer", answer, { onComplete: (tx, text) => tx.put("answer", text) })
          .catch((error) => error instanceof JobCanceledError),
      );
      const { id } = await bed.jobs.add(null);
      await bed.cluster.advance(500);
      await bed.jobs.cancel(id, { graceful: true });
      expect([await bed.jobs.result(id), await bed.client.get("answer")]).toEqual([
        true,
        undefined,
      ]);
    }),
  );
});

it(
  "keeps the result of a step that has not asked for its signal, at a graceful cancellation",
  withQueue(async (bed) => {
    bed.work((job) =>
      job.step("charge", ({ attempt }) => bed.cluster.advance(3_000).then(() => attempt)),
    );
    const { id } = await bed.jobs.add(null);
    await bed.cluster.advance(500);
    await bed.jobs.cancel(id, { graceful: true });
    expect(await bed.jobs.result(id)).toBe(1);
  }),
);
