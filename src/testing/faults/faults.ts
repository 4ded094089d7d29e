import type { Cluster } from "../../simulator/cluster/cluster.ts";
import type { Prng } from "../../simulator/prng.ts";
import { drawFault } from "../../simulator/swarm/draw-plan.ts";
import { FaultInjector } from "../../simulator/swarm/inject-faults.ts";
import type { ClusterPlan, Fault } from "../../simulator/swarm/plan.ts";
import { FAULT_CLASSES, type FaultClass, faultClassOf, faultKinds } from "./fault-class.ts";

export interface InjectedFault {
  /** Virtual time since the start of the simulation. */
  readonly atMs: number;
  readonly what: string;
}

/** The number of injected faults in each class. */
export type FaultCounts = Readonly<Record<FaultClass, number>>;

/** A fault for `SimulatedCluster.inject`: any recoverable kind, without a start time. */
export type FaultNow =
  Exclude<Fault, { readonly kind: "bitFlip" }> extends infer One
    ? One extends Fault
      ? Omit<One, "atMs">
      : never
    : never;

/** Injects and records the faults of one simulation, both random and requested by the test. */
export class Faults {
  readonly injected: InjectedFault[] = [];
  readonly #counts = Object.fromEntries(FAULT_CLASSES.map((name) => [name, 0])) as Record<
    FaultClass,
    number
  >;
  readonly #cluster: Cluster<ClusterPlan>;
  readonly #random: Prng;
  #injector: FaultInjector;
  #drawing = false;

  constructor(cluster: Cluster<ClusterPlan>, random: Prng) {
    this.#cluster = cluster;
    this.#random = random;
    this.#injector = new FaultInjector(cluster);
  }

  get counts(): FaultCounts {
    return { ...this.#counts };
  }

  /**
   * Starts injecting random faults of these classes. Each class occurs once early on and then at
   * its own random rate, so that seeds differ in their mix of faults.
   */
  begin(classes: readonly FaultClass[]): void {
    this.#drawing = true;
    const { electionTimeoutMs } = this.#cluster.plan.raft;
    for (const name of classes) {
      const random = this.#random.split(name);
      const gapMs = electionTimeoutMs * random.logUniform(...gapElectionTimeouts);
      this.#scheduleNext(
        name,
        random,
        random.uniform(0, firstElectionTimeouts * electionTimeoutMs),
        gapMs,
      );
    }
  }

  inject(fault: FaultNow): void {
    this.count(faultClassOf(fault.kind), describe(fault));
    this.#injector.plan([{ ...fault, atMs: 0 } as Fault]);
  }

  /** Records a fault without injecting it. */
  count(name: FaultClass, what: string): void {
    this.#counts[name] += 1;
    this.injected.push({ atMs: this.#cluster.world.nowMs, what });
  }

  /** Ends all active faults and stops injecting random ones. */
  heal(): void {
    this.#drawing = false;
    this.#injector.heal([]);
    this.injected.push({ atMs: this.#cluster.world.nowMs, what: "all faults healed" });
    this.#injector = new FaultInjector(this.#cluster);
  }

  #scheduleNext(name: FaultClass, random: Prng, delayMs: number, gapMs: number): void {
    this.#cluster.world.schedule(delayMs, () => {
      if (!this.#drawing) return;
      const { plan } = this.#cluster;
      const scope = {
        nodes: plan.voters + plan.learners,
        electionTimeoutMs: plan.raft.electionTimeoutMs,
      };
      const fault = drawFault(random, random.pick(faultKinds[name]), 0, scope);
      this.inject(fault as FaultNow); // No class includes `bitFlip`.
      this.#scheduleNext(name, random, random.exponential(gapMs), gapMs);
    });
  }
}

/** Range for the mean interval between two faults of a class, in election timeouts. */
const gapElectionTimeouts = [2, 20] as const;
/** Every class has its first fault within this many election timeouts. */
const firstElectionTimeouts = 3;

function describe(fault: FaultNow): string {
  const details = Object.entries(fault)
    .filter(([name]) => name !== "kind" && name !== "atMs")
    .map(([name, value]) => `${name} ${describeValue(name, value)}`);
  return `${fault.kind} (${details.join(", ")})`;
}

function describeValue(name: string, value: unknown): string {
  if (name === "target" && value === 0) return "leader";
  return typeof value === "number" ? String(Number(value.toPrecision(4))) : String(value);
}
