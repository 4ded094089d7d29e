import { importPeer, openDatabase } from "../peers/open-store.js";
import type { BenchQueue, Payload } from "./open-queue.js";

interface Plainjob {
  better(database: unknown): unknown;
  defineQueue(options: object): { addMany(type: string, data: Payload[]): unknown };
  defineWorker(
    type: string,
    handler: (job: { data: string }) => Promise<void>,
    options: object,
  ): Record<"start" | "stop", () => Promise<void>>;
}

const ignore = (): undefined => undefined;
const logger = { debug: ignore, info: ignore, warn: console.error, error: console.error };

/** Opens a queue of plainjob in `folder`. Its workers run one job at a time, so each slot gets its own. */
export async function openSqliteQueue(folder: string, name: string): Promise<BenchQueue> {
  const database = openDatabase(folder);
  const { better, defineQueue, defineWorker } = await importPeer<Plainjob>("plainjob");
  const queue = defineQueue({ connection: better(database), logger });
  // plainjob has just turned off the sync of each commit. One process can also starve the others for seconds.
  database.exec("PRAGMA synchronous = FULL; PRAGMA busy_timeout = 60000");
  return {
    add: async (data) => queue.addMany(name, [data]),
    addMany: async (many) =>
      queue.addMany(
        name,
        many.map(({ data }) => data),
      ),
    work(handler, { slots }) {
      const workers = Array.from({ length: slots }, () =>
        defineWorker(name, ({ data }) => handler(JSON.parse(data) as Payload), { queue, logger }),
      );
      const running = workers.map((worker) => worker.start());
      return {
        async close() {
          await Promise.all([...workers.map((worker) => worker.stop()), ...running]);
        },
      };
    },
    configure: () => Promise.reject(new Error("only queue() is measured under limits")),
  };
}
