// @group long
import { expect, it } from "vitest";
import { isEngineError } from "../../src/base/errors.ts";
import { transact } from "../../src/coordination/index.ts";
import { queue } from "../../src/jobs/index.ts";
import { type SimulatedCluster, simulateSeeds } from "../../src/testing/index.ts";
import { seed } from "../../tools/checks/seed.ts";
import { slowRepeats } from "../../tools/checks/thorough.ts";
import { type Judge, timeOf } from "../../tools/faults/applications/tenants/evidence.ts";
import type { CallEnd, Site } from "../../tools/faults/applications/tenants/site.ts";
import { drawTenantPlan } from "../../tools/faults/applications/tenants/tenant-plan.ts";
import { QUIET_MS, Tenants } from "../../tools/faults/applications/tenants/tenants.ts";
import { CLUSTER_FAULTS, forever, numbers } from "./queue-bed.ts";

const actionsMs = 10_000;
/** After the cluster has healed, leases may still expire, and chores back off. */
const recoveryMs = 12_000;
/** A transaction of a dead client keeps its turn for a while, and holds up those that conflict with it. */
const turnMs = 2_000;

/** A client on the machine of a node, which stands for a process. */
class ClientSite implements Site {
  readonly library = { queue, transact, isEngineError };
  readonly client;
  readonly random;
  endedAt = Number.POSITIVE_INFINITY;
  readonly #stage: Stage;
  readonly #node: number;

  constructor(
    readonly name: string,
    stage: Stage,
    node: number,
  ) {
    this.client = stage.cluster.client({ at: node });
    this.random = stage.cluster.random.split(name);
    this.#stage = stage;
    this.#node = node;
  }

  get isRunning(): boolean {
    return this.endedAt === Number.POSITIVE_INFINITY;
  }

  get stoppedAt(): number {
    return this.endedAt;
  }

  now(): number {
    return this.#stage.cluster.clock.wallMs();
  }

  async sleep(delayMs: number): Promise<void> {
    await this.#stage.cluster.advance(delayMs);
    if (!this.isRunning) await forever();
  }

  start(work: () => Promise<void>): void {
    work().catch((error: unknown) => this.#stage.findings.push(`${this.name} throws ${error}`));
  }

  async attempt(
    what: string,
    call: Promise<unknown>,
    refusals: readonly string[],
  ): Promise<CallEnd> {
    const stage = this.#stage;
    const sentAt = this.now();
    try {
      await call;
      return { outcome: "done" };
    } catch (error) {
      if (!isEngineError(error)) throw error;
      const isExcused = !this.isRunning || sentAt < stage.recoveredAt;
      if (!isExcused && !refusals.includes(error.code))
        stage.findings.push(`${what} fails with ${error}`);
      return { outcome: error.outcome, code: error.code };
    }
  }

  kill(afterMs: number): void {
    const stage = this.#stage;
    if (stage.isCalm) return;
    stage.cluster.clock.setTimer(afterMs, () => {
      if (!this.isRunning) return;
      this.note("is killed");
      this.endedAt = this.now();
      this.start(() => this.client.close());
      stage.tenants.journal.disturbances.push({ from: this.endedAt, to: this.endedAt + turnMs });
      stage.cluster.clock.setTimer(this.random.logUniform(1, 4_000), () => stage.spawn(this.#node));
    });
  }

  note(text: string): void {
    if (process.env.TRACE) process.stderr.write(`${timeOf(this.now())}  ${this.name}: ${text}\n`);
  }
}

/** Runs the tenants' program beside each node. The processes are killed, and the cluster has faults for a while. */
class Stage implements Judge {
  readonly findings: string[] = [];
  readonly tenants: Tenants;
  readonly recoveredAt: number;
  isCalm = false;
  readonly #plan;
  readonly #faultsMs: number;
  readonly #sites: ClientSite[] = [];

  constructor(
    readonly cluster: SimulatedCluster,
    readonly counts: Map<string, number>,
  ) {
    const random = cluster.random.split("tenants");
    const terms = { fromMs: 500, toMs: actionsMs, actions: 14, faultsAtMs: [] };
    const now = cluster.clock.wallMs();
    this.#plan = drawTenantPlan(random, { ...terms, mayFillStore: false });
    this.#faultsMs = random.pick([0, actionsMs / 2, actionsMs]);
    this.tenants = new Tenants(this.#plan, random, this);
    this.recoveredAt = now + (this.#faultsMs === 0 ? 1_000 : this.#faultsMs + recoveryMs);
    this.tenants.journal.disturbances.push({ from: now, to: this.recoveredAt });
  }

  async play(): Promise<void> {
    const { cluster, tenants } = this;
    const { clock, random } = cluster;
    clock.setTimer(this.#faultsMs, () => cluster.heal());
    for (const at of numbers(3)) this.spawn(at + 1);
    for (const { atMs, action } of this.#plan.actions)
      clock.setTimer(atMs, () => tenants.act(action));
    for (const _ of numbers(random.between(0, 3)))
      clock.setTimer(random.uniform(0, actionsMs), () => random.pick(this.#sites).kill(0));
    await cluster.advance(actionsMs);
    this.isCalm = true;
    await cluster.advance(Math.max(QUIET_MS, this.recoveredAt + 3_000 - clock.wallMs()));
    await tenants.finish(new ClientSite("the last process", this, 0));
  }

  spawn(node: number): void {
    const site = new ClientSite(`process ${this.#sites.length + 1}`, this, node);
    this.#sites.push(site);
    site.start(() => this.tenants.join(site));
  }

  report(rule: string, message: string): void {
    this.findings.push(`breaks ${rule}: ${message}`);
  }

  count(what: string): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + 1);
  }
}

// `npm run faults -- applications --tenants` runs the same program and model in whole processes.
// Set D_ENGINE_SEED and TRACE to see what happens in one seed.
it("keeps group limits, schedules, deadlines and hooks exact under faults", async () => {
  const counts = new Map<string, number>();
  const seeds = { from: seed, to: seed + slowRepeats(18) - 1 };
  const options = { ...seeds, faults: CLUSTER_FAULTS, electionTimeoutMs: 200 };
  await simulateSeeds(options, async (cluster) => {
    const stage = new Stage(cluster, counts);
    await stage.play();
    expect(stage.findings.join("\n")).toBe("");
  });
  expect(counts.get("completed jobs")).toBeGreaterThan(0);
});
