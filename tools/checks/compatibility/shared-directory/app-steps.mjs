/**
 * Opens a queue for `app-main.mjs`, on which jobs with steps meet the workers of two versions.
 *
 * @param {typeof import("d-engine/jobs").queue} queue
 * @param {import("d-engine").EngineClient} client
 */
export function openMixedQueue(queue, client) {
  const jobs = queue(client, "mixed");
  /** @type {string[]} */
  const runs = [];
  /** @type {import("d-engine/jobs").Worker | undefined} */
  let worker;
  return {
    runs: async () => runs,
    /** @param {string} id @param {import("d-engine/jobs").JobOptions} [options] */
    add: async (id, options = { id }) => (await jobs.add(id, options)).id,
    /** @param {string} id */
    send: (id) => jobs.send(id, "go", "sent"),
    /** @param {string} id */
    result: (id) => jobs.result(id),
    /** @param {string} id */
    state: async (id) => (await jobs.get(id))?.state,
    /** Starts a worker that uses only what 0.3.0 has. */
    async workPlainly() {
      worker = jobs.work((job) => {
        runs.push(String(job.data));
        return "plainly";
      });
    },
    async workInSteps() {
      worker = jobs.work(
        async (job) => {
          if (job.data === "hangs") await new Promise(() => undefined);
          await job.step("first", () => runs.push(String(job.data)));
          if (job.data === "parent")
            return await job.child("child", jobs, "child", { delayMs: 1e9 });
          if (job.data === "sleeper") await job.sleep("nap", 1_000);
          if (job.data === "long sleeper") await job.sleep("nap", 1e9);
          return job.data === "waiter" ? await job.waitFor("go") : "in steps";
        },
        { onFailed: (tx, job) => tx.put(`failed/${job.id}`, "noted"), onError: () => undefined },
      );
    },
    /** Starts a worker that needs the journal. */
    async workWithJournal() {
      worker = jobs.work(async (job) => {
        await job.step("first", () => runs.push(job.id), { attempts: 2 });
        return await job.receive("message");
      });
    },
    /** @param {string} id */
    post: (id) => jobs.post(id, "posted"),
    /** @param {string} id */
    reason: async (id) => (await jobs.inspect(id))?.reason?.message,
    /** @param {string} id */
    cancel: (id) => jobs.cancel(id),
    abandon: async () => await worker?.close({ timeoutMs: 0 }),
    runAllNow: () => jobs.runAllNow(),
    stop: async () => await worker?.close(),
  };
}
