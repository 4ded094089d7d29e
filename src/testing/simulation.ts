import { Cluster } from "../simulator/cluster/cluster.ts";
import type { CreateMachine } from "../simulator/cluster/node-setup.ts";
import { Prng } from "../simulator/prng.ts";
import type { ClusterPlan } from "../simulator/swarm/plan.ts";
import { Faults } from "./faults/faults.ts";
import { failureReport } from "./report.ts";
import type { ResolvedSimulation } from "./simulate-options.ts";
import { SimulationError } from "./simulation-error.ts";
import type { SimulationResult } from "./simulation-result.ts";

type Outcome =
  { readonly kind: "pending" | "done" } | { readonly kind: "failed"; readonly error: unknown };

/** One simulation run, with its cluster, faults and limits. */
export class Simulation {
  readonly options: ResolvedSimulation;
  readonly cluster: Cluster<ClusterPlan>;
  readonly faults: Faults;
  readonly random: Prng;

  constructor(options: ResolvedSimulation, createMachine: CreateMachine) {
    this.options = options;
    this.cluster = new Cluster(options.plan, createMachine);
    this.random = new Prng(options.seed, 2);
    this.faults = new Faults(this.cluster, this.random.split("faults"));
    const { world } = this.cluster;
    const checkInvariants = world.afterEvent;
    world.afterEvent = () => {
      checkInvariants?.();
      if (world.events >= options.eventsMax) world.stop();
    };
  }

  /**
   * Starts the cluster and the faults, then runs `test` to completion in virtual time.
   *
   * @throws SimulationError if the test throws or exceeds its limits, or an invariant is violated
   */
  async run(test: () => unknown): Promise<SimulationResult> {
    for (const node of this.cluster.nodes) node.start();
    await this.#within("the first leader", leaderElectionTimeouts * this.#electionTimeoutMs, () =>
      this.cluster.nodes.some((node) => node.driver?.status().leaderReady === true),
    );
    this.faults.begin(this.options.faults);
    let outcome: Outcome = { kind: "pending" };
    (async () => await test())().then(
      () => {
        outcome = { kind: "done" };
      },
      (error: unknown) => {
        outcome = { kind: "failed", error };
      },
    );
    const hasEnded = () => outcome.kind !== "pending";
    await this.#within("the test to finish", this.options.virtualMsMax, hasEnded);
    this.#throwFailure(outcome);
    return this.#result();
  }

  async #within(what: string, withinMs: number, done: () => boolean): Promise<void> {
    const { world, witness } = this.cluster;
    // An exception in a callback would crash a real process, so it fails the simulation.
    const ended = await world.run(world.nowMs + withinMs, done).catch((error: unknown) => {
      throw this.failure(messageOf(error), error);
    });
    const { violation } = witness;
    if (violation !== undefined) throw this.failure(`${violation.rule}: ${violation.message}`);
    if (!ended) throw this.failure(this.#whyNotEnded(what, withinMs));
  }

  #whyNotEnded(what: string, withinMs: number): string {
    const { world } = this.cluster;
    const { eventsMax } = this.options;
    if (world.events >= eventsMax) {
      return (
        `gave up waiting for ${what} after ${eventsMax} simulated events (eventsMax); check ` +
        "for a busy loop, or raise the limit"
      );
    }
    if (world.pending === 0) {
      return `stuck waiting for ${what}: no simulated events are left, so it depends on something outside the simulation`;
    }
    return (
      `timed out waiting for ${what} after ${Math.round(withinMs)} ms of virtual time ` +
      "(virtualMsMax); check for a promise that never settles, and note that real timers and " +
      "I/O are not simulated"
    );
  }

  #throwFailure(outcome: Outcome): void {
    if (outcome.kind !== "failed") return;
    throw this.failure(messageOf(outcome.error), outcome.error);
  }

  failure(reason: string, cause?: unknown): SimulationError {
    const report = failureReport(this, reason);
    return new SimulationError({ seed: this.options.seed, reason, report, cause });
  }

  #result(): SimulationResult {
    const { world, network } = this.cluster;
    const { sent, lost, cut, duplicated } = network.counters;
    return {
      seed: this.options.seed,
      hash: world.trace.hash,
      events: world.events,
      virtualMs: world.nowMs,
      faults: this.faults.counts,
      messages: { sent, lost, cut, duplicated },
    };
  }

  get #electionTimeoutMs(): number {
    return this.options.plan.raft.electionTimeoutMs;
  }
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/**
 * Time limit for the first election, in election timeouts. This many split votes in a row never
 * happen.
 */
const leaderElectionTimeouts = 60;
