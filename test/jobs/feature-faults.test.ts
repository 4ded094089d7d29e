// @group long
import { expect, it } from "vitest";
import { transact } from "../../src/coordination/index.ts";
import * as jobs from "../../src/jobs/index.ts";
import { type SimulatedCluster, simulateSeeds } from "../../src/testing/index.ts";
import { seed } from "../../tools/checks/seed.ts";
import { repeats } from "../../tools/checks/thorough.ts";
import { Actor } from "../../tools/faults/chaos/jobs/features/actor.ts";
import type {
  FeatureEntry,
  FeatureEvent,
} from "../../tools/faults/chaos/jobs/features/feature-events.ts";
import {
  drawFeaturePlan,
  type Fault,
} from "../../tools/faults/chaos/jobs/features/feature-plan.ts";
import { FeatureRound, type Stage } from "../../tools/faults/chaos/jobs/features/feature-round.ts";
import type { Site } from "../../tools/faults/chaos/jobs/features/script-run.ts";
import type { Calls } from "../../tools/harness/index.ts";
import { CLUSTER_FAULTS, forever, numbers } from "./queue-bed.ts";

/** Some seeds make little progress under cluster faults, and would take too long without an end to them. */
const clusterFaultsMs = 15_000;

/** An actor with a client of its own, like another process. */
class SimulatedProcess implements Calls<Actor> {
  readonly id: number;
  readonly #client;
  readonly #actor: Actor;
  readonly #cluster: SimulatedCluster;
  #isDead = false;
  #stalledUntilMs = 0;

  constructor(stage: SimulatedStage, id: number, node: number) {
    const site: Site = {
      jobs,
      worker: id,
      write: (event) => void (this.#isDead || stage.write(event)),
      sleep: (delayMs) => this.#sleep(delayMs),
      isRepaired: () => stage.isRepaired,
    };
    this.id = id;
    this.#cluster = stage.cluster;
    this.#client = stage.cluster.client({ at: node });
    this.#actor = new Actor({ client: this.#client, site, transact });
  }

  readonly call: Calls<Actor>["call"] = async (name, ...args): Promise<never> =>
    (await Reflect.apply(this.#actor[name], this.#actor, args)) as never;

  /** Holds up the handlers, which then continue as if they still had their jobs. */
  stall(forMs: number): void {
    this.#stalledUntilMs = this.#cluster.clock.nowMs() + forMs;
  }

  async kill(): Promise<void> {
    this.#isDead = true;
    await this.#client.close();
  }

  async #sleep(delayMs: number): Promise<void> {
    const cluster = this.#cluster;
    await cluster.advance(Math.max(delayMs, this.#stalledUntilMs - cluster.clock.nowMs()));
    if (this.#isDead) await forever();
  }
}

/** Each worker shares a machine with one node, so partitions cut it off as well. */
class SimulatedStage implements Stage {
  readonly pollMs = 10;
  readonly quietMsMax = 40_000;
  isRepaired = false;
  readonly #observer: SimulatedProcess;
  readonly #workers: SimulatedProcess[];
  readonly #entries: FeatureEntry[] = [];
  #processes = 0;

  constructor(
    readonly cluster: SimulatedCluster,
    workers: number,
  ) {
    this.#observer = this.#spawn(0);
    this.#workers = numbers(workers).map((at) => this.#spawn(at + 1));
    cluster.clock.setTimer(clusterFaultsMs, () => cluster.heal());
  }

  now(): number {
    return this.cluster.clock.nowMs();
  }

  sleep(delayMs: number): Promise<void> {
    return this.cluster.advance(delayMs);
  }

  write(event: FeatureEvent): void {
    this.#entries.push({ ...event, pid: 0, atMs: this.now() });
  }

  read(): FeatureEntry[] {
    return this.#entries.splice(0);
  }

  actor(at?: number): SimulatedProcess {
    return at === undefined ? this.#observer : this.#workers[at]!;
  }

  workerIds(): number[] {
    return this.#workers.map(({ id }) => id);
  }

  async findHost(): Promise<number | undefined> {
    const { leader } = this.cluster;
    return leader === undefined ? undefined : (leader - 1) % this.#workers.length;
  }

  async strike({ kind, target, forMs }: Fault, at: number): Promise<void> {
    const { cluster } = this;
    const victim = this.actor(at);
    if (kind === "freeze" || kind === "block") {
      victim.stall(forMs);
      return await cluster.advance(forMs);
    }
    if (kind === "restart") await victim.call("closeWorkers", forMs);
    const node = kind === "kill" && target === "host" ? await cluster.crash("leader") : undefined;
    await victim.kill();
    if (node !== undefined && !cluster.nodes[node - 1]!.running) cluster.restart(node);
    this.#workers[at] = this.#spawn(at + 1);
  }

  calm(): void {
    this.cluster.heal();
  }

  repair(): void {
    this.isRepaired = true;
  }

  #spawn(node: number): SimulatedProcess {
    return new SimulatedProcess(this, ++this.#processes, node);
  }
}

// The round `features` of `npm run faults -- job-faults`, on a smaller scale.
it("keeps steps, signals, children and hooks exact under faults", async () => {
  const seeds = { from: seed, to: seed + repeats(2) - 1 };
  const options = { ...seeds, faults: CLUSTER_FAULTS, electionTimeoutMs: 400 };
  await simulateSeeds(options, async (cluster) => {
    const plan = drawFeaturePlan({ seed: cluster.seed, round: "features", scale: "simulated" });
    const stage = new SimulatedStage(cluster, plan.workers.length);
    const { summary, failures } = await new FeatureRound(plan, stage).run();
    expect(failures.join("\n"), `${summary}\n${failures.join("\n")}\n`).toBe("");
  });
});
