import { describe, expect, it, vi } from "vitest";
import { EngineError } from "../../src/base/errors.ts";
import { queue } from "../../src/jobs/index.ts";
import { isWaitingExchange } from "../../src/wire/codec/exchange-encoder.ts";
import { block, testEngine } from "./engine-bed.ts";
import { numbers, type QueueBed, withQueue } from "./queue-bed.ts";

type Client = QueueBed["client"];
const lost = new EngineError("OUTCOME_UNKNOWN", "no response");

/** Replaces the next waiting exchange of a client. `send` sends it. */
function onNextWait(
  client: Pick<Client, "carry">,
  instead: (send: () => Promise<unknown>) => Promise<unknown>,
) {
  const carry = client.carry.bind(client);
  const spy = vi.spyOn(client, "carry").mockImplementation((command, options) => {
    if (!isWaitingExchange(command)) return carry(command, options);
    spy.mockRestore();
    return instead(() => carry(command, options)) as never;
  });
}

/** Makes a client's node refuse exchanges, as a leader of 0.6.0 may. */
function refuseExchanges(client: Client): void {
  const carry = client.carry.bind(client);
  const refusal = new EngineError("VERSION_MISMATCH", "Command has field 12");
  vi.spyOn(client, "carry").mockImplementation((command, options) =>
    Buffer.from(command).includes("\x12\x15_coordination/jobs/q/\x1a")
      ? Promise.reject(refusal)
      : carry(command, options),
  );
}

/** Returns the jobs' data in the order in which they became active. */
async function claimOrder(bed: QueueBed, count: number): Promise<string[]> {
  const prefix = "_coordination/jobs/q/open/active/";
  const ids: string[] = [];
  for await (const { events } of bed.client.watch({ prefix }, { fromRevision: 1, only: "put" })) {
    for (const event of events)
      if (event.kind === "put")
        ids.push(Buffer.from(event.record.key).toString().slice(prefix.length));
    if (ids.length >= count) break;
  }
  return ids;
}

describe("several workers", () => {
  it.for([{ old: 0 }, { old: 2 }, { old: 4 }])(
    "claim jobs in strict order ($old of 4 without exchanges)",
    ({ old }) =>
      withQueue(async (bed) => {
        const jobs = numbers(40).map((at) => ({ id: `é${at}`, data: at, priority: at % 2 }));
        await bed.jobs.addMany(jobs);
        const workers = numbers(4).map((at) => {
          const worker = bed.work(({ data }) => bed.cluster.advance(Number(data) % 7), {
            concurrency: 2,
          });
          if (at < old) refuseExchanges(worker.client);
          return worker;
        });
        await bed.drained();
        const expected = [...jobs].sort((a, b) => a.priority - b.priority).map(({ id }) => id);
        expect(await claimOrder(bed, 40)).toEqual(expected);
        expect(workers.slice(old).map(({ stats }) => stats.lostClaims)).toEqual(
          Array(4 - old).fill(0),
        );
        if (old === 4) expect(workers.some(({ stats }) => stats.lostClaims > 0)).toBe(true);
      })(),
  );
});

describe("add", () => {
  it(
    "needs no read, and still puts a job behind those that other processes have added",
    withQueue(async (bed) => {
      const producers = numbers(2).map(() => bed.cluster.client());
      const queues = producers.map((client) => queue(client, "q"));
      const ids: string[] = [];
      for (const jobs of queues) ids.push((await jobs.add("\0é\\u0000")).id);
      const reads = producers.map((client) => vi.spyOn(client, "range"));
      for (const at of [1, 0, 0, 1, 0]) ids.push((await queues[at]!.add("\0é\\u0000")).id);
      expect(reads.flatMap((spy) => spy.mock.calls)).toEqual([]);
      ids.push((await bed.jobs.add("\0é\\u0000", { id: "with a read" })).id);
      const { jobs } = await bed.jobs.list("waiting");
      expect(jobs).toMatchObject(ids.map((id) => ({ id, data: "\0é\\u0000" })));
      expect(await bed.jobs.cancel(ids[3]!)).toBe(true);
    }),
  );

  it(
    "follows a jobsMax that another process has set since",
    withQueue(async (bed) => {
      await bed.jobs.add(1);
      await queue(bed.cluster.client(), "q").configure({ jobsMax: 3 });
      await bed.jobs.add(2);
      await bed.jobs.add(3);
      await expect(bed.jobs.add(4)).rejects.toMatchObject({ code: "RATE_LIMITED" });
    }),
  );
});

