// @group long
import assert from "node:assert/strict";
import { expect, it } from "vitest";
import { isEngineError } from "../../src/base/errors.ts";
import { type Job, queue } from "../../src/jobs/index.ts";
import { type SimulatedCluster, simulateSeeds } from "../../src/testing/index.ts";
import { slowRepeats } from "../../tools/checks/thorough.ts";
import { CLUSTER_FAULTS, forever, numbers, QueueBed } from "./queue-bed.ts";

const prefix = "_coordination/jobs/q/";
const groups = ["a", "b", "c"];
const jobsPerProducer = 12;

/** Producers and workers under faults. Workers also die, freeze, close and fail on their own. */
class Scenario extends QueueBed {
  readonly limits;
  readonly acknowledged: string[] = [];
  readonly refused: string[] = [];
  readonly canceled = new Set<string>();
  readonly problems: string[] = [];
  /** The attempts that believe that they own their jobs. */
  readonly #owners = new Set<Job<unknown>>();
  isCalm = false;
  workerFaults = 0;

  constructor(cluster: SimulatedCluster) {
    super(cluster);
    const { random } = cluster;
    this.limits = {
      concurrency: random.pick([null, 2, 5]),
      rate: random.pick([null, { max: 6, perMs: 500 }]),
      groupConcurrency: random.pick([1, 1, 2]),
    };
  }

  /** Adds jobs one after another. The ids of a group's jobs sort in that order. */
  async produce(group: string | undefined): Promise<void> {
    const { cluster } = this;
    const { random } = cluster;
    const producers = numbers(2).map(() => queue(cluster.client(), "q"));
    for (const n of numbers(jobsPerProducer)) {
      const name = `${group ?? "plain"}-${100 + n}`;
      const delayMs = group === undefined && random.chance(0.3) ? 700 : 0;
      const options = { attempts: 1_000, backoff: { firstMs: 50, maxMs: 200 }, delayMs };
      try {
        const jobs = random.pick(producers);
        const { id } = await jobs.add(name, {
          ...options,
          ...(group && { group }),
          priority: n % 2,
        });
        this.acknowledged.push(name);
        if (random.chance(0.08)) {
          this.canceled.add(name);
          if (!(await jobs.cancel(id))) this.canceled.delete(name);
        }
      } catch (error) {
        if (!isEngineError(error)) throw error;
        if (error.outcome === "rejected" && !this.canceled.has(name)) this.refused.push(name);
      }
      await cluster.advance(random.next() * 500);
    }
  }

  /** Keeps one worker process going, and restarts it when it has ended. */
  async supervise(at: number): Promise<void> {
    const { cluster } = this;
    const { random } = cluster;
    for (;;) {
      let isDead = false;
      const worker = this.work((job) => (isDead ? forever() : this.#run(job)), {
        at,
        concurrency: 3,
        ttlMs: 1_000,
      });
      await cluster.advance(1_000 + random.next() * 6_000);
      if (this.isCalm) return;
      this.workerFaults += 1;
      if (random.chance(0.3)) await worker.close({ timeoutMs: 50 });
      isDead = true;
      await worker.client.close();
    }
  }

