import { once } from "node:events";
import { vi } from "vitest";
import type { EngineClient } from "../../src/index.ts";
import { type Queue, queue } from "../../src/jobs/index.ts";

/** Text that a terminal, a browser or Prometheus would act on if it were not escaped. */
export const TRICKY = '<b>"\\\n\u001b[2J\u202e';

/**
 * Fills a queue with the jobs `done`, `failed`, which has `TRICKY` in its data and error, `running`,
 * `waiting` and `later`. Disposing of the result closes the worker that holds `running`.
 */
export async function troubledQueue(
  client: EngineClient,
  name: string,
  failedId = "failed",
): Promise<{ readonly jobs: Queue } & AsyncDisposable> {
  const jobs = queue(client, name);
  await jobs.addMany([
    { id: "done", data: 1 },
    { id: failedId, data: { text: TRICKY }, attempts: 1 },
    { id: "running", data: 3 },
    { id: "waiting", data: 4 },
    { id: "later", data: 5, delayMs: 3_600_000 },
  ]);
  const worker = jobs.work(
    async ({ id, signal }) => {
      if (id === failedId) throw new TypeError(TRICKY);
      if (id !== "done") await once(signal, "abort");
      return "sent";
    },
    { concurrency: 1, onError: () => undefined },
  );
  await vi.waitUntil(async () => (await jobs.get("running"))?.state === "active", 15_000);
  return { jobs, [Symbol.asyncDispose]: () => worker.close({ timeoutMs: 1 }) };
}

/** Adds jobs and lets them fail, in the order of `ids`. */
export async function addFailed(jobs: Queue, ids: readonly string[]): Promise<void> {
  await jobs.addMany(ids.map((id) => ({ id, data: null, attempts: 1 })));
  const fail = (): never => {
    throw new Error("no luck");
  };
  await using _ = jobs.work(fail, { concurrency: 1, onError: () => undefined });
  await vi.waitUntil(async () => (await jobs.counts()).failed >= ids.length, 15_000);
}