describe("an idle worker", () => {
  it(
    "runs a job that is added between its empty claim and its wait",
    withQueue(async (bed) => {
      const { client } = bed.work(({ id }) => {
        if (id !== "first") return "ran";
        onNextWait(client, (send) => bed.jobs.add(2, { id: "second" }).then(send));
        return undefined;
      });
      await bed.jobs.add(1, { id: "first" });
      await bed.cluster.advance(300);
      expect(await bed.jobs.get("second")).toMatchObject({ result: "ran" });
    }),
  );

  it(
    "runs a job whose claim got no response, in the same attempt",
    withQueue(async (bed) => {
      const { id } = await bed.jobs.add(1, { attempts: 1 });
      const { client } = bed.work(({ attempt }) => attempt);
      onNextWait(client, (send) => send().then(() => Promise.reject(lost)));
      expect(await bed.jobs.result(id, { timeoutMs: 1_000 })).toBe(1);
      expect(bed.failures).toEqual([]);
    }),
  );

  it(
    "is given no job by a request that it has given up on",
    withQueue(async (bed) => {
      const { client } = bed.work(() => "ran");
      let sendLate!: () => Promise<unknown>;
      onNextWait(client, (send) => {
        sendLate = send;
        return Promise.reject(lost);
      });
      await bed.cluster.advance(3_000);
      const late = sendLate();
      await bed.cluster.advance(100);
      const { id } = await bed.jobs.add(1);
      expect(await late).toMatchObject({ succeeded: false });
      expect(await bed.jobs.result(id, { timeoutMs: 1_000 })).toBe("ran");
    }),
  );

  it(
    "costs a job no attempt by closing just as the job arrives",
    withQueue(async (bed) => {
      for (const delayMs of numbers(8)) {
        const worker = bed.work(({ attempt }) => attempt);
        await bed.cluster.advance(200);
        const closed = bed.cluster.advance(delayMs / 2).then(() => worker.close());
        await Promise.all([bed.jobs.add(1, { attempts: 1 }), closed]);
        expect(await bed.jobs.counts()).toMatchObject({ active: 0, failed: 0 });
      }
    }),
  );

  it("is given no job once a second worker has joined, even if it hears nothing more", async () => {
    const { client } = await testEngine();
    const jobs = queue(client, "q");
    let thaw!: () => void;
    const thawed = new Promise<void>((resolve) => {
      thaw = resolve;
    });
    const waiting = new Promise<void>((resolve) =>
      onNextWait(client as never, (send) =>
        Promise.all([send(), resolve(), thawed]).then(([result]) => result),
      ),
    );
    await using _ = jobs.work(() => "the frozen worker");
    await waiting;
    await using _second = jobs.work(() => "the second worker");
    try {
      const workers = { prefix: "_coordination/jobs/q/live/worker/" };
      await expect.poll(async () => (await client.range(workers)).count).toBe(2);
      const { id } = await jobs.add(1);
      expect(await jobs.result(id, { timeoutMs: 5_000 })).toBe("the second worker");
    } finally {
      thaw();
    }
  });

  it("gets a job in the revision after its add, however long it has waited, and stamps its start", async () => {
    const { client } = await testEngine();
    const jobs = queue(client, "q");
    const waiting = new Promise<void>((resolve) =>
      onNextWait(client as never, (send) =>
        Promise.all([send(), resolve()]).then(([result]) => result),
      ),
    );
    const beforeAt = Date.now();
    await using _ = jobs.work(({ token }) => token);
    await waiting;
    await client.get("any");
    // The stamp lacks the time that the request took to reach the leader, so the wait must be longer.
    const slackMs = Date.now() - beforeAt + 2;
    block(2 * slackMs);
    const { id } = await jobs.add(1);
    // Nothing has been sent since the add, so the claim was applied with it.
    const [active] = (await client.range({ prefix: "_coordination/jobs/q/data/" })).entries;
    expect(await jobs.result(id)).toBe(active!.modRevision + 1);
    const { addedAt, startedAt } = (await jobs.get(id))!;
    expect(startedAt).toBeGreaterThanOrEqual(addedAt - slackMs);
  });
});

it(
  "keeps the number of finished jobs down in the exchanges themselves",
  withQueue(async (bed) => {
    await bed.jobs.configure({ keep: { completed: { count: 200 } } });
    await bed.jobs.addMany(numbers(260).map((data) => ({ data })));
    const worker = bed.work(() => undefined, { concurrency: 100 });
    await bed.cluster.until(() => worker.stats.completed === 260);
    const keys = await bed.keys();
    const counts = ["completed/", "job/", "data/"].map(
      (part) => keys.filter((key) => key.startsWith(part)).length,
    );
    expect(counts).toEqual([200, 200, 200]);
  }),
);
