// @group long
import { readFileSync } from "node:fs";
import { expect, it, onTestFinished, vi } from "vitest";
import { withLock } from "../../../src/coordination/index.ts";
import { type Queue, queue } from "../../../src/jobs/index.ts";
import { Prng } from "../../../src/simulator/prng.ts";
import { type SimulatedCluster, simulate } from "../../../src/testing/index.ts";
import { seed as firstSeed } from "../../../tools/checks/seed.ts";
import { slowRepeats } from "../../../tools/checks/thorough.ts";
import { gate, testQueue } from "../engine-bed.ts";
import { fileWith } from "../isolated-bed.ts";
import { forever, numbers } from "../queue-bed.ts";
import { audit, drawOrder, type LedgerEntry, type Order } from "./ledger.ts";
import { limiter, runSaga } from "./saga.mjs";

const ordersPerSeed = 4;
const orders = Number(process.env.SAGAS ?? slowRepeats(200));
const seeds = numbers(Math.ceil(orders / ordersPerSeed)).map((at) => firstSeed + at);
const faultsMs = 8_000;

interface Shop {
  readonly jobs: Queue<Order>;
  readonly random: Prng;
  /** The longest time that a step takes. */
  readonly msMax: number;
  sleep(ms: number): Promise<void>;
  ledger(): LedgerEntry[];
}

/** Adds an order, perhaps cancels it, and retries it a few times. Each ending must balance. */
async function operate(
  { jobs, random, msMax, sleep, ledger }: Shop,
  id: string,
): Promise<string[]> {
  const order = drawOrder(random, id, msMax);
  const timeoutMs = random.chance(0.2) ? { timeoutMs: Math.max(400, 1.5 * msMax) } : {};
  await jobs.add(order, {
    id,
    attempts: random.pick([1, 2, 5]),
    backoff: { fixedMs: 20 },
    ...timeoutMs,
  });
  if (random.chance(0.3)) {
    await sleep(random.between(0, 5 * msMax));
    await jobs.cancel(id, { graceful: random.chance(0.5) });
  }
  for (let retries = random.between(0, 6); ; retries--) {
    await jobs.result(id, { timeoutMs: 600_000 }).catch((error) => {
      if (
        error.name !== "JobFailedError" &&
        !["KEY_NOT_FOUND", "WAIT_TIMEOUT"].includes(error.code)
      )
        throw error;
    });
    const job = await jobs.inspect(id);
    const isEnd =
      job === undefined || (job.finishedAt !== undefined && job.undo?.state !== "failed");
    const problems = isEnd
      ? audit(order, ledger(), job?.state === "completed")
      : [`no end: ${job.reason?.message}`];
    if (
      job?.state === "failed" &&
      !/planned|lost the job|did not finish|exited|canceled/.test(job.error!.message)
    )
      problems.push(`failed: ${job.error!.message}`);
    if (problems.length > 0) return [`${problems[0]}\n${JSON.stringify(order)}`];
    if (job?.state !== "failed" || retries === 0) return [];
    await jobs.retry(id);
  }
}

/** Keeps a worker going, which is killed or deployed from time to time. */
async function supervise(
  cluster: SimulatedCluster,
  random: Prng,
  log: LedgerEntry[],
  counts: Map<string, number>,
) {
  const calmMs = cluster.clock.nowMs() + faultsMs;
  const isCalm = () => cluster.clock.nowMs() > calmMs;
  for (;;) {
    const [client, killed] = [cluster.client(), gate()];
    let isKilled = false;
    const world = {
      log: (entry: LedgerEntry) => isKilled || log.push(entry),
      count: (key: string) => counts.set(key, (counts.get(key) ?? 0) + 1).get(key)! - 1,
      sleep: (ms: number) => cluster.advance(ms).then(() => (isKilled ? forever() : undefined)),
      mayDie() {
        if (isCalm() || !random.chance(0.05)) return undefined;
        isKilled = true;
        killed.open();
        return forever();
      },
      lock: (name: string, work: () => unknown) => withLock(client, name, work, { ttlMs: 2_000 }),
      limit: limiter(1),
    };
    const options = { concurrency: random.between(1, 4), ttlMs: 2_000, onError: () => undefined };
    const worker = queue<Order>(client, "q").work((job) => runSaga(job, world), options);
    await Promise.race([cluster.advance(50 + 3_000 * random.next() ** 2), killed.opened]);
    if (isCalm() && !isKilled) return;
    if (!isKilled && random.chance(0.5)) await worker.close({ timeoutMs: 3_500 });
    isKilled = true;
    await client.close();
  }
}

/** These have found bugs. */
const pinned = process.env.SAGAS ? [] : [229, 5111, 6229];

it.each([...pinned, ...seeds])(
  `ends each order as paid and shipped, or as neither, with SEED=%i SAGAS=${ordersPerSeed}`,
  async (seed) => {
    const warnings = vi.spyOn(process, "emitWarning").mockImplementation(() => undefined);
    onTestFinished(() => warnings.mockRestore());
    let problems: string[][] | undefined;
    await simulate(
      { seed, nodes: 1, electionTimeoutMs: 400, virtualMsMax: 900_000 },
      async (cluster) => {
        const [random, log, counts] = [new Prng(seed, 7), [], new Map()];
        for (const _ of numbers(2)) void supervise(cluster, random, log, counts);
        const jobs = queue<Order>(cluster.client(), "q");
        const shop = {
          jobs,
          random,
          msMax: 400,
          sleep: (ms: number) => cluster.advance(ms),
          ledger: () => log,
        };
        problems = await Promise.all(
          numbers(ordersPerSeed).map((at) => operate(shop, `order-${at}`)),
        );
      },
    );
    expect(problems?.flat()).toEqual([]);
  },
);

it(`balances the orders of a handler file whose threads die, with SEED=${firstSeed}`, async () => {
  const { jobs, onError } = await testQueue();
  const [log, counted] = [fileWith("", "log"), fileWith("", "counted")];
  const handler = fileWith(`
    import { appendFileSync, readFileSync } from "node:fs";
    import { setTimeout as sleep } from "node:timers/promises";
    import { limiter, runSaga } from ${JSON.stringify(new URL("./saga.mjs", import.meta.url).href)};
    const [log, counted] = ${JSON.stringify([log, counted])};
    function count(key) {
      appendFileSync(counted, key + "\\n");
      return readFileSync(counted, "utf8").split("\\n").filter((line) => line === key).length - 1;
    }
    const world = {
      log: (entry) => appendFileSync(log, JSON.stringify(entry) + "\\n"),
      mayDie: () => count("chances") % 23 === 22 && process.exit(1),
      ...{ count, sleep, lock: (_, work) => work(), limit: limiter(1) },
    };
    export default (job) => runSaga(job, world);`);
  jobs.work(handler, { concurrency: 2, onError });
  const ledger = () =>
    readFileSync(log, "utf8")
      .split("\n")
      .slice(0, -1)
      .map((line) => JSON.parse(line));
  const sleep = (ms: number) => new Promise<void>((resolve) => setTimeout(resolve, ms));
  const shop = { jobs, random: new Prng(firstSeed, 7), msMax: 10, sleep, ledger };
  const count = Number(process.env.FILE_SAGAS ?? 12);
  const problems = await Promise.all(numbers(count).map((at) => operate(shop, `order-${at}`)));
  expect(problems.flat()).toEqual([]);
});
