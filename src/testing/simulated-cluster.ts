import { EngineError } from "../base/errors.ts";
import { checkOptionNames } from "../base/unknown-option.ts";
import { isArray } from "../client/api/arguments/checks.ts";
import { checkNoOptions, hasOptions, rejectOptions } from "../client/api/arguments/no-options.ts";
import type { ConnectOptions } from "../client/connections/connect-options.ts";
import { connectLazilyOver } from "../client/remote/connect.ts";
import type { RemoteClient } from "../client/remote/remote-client.ts";
import type { RoleKind } from "../raft/effects.ts";
import { SimulatedTransport } from "../simulator/client/simulated-transport.ts";
import type { SimulatedNode } from "../simulator/cluster/simulated-node.ts";
import type { Prng } from "../simulator/prng.ts";
import type { FaultCounts, FaultNow } from "./faults/faults.ts";
import { SimulatedClock } from "./simulated-clock.ts";
import type { Simulation } from "./simulation.ts";

/** A node id (starting from 1), the current leader, or any running follower. */
export type NodeTarget = number | "leader" | "follower";

/** The current state of a simulated node. */
export interface SimulatedNodeView {
  /** The node's id, starting from 1. */
  readonly id: number;
  /** The node's address on the simulated network. */
  readonly address: string;
  /** Whether the node's process is running. It may still be recovering. */
  readonly running: boolean;
  /** The node's Raft role, or `undefined` while it is down or recovering. */
  readonly role: RoleKind | undefined;
}

/** Options for `SimulatedCluster.client`. */
export interface SimulatedClientOptions extends Omit<ConnectOptions, "signal"> {
  /**
   * The id of the node whose machine the client runs on, so that partitions affect both alike. By
   * default, the client can reach every node.
   */
  readonly at?: number;
}

/** A message's jitter practically never exceeds this multiple of the mean. */
const noticedJitters = 20;

/** Controls the cluster of a simulated test. */
export class SimulatedCluster {
  /** Virtual time. Use it in the code under test instead of `setTimeout` and `Date`. */
  readonly clock: SimulatedClock;
  /** Seeded random numbers. Use them in the code under test instead of `Math.random`. */
  readonly random: Prng;
  readonly #simulation: Simulation;
  #clients = 0;

  constructor(simulation: Simulation) {
    this.#simulation = simulation;
    this.clock = new SimulatedClock(simulation.cluster.world);
    this.random = simulation.random.split("test");
  }

  /** The seed of this simulation. */
  get seed(): number {
    return this.#simulation.options.seed;
  }

  /** A hash of all events so far. Identical runs have identical hashes. */
  get hash(): string {
    return this.#simulation.cluster.world.trace.hash;
  }

  /** The number of faults injected so far, by class. */
  get faults(): FaultCounts {
    return this.#simulation.faults.counts;
  }

  /** The current state of each node. */
  get nodes(): readonly SimulatedNodeView[] {
    return this.#nodes.map(viewOf);
  }

  /** The id of the leader, or `undefined` if no leader is ready to serve. */
  get leader(): number | undefined {
    const { leader } = this.#simulation.cluster;
    return leader?.driver?.status().leaderReady === true ? leader.id : undefined;
  }

  /** Creates a client that behaves as it would on a real network. */
  client(options: SimulatedClientOptions = {}): RemoteClient {
    const { at = 0, ...connectOptions } = options;
    if (at !== 0) this.#node(at);
    this.#clients += 1;
    const name = `client ${this.#clients}`;
    const random = this.#simulation.random.split(name);
    const { cluster } = this.#simulation;
    const transport = new SimulatedTransport({ cluster, name, place: at, random });
    const ports = { transport, clock: this.clock, random };
    const addresses = this.#nodes.map(({ address }) => address);
    return connectLazilyOver(ports, addresses, connectOptions);
  }

  /** Advances virtual time by `durationMs` milliseconds. */
  advance(durationMs: number, ...extra: []): Promise<void> {
    if (hasOptions(extra)) return rejectOptions("advance", extra);
    return this.clock.sleep(durationMs);
  }

  /** Advances virtual time until `condition` is true. Rejects after `withinMs`. */
  async until(condition: () => boolean, withinMs = 60_000, ...extra: []): Promise<void> {
    checkNoOptions("until", extra);
    const deadlineMs = this.clock.nowMs() + withinMs;
    while (!condition()) {
      if (this.clock.nowMs() >= deadlineMs) {
        throw new Error(`the condition did not become true within ${withinMs} ms: ${condition}`);
      }
      await this.clock.sleep(untilStepMs);
    }
  }

