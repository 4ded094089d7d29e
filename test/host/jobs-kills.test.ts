// @group processes quick
import type { ChildProcess } from "node:child_process";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { connect, type EngineClient } from "../../src/client/index.ts";
import { SharedEngine } from "../../src/index.ts";
import { queue } from "../../src/jobs/index.ts";
import { isWindows } from "../../tools/checks/platforms/skips.ts";
import { scratchFolder } from "./engine-processes.ts";
import { JobProcesses, overlapMax } from "./jobs-processes.ts";
import { NodeProcesses } from "./node-processes.ts";
import { ended } from "./shared-processes.ts";

const GROUPS = ["a", "b", "c", "d", "e", "f", "g", "h"];
/** Three workers have six slots, so the limit binds, and each of them still gets a job. */
const LIMIT = 5;
const BUSY = { concurrency: 2, ttlMs: 2_000, workMs: 30 };
const backoff = { firstMs: 1, maxMs: 10 };
const patient = { timeout: 30_000 };

function sharedStore() {
  return { dataDir: join(scratchFolder(), "data"), segmentBytes: 4 * 1024 * 1024 };
}

/** Feeds numbered jobs to every group, and checks how the workers ran them. */
class GroupedLoad {
  readonly jobs;
  readonly #client: EngineClient;
  readonly #processes: JobProcesses;
  #perGroup = 0;

  constructor(client: EngineClient, processes: JobProcesses) {
    this.jobs = queue(client, "work");
    this.#client = client;
    this.#processes = processes;
  }

