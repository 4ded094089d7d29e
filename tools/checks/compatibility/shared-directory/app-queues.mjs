/** @typedef {{ id: string, data: unknown }} Job */

/**
 * Opens one `queue()` queue and one BullMQ queue for `app-main.mjs`, behind the same interface.
 *
 * @param {import("../stored-data/job-content.ts").JobPackages} packages
 * @param {import("d-engine").EngineClient} client
 */
export function openQueues({ queue, bullmq, bullmqBackend }, client) {
  const [options, backend] = [{ connection: {} }, bullmqBackend(client)];
  const [mails, mailRuns] = [queue(client, "mails"), gatedRuns()];
  const [orders, orderRuns] = [new bullmq.Queue("orders", options, backend), gatedRuns()];
  return {
    queue: {
      ...mailRuns,
      /** @param {readonly Job[]} jobs */
      add: (jobs) => mails.addMany(jobs),
      work: () => void mails.work(mailRuns.run),
      async results() {
        const { jobs } = await mails.list("completed");
        return Object.fromEntries(jobs.map(({ id, result }) => [id, result]));
      },
    },
    bullmq: {
      ...orderRuns,
      /** BullMQ numbers the jobs, so that the versions also share its counter. @param {readonly Job[]} jobs */
      add: (jobs) => orders.addBulk(jobs.map(({ id, data }) => ({ name: id, data }))),
      work() {
        new bullmq.Worker(
          "orders",
          ({ name, data }) => orderRuns.run({ id: name, data }),
          options,
          backend,
        );
      },
      async results() {
        const jobs = await orders.getCompleted();
        return Object.fromEntries(jobs.map(({ name, returnvalue }) => [name, returnvalue]));
      },
    },
  };
}

/** A handler that records its jobs, and returns only when `finish` is called. */
function gatedRuns() {
  /** @type {Job[]} */
  const runs = [];
  /** @type {(() => void) | undefined} */
  let finish;
  return {
    runs,
    finish: () => finish?.(),
    /** @param {Job} job */
    run({ id, data }) {
      runs.push({ id, data });
      return new Promise((resolve) => {
        finish = () => resolve(process.pid);
      });
    },
  };
}
