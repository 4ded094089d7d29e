import { openDatabase } from "../peers/open-store.ts";
import { importPeer } from "../peers/peer-packages.ts";
import { type BenchQueue, delayMsOf, type JobLoad, type Payload } from "./bench-queue.ts";

interface Plainjob {
  better(database: unknown): unknown;
  defineQueue(options: object): {
    addMany(type: string, data: Payload[], options?: { delay: number }): unknown;
    countJobs(filter?: { status: number }): number;
  };
  JobStatus: { Done: number };
  defineWorker(
    type: string,
    handler: (job: { data: string }) => Promise<void>,
    options: object,
  ): Record<"start" | "stop", () => Promise<void>>;
}

const name = "bench";
/** The default is a second. The option is spelled like this in plainjob. */
const pollIntervall = 10;
const ignore = (): undefined => undefined;
const logger = { debug: ignore, info: ignore, warn: console.error, error: console.error };

/** Opens a queue of plainjob in `folder`. Its workers run one job at a time, so each slot gets its own. */
export async function openSqliteQueue(folder: string, load: JobLoad): Promise<BenchQueue> {
  const database = openDatabase(folder);
  const { better, defineQueue, defineWorker, JobStatus } = await importPeer<Plainjob>("plainjob");
  const queue = defineQueue({ connection: better(database), logger });
  // plainjob has just turned off the sync of each commit. One process can also starve the others for seconds.
  database.exec("PRAGMA synchronous = FULL; PRAGMA busy_timeout = 60000");
  database.exec("CREATE TABLE IF NOT EXISTS records (id INTEGER PRIMARY KEY, value)");
  const insert = database.prepare("INSERT INTO records VALUES (?, ?)");
  return {
    add: async (data) => queue.addMany(name, [data], { delay: delayMsOf(data) }),
    addMany: async (many) =>
      queue.addMany(
        name,
        many.map(({ data }) => data),
      ),
    work(handler, { slots }) {
      const handle = async (job: { data: string }): Promise<void> => {
        const data = JSON.parse(job.data) as Payload;
        await handler(data);
        // plainjob marks the job as done in a later transaction.
        if (load === "records") insert.run(data.number, data.text);
      };
      const workers = Array.from({ length: slots }, () =>
        defineWorker(name, handle, { queue, logger, pollIntervall }),
      );
      const running = workers.map((worker) => worker.start());
      return {
        async close() {
          await Promise.all([...workers.map((worker) => worker.stop()), ...running]);
        },
      };
    },
    countUnfinished: async () => queue.countJobs() - queue.countJobs({ status: JobStatus.Done }),
    takeRecords: async () =>
      (database.prepare("DELETE FROM records").run() as { changes: number }).changes,
  };
}