  /**
   * Kills a node as `kill -9` would. With `"power"`, simulates a power failure, which also loses
   * unsynced data. The node stays down until `restart` or `heal`. Resolves to the node's id once
   * its connections have closed, which takes a few milliseconds of virtual time.
   */
  async crash(
    target: NodeTarget,
    how: "process" | "power" = "process",
    ...extra: []
  ): Promise<number> {
    checkNoOptions("crash", extra);
    const node = await this.#resolve(target);
    this.#simulation.faults.count("crash", `crash of node ${node.id} (${how})`);
    node.crash(how);
    const { latencyMs, jitterMs } = this.#simulation.options.plan.network;
    await this.advance(latencyMs + noticedJitters * jitterMs);
    return node.id;
  }

  /** Starts a node that is down. */
  restart(id: number, ...extra: []): void {
    checkNoOptions("restart", extra);
    this.#node(id).start();
  }

  /** Freezes a node like a long GC pause. Resolves to its id as soon as the pause starts. */
  async pause(target: NodeTarget, durationMs: number, ...extra: []): Promise<number> {
    checkNoOptions("pause", extra);
    const node = await this.#resolve(target);
    this.#simulation.faults.count("pause", `pause of node ${node.id} for ${durationMs} ms`);
    node.process?.pause(durationMs);
    return node.id;
  }

  /** Disconnects a node and the clients on its machine from other nodes. Resolves to its id. */
  async isolate(target: NodeTarget, ...extra: []): Promise<number> {
    checkNoOptions("isolate", extra);
    const { id } = await this.#resolve(target);
    this.partition([id]);
    return id;
  }

  /** Cuts all connections between these groups of nodes. Unlisted nodes form one more group. */
  partition(...groups: readonly (readonly number[])[]): void {
    for (const group of groups) {
      checkNoOptions("partition", [group]);
      isArray(group, "partition", "each group");
    }
    const { cluster, faults } = this.#simulation;
    for (const id of groups.flat()) this.#node(id);
    const groupOf = (id: number) => groups.findIndex((group) => group.includes(id));
    faults.count("partition", `partition into ${JSON.stringify(groups)} and the rest`);
    for (const { id: from } of this.#nodes) {
      for (const { id: to } of this.#nodes) {
        if (groupOf(from) !== groupOf(to)) cluster.network.cut(from, to);
      }
    }
  }

  /** Injects a fault now, which later ends on its own. A `target` of 0 means the leader. */
  inject(fault: FaultNow): void {
    checkOptionNames("inject", fault, Object.keys(faultFields));
    this.#simulation.faults.inject(fault);
  }

  /**
   * Repairs all connections and disks, starts all nodes, and stops random faults. The cluster then
   * needs a few election timeouts to recover.
   */
  heal(...extra: []): void {
    checkNoOptions("heal", extra);
    this.#simulation.faults.heal();
  }

  /** Adds a line to the events in the failure report. The line also affects `hash`. */
  note(text: string, ...extra: []): void {
    checkNoOptions("note", extra);
    this.#simulation.cluster.world.note(`note: ${text}`, 0, 0);
  }

  get #nodes(): readonly SimulatedNode[] {
    return this.#simulation.cluster.nodes;
  }

  #node(id: number): SimulatedNode {
    const node = this.#nodes[id - 1];
    if (node !== undefined) return node;
    throw new EngineError(
      "INVALID_REQUEST",
      `there is no node ${id}: ids range from 1 to ${this.#nodes.length}`,
    );
  }

  /** Finds the target node, waiting for a leader or follower if necessary. */
  async #resolve(target: NodeTarget): Promise<SimulatedNode> {
    if (typeof target === "number") return this.#node(target);
    const find = () => (target === "leader" ? this.leader : this.#follower());
    await this.until(() => find() !== undefined);
    return this.#node(find()!);
  }

  #follower(): number | undefined {
    return this.#nodes.find(({ driver }) => driver?.status().role === "follower")?.id;
  }
}

function viewOf({ id, address, process, driver }: SimulatedNode): SimulatedNodeView {
  return { id, address, running: process !== undefined, role: driver?.status().role };
}

const untilStepMs = 10;

type FieldOf<Union> = Union extends unknown ? keyof Union : never;
/** The compiler asks for the fields of a new kind of fault. */
const faultFields: Record<FieldOf<FaultNow>, true> = {
  ...{ kind: true, target: true, how: true, downMs: true, during: true },
  ...{ all: true, swaps: true, durationMs: true, shape: true, side: true },
  ...{ rate: true, from: true, to: true, factor: true, byMs: true },
  ...{ roomBytes: true, operation: true, state: true, events: true, afterMs: true },
  ...{ level: true, whileRunning: true, awaitsWitnesses: true, hidesWitnesses: true, among: true },
  ...{ action: true, choice: true, status: true, version: true, isImpatient: true },
  ...{ atElection: true, pulls: true },
};
