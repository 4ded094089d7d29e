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
    /** @param {string} id */
    add: (id) => jobs.add(id, { id }),
    /** @param {string} id */
    send: (id) => jobs.send(id, "go", "sent"),
    /** @param {string} id */
    result: (id) => jobs.result(id),
    /** @param {string} id */
    state: async (id) => (await jobs.get(id))?.state,
    async workInSteps() {
      worker = jobs.work(async (job) => {
        await job.step("first", () => runs.push(String(job.data)));
        if (job.data === "parent") return await job.child("child", jobs, "child", { delayMs: 1e9 });
        if (job.data === "long sleeper") await job.sleep("nap", 1e9);
        return job.data === "waiter" ? await job.waitFor("go") : "in steps";
      });
    },
    runAllNow: () => jobs.runAllNow(),
    stop: async () => await worker?.close(),
  };
}