  /** Keeps the queue supplied until `condition` holds. */
  async until(condition: () => boolean | Promise<boolean>): Promise<void> {
    const untilMs = performance.now() + patient.timeout;
    while (!(await condition())) {
      expect(performance.now(), this.#processes.stderr.join("\n")).toBeLessThan(untilMs);
      const returned = this.#processes.said("returned").length;
      if (returned > (this.#perGroup - 3) * GROUPS.length) await this.#addRound();
      else await this.jobs.counts();
    }
  }

  async #addRound(): Promise<void> {
    const number = this.#perGroup++;
    const job = (group: string) => ({ data: {}, id: `${group}${number}`, group, attempts: 50 });
    await this.jobs.addMany(GROUPS.map((group) => ({ ...job(group), backoff })));
  }

  /** Keeps the queue supplied until `count` more handlers have returned. */
  async run(count: number): Promise<void> {
    const returned = () => this.#processes.said("returned").length;
    const goal = returned() + count;
    await this.until(() => returned() >= goal);
  }

  /** Lets the workers reach the limit, and then kills one of them in the middle of a job. */
  async kill(worker: ChildProcess): Promise<void> {
    await this.run(30);
    await this.until(() => this.#processes.isBusy(worker));
    await this.#processes.kill(worker);
  }

  async check(): Promise<void> {
    const completed = this.#perGroup * GROUPS.length;
    await expect
      .poll(() => this.jobs.counts(), patient)
      .toMatchObject({ waiting: 0, delayed: 0, active: 0, failed: 0 });
    const runs = this.#processes.runs();
    for (const group of GROUPS) {
      const ids = Array.from({ length: this.#perGroup }, (_, number) => `${group}${number}`);
      // Each completion appends its ID, so this shows a lost, repeated or reordered one.
      expect(await this.#client.getString(`done/${group}`)).toBe(`${ids.join(" ")} `);
      const own = runs.filter((run) => run.group === group);
      expect([...new Set(own.map(({ id }) => id))]).toEqual(ids);
      expect(overlapMax(own), `jobs of group ${group} at a time`).toBe(1);
    }
    expect(overlapMax(runs)).toBeLessThanOrEqual(LIMIT);
    expect(runs.length, "runs, including those that were interrupted").toBeGreaterThan(completed);
    expect(this.#processes.stderr).toEqual([]);
  }
}

// Windows has neither SIGSTOP nor a SIGTERM that a process can handle.
describe.skipIf(isWindows)("workers in real processes (needs Unix)", () => {
  it("keep a queue's history through a takeover, both stored figures and pending ones", async () => {
    const store = sharedStore();
    await using processes = new JobProcesses({ store, ...BUSY });
    const hosts = await Promise.all([1, 2].map(() => processes.start()));
    await using guest = await SharedEngine.start({ ...store, mayHost: false });
    const mails = queue(guest.client(), "mails");
    const runOne = async () => await mails.result((await mails.add("mail")).id);
    const first = mails.work(() => 1);
    await runOne();
    await first.close();
    const second = mails.work(() => 1);
    await runOne();
    await processes.kill(hosts.find(({ pid }) => pid === guest.host?.pid)!);
    await runOne();
    await second.close();
    expect((await mails.history()).reduce((sum, { completed }) => sum + completed, 0)).toBe(3);
  });

  it("complete each job once, in order and within the limit, under kills and a freeze", async () => {
    const store = sharedStore();
    await using processes = new JobProcesses({ store, ...BUSY });
    let workers = await Promise.all([1, 2, 3].map(() => processes.start()));
    await using observer = await SharedEngine.start({ ...store, mayHost: false });
    const load = new GroupedLoad(observer.client(), processes);
    await load.jobs.configure({ concurrency: LIMIT });
    const find = (isHost: boolean) =>
      workers.find(({ pid }) => (pid === observer.host?.pid) === isHost)!;

    for (const isHost of [false, true, true]) {
      const victim = find(isHost);
      await load.kill(victim);
      workers = [...workers.filter((worker) => worker !== victim), await processes.start()];
      // Calls can reach a new host before the observer has read who it is.
      await expect.poll(() => find(true), patient).toBeDefined();
    }

    // A freeze may come just after a completion was sent, so repeat it until one is refused.
    const frozen = find(false);
    const isRefused = () => processes.said("error", frozen).some((e) => e.code === "LOCK_LOST");
    const holdsJob = async () =>
      (await load.jobs.list("active")).jobs.some((job) => job.worker?.process?.pid === frozen.pid);
    for (let freezes = 0; freezes < 5 && !isRefused(); freezes++) {
      await load.until(() => processes.isBusy(frozen));
      const thaw = processes.freeze(frozen);
      await expect.poll(holdsJob, patient).toBe(false);
      const started = processes.said("started", frozen).length;
      thaw();
      await load.until(() => processes.said("started", frozen).length > started + 2);
    }
    expect(isRefused()).toBe(true);
    await load.check();
  }, 120_000);

  it("do the same on three nodes when a worker and the leader are killed", async () => {
    await using nodes = await NodeProcesses.of(3);
    await nodes.found([1, 2, 3]);
    await using processes = new JobProcesses({ store: nodes.addresses(), ...BUSY });
    const [victim, survivor] = await Promise.all([1, 2, 3].map(() => processes.start()));
    await using client = await connect(nodes.addresses(), { timeoutMs: patient.timeout });
    const load = new GroupedLoad(client, processes);
    await load.jobs.configure({ concurrency: LIMIT });
    await load.kill(victim!);
    await load.until(() => processes.isBusy(survivor!));
    nodes.signal((await client.getLeaderId())!, "SIGKILL");
    await load.run(20);
    await load.check();
  }, 120_000);

  it("fail a job that always kills its process, and complete the others", async () => {
    const store = sharedStore();
    await using engine = await SharedEngine.start(store);
    await using processes = new JobProcesses({ store, concurrency: 1, ttlMs: 60_000, workMs: 1 });
    const jobs = queue<{ isFatal: boolean }>(engine.client(), "work");
    const ids = ["1", "2", "fatal", "3", "4"];
    await jobs.addMany(
      ids.map((id) => ({ id, data: { isFatal: id === "fatal" }, attempts: 2, backoff })),
    );
    for (const _ of [1, 2]) await ended(await processes.start());
    await processes.start();
    await expect.poll(() => jobs.counts()).toMatchObject({ completed: 4, failed: 1, active: 0 });
    expect(await jobs.get("fatal")).toMatchObject({ state: "failed", attempts: 2 });
    expect(processes.said("started").filter(({ id }) => id === "fatal")).toHaveLength(2);
  });

  it("take the jobs that a busy or a frozen process would have preferred", async () => {
    const store = sharedStore();
    await using engine = await SharedEngine.start(store);
    // No lease ends during this test, so both slow workers keep their share.
    await using processes = new JobProcesses({ store, concurrency: 1, ttlMs: 600_000, workMs: 1 });
    const jobs = queue(engine.client(), "work");
    await jobs.add({});
    const busy = await processes.start({ workMs: "until SIGTERM" });
    await expect.poll(() => processes.isBusy(busy)).toBe(true);
    const frozen = await processes.start();
    await jobs.result((await jobs.add({})).id, { timeoutMs: 15_000 });
    processes.freeze(frozen);
    await processes.start();

    await jobs.addMany(Array.from({ length: 60 }, () => ({ data: {} })));
    await expect.poll(() => jobs.counts()).toMatchObject({ waiting: 0, active: 1, completed: 61 });
    for (let single = 0; single < 10; single++) {
      await jobs.result((await jobs.add({})).id, { timeoutMs: 15_000 });
    }
  });

  it.each(["host", "guest"])("finish their jobs when the engine closes in a %s", async (role) => {
    const store = sharedStore();
    await using processes = new JobProcesses({ store, ...BUSY, workMs: "until SIGTERM" });
    const host = role === "host" ? await processes.start() : undefined;
    await using engine = await SharedEngine.start(store);
    const worker = host ?? (await processes.start());
    expect(engine.host?.pid === worker.pid).toBe(role === "host");
    const jobs = queue(engine.client(), "work");
    await jobs.addMany(["1", "2", "3"].map((id) => ({ id, data: {} })));
    await expect.poll(() => processes.said("started")).toHaveLength(2);

    expect(await ended(worker, "SIGTERM")).toBe(0);
    expect(await jobs.counts()).toMatchObject({ completed: 2, waiting: 1, active: 0 });
    for (const id of ["1", "2"])
      expect(await engine.client().getString(`done/${id}`)).toBe(`${id} `);
    expect(await jobs.get("3")).toMatchObject({ state: "waiting", attempts: 0 });
    expect([...processes.said("error"), ...processes.stderr]).toEqual([]);
  });
});
