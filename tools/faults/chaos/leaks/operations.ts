import { rejects, strictEqual } from "node:assert";
import { type SharedConfig, SharedEngine } from "d-engine";
import { checkHealth } from "d-engine/console";
import { schedule, transact, withLock } from "d-engine/coordination";
import { JobFailedError, queue } from "d-engine/jobs";

/** Runs an operation once. `id` is new each time, so that any table that keeps ids grows. */
export type Operation = (id: string) => Promise<unknown>;

interface Site {
  readonly engine: SharedEngine;
  /** Differs between the processes, so that each works on its own queues. */
  readonly name: string;
  readonly onJob: (id: string) => void;
}

interface Kind {
  /** How often each process runs it in a round of scale 1. */
  readonly count: number;
  readonly callers: number;
  /** Starts what the operation needs for the life of the process. */
  setUp(site: Site): Operation | Promise<Operation>;
}

/** Keys with this prefix are deleted before memory is measured. */
export const DATA_PREFIX = "data/";
const keep = { completed: { count: 10 } };
const concurrency = 32;

export const OPERATIONS = {
  "plain jobs": { count: 2_000, callers: 64, setUp: plainJobs },
  "jobs with steps": { count: 100, callers: 32, setUp: jobsWithSteps },
  "failed jobs": { count: 100, callers: 32, setUp: failedJobs },
  "puts with expiry": { count: 1_000, callers: 32, setUp: putsWithExpiry },
  transactions: { count: 500, callers: 32, setUp: transactions },
  locks: { count: 250, callers: 16, setUp: locks },
  watches: { count: 250, callers: 16, setUp: watches },
  schedules: { count: 100, callers: 16, setUp: schedules },
  "health checks": { count: 25, callers: 1, setUp: healthChecks },
  backups: { count: 8, callers: 1, setUp: backups },
} satisfies Record<string, Kind>;

export type OperationName = keyof typeof OPERATIONS;

async function plainJobs({ engine, name, onJob }: Site): Promise<Operation> {
  const jobs = queue<string>(engine.client(), `plain-${name}`);
  await jobs.configure({ keep });
  const waiting = new Map<string, () => void>();
  const handle = ({ data }: { data: string }): void => {
    onJob(data);
    waiting.get(data)?.();
    waiting.delete(data);
  };
  jobs.work(handle, { concurrency });
  return (id) =>
    Promise.all([new Promise<void>((resolve) => waiting.set(id, resolve)), jobs.add(id)]);
}

async function jobsWithSteps({ engine, name }: Site): Promise<Operation> {
  const orders = queue<string, string>(engine.client(), `orders-${name}`);
  const parcels = queue<string, string>(engine.client(), `parcels-${name}`);
  await parcels.configure({ keep });
  parcels.work(({ data }) => data, { concurrency });
  orders.work(
    async (job) => {
      job.emit(await job.step("charge", () => job.data));
      await job.waitFor("paid");
      await job.children("ship", parcels, [{ data: job.data }]);
      await job.sleep("cool-off", 1);
      return job.data;
    },
    { concurrency },
  );
  return async (id) => {
    await orders.add(id, { id });
    for await (const event of orders.output(id)) if (event.kind === "value") break;
    await orders.send(id, "paid", id);
    strictEqual(await orders.result(id), id);
    await orders.remove(id);
  };
}

function failedJobs({ engine, name }: Site): Operation {
  const jobs = queue<string>(engine.client(), `failing-${name}`);
  const fail = ({ id }: { id: string }) => Promise.reject(new Error(`job ${id} fails`));
  jobs.work(fail, { concurrency, onError: () => undefined });
  return async (id) => {
    await jobs.add(id, { id, attempts: 2, backoff: { firstMs: 1 } });
    await rejects(jobs.result(id), JobFailedError);
    await jobs.remove(id);
  };
}

function putsWithExpiry({ engine }: Site): Operation {
  const client = engine.client();
  return async (id) => {
    await client.putWithTtl(DATA_PREFIX + id, id, 1);
    await client.get(DATA_PREFIX + id);
  };
}

function transactions({ engine }: Site): Operation {
  const client = engine.client();
  return (id) =>
    transact(client, async (tx) => {
      await tx.get(DATA_PREFIX + id);
      tx.put(DATA_PREFIX + id, id);
    });
}

/** The second caller has to wait for the first. */
function locks({ engine }: Site): Operation {
  const client = engine.client();
  return (id) => Promise.all([1, 2].map(() => withLock(client, id, () => undefined)));
}

/** Each uses a new client, and never closes it, as the manual allows. */
function watches({ engine }: Site): Operation {
  return async (id) => {
    const client = engine.client();
    const watch = client.watch(DATA_PREFIX + id);
    await watch.ready();
    await client.put(DATA_PREFIX + id, id);
    for await (const _ of watch) break;
  };
}

function schedules({ engine }: Site): Operation {
  const client = engine.client();
  return async (id) => {
    const watch = client.watch({ prefix: `_coordination/schedule/${id}/` });
    await watch.ready();
    const yearly = schedule(client, id, "0 0 1 1 *", () => undefined);
    for await (const _ of watch) break;
    await yearly.close();
    await client.deleteRange({ prefix: `_coordination/schedule/${id}/` });
  };
}

function healthChecks({ engine }: Site): Operation {
  return () => Promise.all([checkHealth(engine), engine.metrics(), engine.admin.status()]);
}

function backups({ engine }: Site): Operation {
  let count = 0;
  return async (id) => {
    await engine.client().put(DATA_PREFIX + id, id);
    await engine.admin.backUp({ full: ++count % 4 === 0 });
  };
}

/** Comes as a guest, writes under a lock, and goes. */
export async function visit(config: SharedConfig, id: string): Promise<void> {
  await using guest = await SharedEngine.start(config);
  await withLock(guest.client(), id, () => guest.client().put(DATA_PREFIX + id, id));
}
