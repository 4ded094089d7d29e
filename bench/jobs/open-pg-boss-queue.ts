import { importPeer } from "../peers/peer-packages.ts";
import {
  type BenchQueue,
  type JobLoad,
  type Payload,
  SCHEDULE_CRON,
  SCHEDULE_PERIOD_MS,
} from "./bench-queue.ts";

interface Database {
  executeSql(text: string, values?: unknown[]): Promise<{ rows: { count: number }[] }>;
}

interface BossJob {
  readonly data: Payload;
  /** Present with `includeMetadata`. */
  readonly createdOn?: Date;
}

interface Boss {
  on(event: "error" | "warning", listener: (problem: unknown) => void): void;
  start(): Promise<unknown>;
  stop(): Promise<void>;
  getDb(): Database;
  createQueue(name: string, options: object): Promise<void>;
  send(name: string, data: Payload, options: object): Promise<unknown>;
  insert(name: string, jobs: object[]): Promise<unknown>;
  work(
    name: string,
    options: object,
    handler: (jobs: BossJob[], tx: Database) => Promise<void>,
  ): Promise<string>;
  offWork(name: string, options: { wait: boolean }): Promise<void>;
  schedule(name: string, cron: string, data: Payload, options: object): Promise<void>;
  unschedule(name: string, key: string): Promise<void>;
}

const name = "bench";
/** These are the shortest intervals that pg-boss allows. */
const polling = { pollingIntervalSeconds: 0.5, notifyPollingIntervalSeconds: 0.5 };

async function startBoss(url: string, options: object): Promise<Boss> {
  const { PgBoss } = await importPeer<{ PgBoss: new (options: object) => Boss }>("pg-boss");
  const boss = new PgBoss({ connectionString: url, ...options });
  boss.on("warning", console.error);
  boss.on("error", (cause) => {
    throw new Error("pg-boss reported an error", { cause });
  });
  await boss.start();
  return boss;
}

/**
 * Opens a queue of pg-boss. A worker fetches and completes a whole batch with one statement each,
 * which is much faster than one poller for each slot.
 */
export async function openPgBossQueue(url: string, load: JobLoad): Promise<BenchQueue> {
  const boss = await startBoss(url, { useListenNotify: true, schedule: false });
  const database = boss.getDb();
  const policy = load === "groups" ? "key_strict_fifo" : "standard";
  await boss.createQueue(name, { policy, notify: true });
  await database.executeSql("CREATE TABLE IF NOT EXISTS records (id int PRIMARY KEY, value text)");
  const count = async (sql: string) => (await database.executeSql(sql)).rows[0]!.count;
  let hasSchedules = false;
  return {
    add: (data) => boss.send(name, data, data.dueMs ? { startAfter: new Date(data.dueMs) } : {}),
    addMany: (many) =>
      boss.insert(
        name,
        many.map(({ data, group }) => ({ data, singletonKey: group })),
      ),
    async work(handler, { slots }) {
      const transactional = load === "records";
      const batches = { batchSize: slots, burstWhenBatchFull: true };
      const options = { ...polling, ...batches, transactional, includeMetadata: hasSchedules };
      await boss.work(name, options, async (jobs, tx) => {
        await Promise.all(jobs.map((job) => handler(payloadOf(job))));
        if (transactional) await insertRecords(tx, jobs);
      });
      return { close: () => boss.offWork(name, { wait: true }) };
    },
    countUnfinished: () => count("SELECT count(*)::int FROM pgboss.job WHERE state <> 'completed'"),
    takeRecords: () =>
      count("WITH gone AS (DELETE FROM records RETURNING 1) SELECT count(*)::int FROM gone"),
    // Autovacuum wakes only once a minute, so the planner would not know of the backlog.
    afterFill: () => database.executeSql("VACUUM ANALYZE"),
    async schedule(payloads) {
      hasSchedules = true;
      // An instance checks schedules on a grid that begins at its start, so each run gets a new one.
      const clock = await startBoss(url, { cronMonitorIntervalSeconds: 1 });
      const options = ({ number }: Payload) => ({ key: `${number}`, precision: "second" });
      await Promise.all(
        payloads.map((data) => boss.schedule(name, SCHEDULE_CRON, data, options(data))),
      );
      return {
        async close() {
          await clock.stop();
          await Promise.all(payloads.map(({ number }) => boss.unschedule(name, `${number}`)));
        },
      };
    },
  };
}

function insertRecords(tx: Database, jobs: readonly BossJob[]): Promise<unknown> {
  return tx.executeSql("INSERT INTO records SELECT * FROM unnest($1::int[], $2::text[])", [
    jobs.map(({ data }) => data.number),
    jobs.map(({ data }) => data.text),
  ]);
}

/** A scheduled job does not know its due time, but it is created in the period that begins then. */
function payloadOf({ data, createdOn }: BossJob): Payload {
  if (createdOn === undefined) return data;
  return { ...data, dueMs: createdOn.getTime() - (createdOn.getTime() % SCHEDULE_PERIOD_MS) };
}