  async #run(job: Job<unknown>): Promise<void> {
    const { random } = this.cluster;
    const name = String(job.data);
    this.#checkStart(job);
    this.#owners.add(job);
    // An attempt that freezes ignores its signal, and tries to complete long after its lease.
    const freezes = !this.isCalm && random.chance(0.05);
    await this.cluster.advance(freezes ? 2_500 : random.next() * 150);
    this.#owners.delete(job);
    if (!this.isCalm && random.chance(0.15)) throw new Error("the handler failed");
    // Some plain jobs have no writes, so that they are completed in batches.
    if (job.group === undefined && Number(name.slice(-1)) % 2 === 0) return;
    job.onComplete(async (tx) =>
      tx.put(`done/${name}`, `${(await tx.getString(`done/${name}`)) ?? ""}x`),
    );
  }

  #checkStart({ id, group, data }: Job<unknown>): void {
    // A canceled job's signal aborts early, so its handler counts until the end of the attempt.
    const owners = [...this.#owners].filter(({ signal }) => !signal.aborted);
    const { concurrency, groupConcurrency } = this.limits;
    if (owners.some((owner) => owner.id === id)) this.problems.push(`${data} has two owners`);
    if (owners.length >= (concurrency ?? 99)) this.problems.push(`${data} exceeds concurrency`);
    if (group && owners.filter((owner) => owner.group === group).length >= groupConcurrency) {
      this.problems.push(`${data} exceeds groupConcurrency`);
    }
  }

  /** Replays the store's history, which shows every claim and completion at its revision. */
  async checkHistory(): Promise<Map<string, number>> {
    const { revision } = await this.client.put(`${prefix}end`, "");
    const state = new Map<string, string>();
    const completions = new Map<string, number>();
    const started: string[] = [];
    const { concurrency, rate, groupConcurrency } = this.limits;
    const under = (part: string) => [...state.keys()].filter((key) => key.startsWith(part));
    const nameOf = (entry: string) => JSON.parse(state.get(`data/${JSON.parse(entry).id}`)!);
    for await (const batch of this.client.watch({ prefix }, { fromRevision: 1 })) {
      for (const [at, event] of batch.events.entries()) {
        const key = Buffer.from(event.kind === "put" ? event.record.key : event.key)
          .toString()
          .slice(prefix.length);
        if (event.kind === "delete") state.delete(key);
        else {
          const value = Buffer.from(event.record.value).toString();
          state.set(key, value);
          if (key.startsWith("open/active/") && !started.includes(nameOf(value)))
            started.push(nameOf(value));
          if (key.startsWith("completed/"))
            completions.set(nameOf(value), (completions.get(nameOf(value)) ?? 0) + 1);
        }
        if (batch.events[at + 1]?.revision === event.revision) continue;
        const active = under("open/active/").map((one) => nameOf(state.get(one)!));
        assert(active.length <= (concurrency ?? 99), `active at ${event.revision}: ${active}`);
        assert(
          under("live/permit/").length <= (rate?.max ?? 0),
          `too many permits at ${event.revision}`,
        );
        for (const group of groups) assert(under(`slot/${group}/`).length <= groupConcurrency);
        assert.equal(under("open/").length + under("completed/").length, under("job/").length);
      }
      if (batch.revision >= revision) break;
    }
    for (const group of groups) {
      const order = started.filter(
        (name) => name.startsWith(`${group}-`) && this.acknowledged.includes(name),
      );
      assert.deepEqual(order, [...order].sort(), `group ${group} started out of order`);
    }
    assert.deepEqual([...under("slot/"), ...under("next/")], []);
    return completions;
  }
}

it("loses no job, completes none twice, and keeps limits and order under faults", {
  timeout: 600_000,
}, async () => {
  let workerFaults = 0;
  await simulateSeeds(
    { from: 1, to: slowRepeats(10), faults: CLUSTER_FAULTS, electionTimeoutMs: 200 },
    async (cluster) => {
      const scenario = new Scenario(cluster);
      for (let isSet = false; !isSet;) {
        isSet = await scenario.jobs.configure(scenario.limits).then(
          () => true,
          (error) => (isEngineError(error) ? false : Promise.reject(error)),
        );
      }
      const supervisors = [1, 2, 3].map((at) => scenario.supervise(at));
      await Promise.all([...groups, undefined].map((group) => scenario.produce(group)));
      scenario.isCalm = true;
      cluster.heal();
      await Promise.all([...supervisors, cluster.advance(2_000)]);
      await scenario.drained();
      const completions = await scenario.checkHistory();
      assert.deepEqual(scenario.problems, []);
      assert(scenario.acknowledged.length > jobsPerProducer);
      for (const name of scenario.refused)
        assert(!completions.has(name), `${name} was refused, but ran`);
      for (const name of scenario.acknowledged) {
        assert(completions.has(name) || scenario.canceled.has(name), `${name} was lost`);
      }
      for (const [name, count] of completions)
        assert.equal(count, 1, `${name} was completed twice`);
      const { entries } = await scenario.client.scanPrefix("done/");
      for (const { key, value } of entries) {
        const name = Buffer.from(key).toString().slice("done/".length);
        assert(
          value.length === 1 && completions.has(name),
          `the writes of ${name} were committed wrongly`,
        );
      }
      workerFaults += scenario.workerFaults;
    },
  );
  expect(workerFaults).toBeGreaterThan(0);
});
