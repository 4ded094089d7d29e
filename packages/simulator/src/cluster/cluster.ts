import {
  LOG_ORIGIN,
  type LogIndex,
  type Member,
  type Message,
  type NodeId,
  type RaftStatus,
  resolveRaftOptions,
} from "@d-engine/core";
import { DRIVER_DEFAULTS, type GivenAddress } from "@d-engine/node";
import type { DiskContents } from "@d-engine/storage/testing";
import { AppliedOnce } from "../checkers/c2-applied-once.js";
import { EqualStores } from "../checkers/equal-stores.js";
import { oneLeaderATerm } from "../checkers/i1-one-leader-a-term.js";
import { leaderOnlyAppends } from "../checkers/i2-leader-only-appends.js";
import { logMatching } from "../checkers/i3-log-matching.js";
import { leaderCompleteness } from "../checkers/i4-leader-completeness.js";
import { stateMachineSafety } from "../checkers/i5-state-machine-safety.js";
import { nothingGoesBack } from "../checkers/i6-nothing-goes-back.js";
import { durableOnAMajority } from "../checkers/i7-durable-on-a-majority.js";
import { oneChange } from "../checkers/i8-one-change.js";
import { nodeInvariants } from "../checkers/i9-node-invariants.js";
import { nothingUnsyncedIsTold } from "../checkers/i11-nothing-unsynced-is-told.js";
import { EqualStates } from "../checkers/i12-equal-states.js";
import { OneDirectoryAMember } from "../checkers/i13-one-directory-a-member.js";
import { quorumKept } from "../checkers/i14-quorum-kept.js";
import { noLongTurn } from "../checkers/no-long-turn.js";
import { NodeMirror } from "../checkers/node-mirror.js";
import { Roster } from "../checkers/roster.js";
import { Witness } from "../checkers/witness.js";
import { NodeDisk } from "../disk/node-disk.js";
import { Network } from "../network/network.js";
import { Prng } from "../prng.js";
import type { ClusterPlan, Plan } from "../swarm/plan.js";
import type { Process } from "../world/process.js";
import type { StallProfile } from "../world/process-clock.js";
import { usualPrice } from "../world/turn-cost.js";
import { World } from "../world/world.js";
import { Coverage } from "./coverage.js";
import { ANY_NODE, addressOf } from "./node-outside.js";
import type { CreateMachine, SimulatedNodeSetup } from "./node-setup.js";
import { ObservedStore } from "./observed-store.js";
import { SimulatedNode } from "./simulated-node.js";
import { strangerOf, takesNothingOfStrangers } from "./stranger.js";

/** Machines with copies have numbers from here on, and those of other clusters. */
const twinsFrom = 1_000;
const strangersFrom = 2_000;

/** Many times what the longest run takes. */
const eventsMax = 2_000_000;

/** The production store, whose written values name the attempts that wrote them. */
const createStore: CreateMachine = (_nodeId, watch) => new ObservedStore(watch);

/**
 * All nodes of a plan in one world, each watched by every checker.
 *
 * @typeParam P what it was made from: a whole run's plan, or no more than the cluster itself
 */
export class Cluster<P extends ClusterPlan = Plan> {
  readonly plan: P;
  readonly world = new World();
  readonly random: Prng;
  readonly network: Network;
  readonly witness: Witness;
  readonly coverage = new Coverage();
  readonly appliedOnce = new AppliedOnce();
  readonly oneDirectory = new OneDirectoryAMember();
  readonly equalStates = new EqualStates();
  readonly equalStores = new EqualStores(() => this.world.nowMs);
  /** Node n is at n - 1; the last ones may be no members yet. */
  readonly nodes: readonly SimulatedNode[];
  /** Copies of nodes that run beside them. */
  readonly twins: SimulatedNode[] = [];
  /** Nodes of other clusters. */
  readonly strangers: SimulatedNode[] = [];
  /** The newest stranger at each address that had one. */
  readonly #strangerAt = new Map<string, SimulatedNode>();
  readonly roster: Roster;
  readonly #members: readonly Member[];
  readonly #mirrors = new Map<number, NodeMirror>();
  readonly stalls: StallProfile;
  /** Told of a node's status after each event in it, and of that before. */
  onStepped: ((node: SimulatedNode, status: RaftStatus) => void) | undefined;
  /** Told when a process ended by itself. */
  onNodeEnded: ((node: SimulatedNode) => void) | undefined;
  /** How often somebody was looked for by the name that leads to any node. */
  #named = 0;
  /** The entry that admitted the directory of each process. */
  readonly #admittedBy = new WeakMap<Process, LogIndex | undefined>();
  readonly #touched = new Set<SimulatedNode>();
  readonly #createMachine: CreateMachine;

  constructor(plan: P, createMachine: CreateMachine = createStore) {
    this.plan = plan;
    this.#createMachine = createMachine;
    this.random = new Prng(plan.seed, 1);
    this.network = new Network(this.world, plan.network, this.random.split("network"));
    this.stalls = { chance: plan.stallChance, maxMs: plan.raft.electionTimeoutMs * 3 };
    const members = membersOf(plan);
    this.roster = new Roster({ logId: LOG_ORIGIN, members, outgoingVoters: undefined });
    const mirrors = this.#mirrors;
    this.#members = members;
    this.witness = new Witness([
      oneLeaderATerm(),
      leaderOnlyAppends(),
      logMatching(),
      leaderCompleteness(),
      stateMachineSafety(),
      nothingGoesBack(),
      durableOnAMajority(mirrors),
      oneChange(),
      nodeInvariants(),
      nothingUnsyncedIsTold(),
      this.oneDirectory,
      quorumKept(plan.raft.electionTimeoutMs),
      takesNothingOfStrangers(),
      this.appliedOnce,
      this.equalStores,
    ]);
    const machines = members.length + (plan.spares ?? 0);
    this.nodes = Array.from({ length: machines }, (_, at) =>
      this.#makeNode(at + 1, members, mirrors),
    );
    this.network.onSend = (process, envelope) => {
      this.coverage.sent(envelope.message);
      this.witness.sending(mirrors.get(process.nodeId)!, envelope);
    };
    this.network.onMistaken = (process, message) => {
      this.witness.report("identity", `node ${process.nodeId} ${message}`);
    };
    this.network.onAccepted = (from, to, message) => this.#accepted(from, to, message);
    this.world.afterEvent = () => this.#check();
  }

  node(id: number): SimulatedNode {
    return this.nodes[id - 1]!;
  }

  /**
   * Starts a copy of a node's volume on a machine of its own, with the same settings. Nobody has its address;
   * it calls the others.
   */
  addTwin(node: SimulatedNode, volume: DiskContents): void {
    const id = twinsFrom + this.twins.length;
    const twin = this.#makeNode(id, this.#members, this.#mirrors, node.id);
    twin.setBack(volume);
    this.twins.push(twin);
    node.hasTwin = true;
    this.world.note("twin", node.id, id);
    twin.start();
  }

  /** The address of a node leads to a new node of another cluster, until that one ends. */
  addStranger(node: SimulatedNode): SimulatedNode {
    const id = strangersFrom + this.strangers.length;
    const setup = this.#setupOf(id, this.#members, new Map());
    const stranger = new SimulatedNode(strangerOf(setup, node.address, this.witness));
    this.strangers.push(stranger);
    this.#strangerAt.set(node.address, stranger);
    this.world.note("stranger", node.id, id);
    this.coverage.add("address led to another cluster");
    stranger.start();
    return stranger;
  }

  /**
   * What clients are given: where the nodes are, and a name that leads to any. Who knows addresses alone cannot
   * find members that have all moved while it was cut off.
   */
  get endpoints(): readonly string[] {
    return [...this.nodes.map(({ address }) => address), ANY_NODE];
  }

  #nextRunning(): SimulatedNode | undefined {
    const running = this.nodes.filter(({ program }) => program !== undefined);
    this.#named += 1;
    return running[this.#named % running.length];
  }

  /** Who is found at an address at this moment; a node that does not run is found, too. */
  nodeAt(address: string): SimulatedNode | undefined {
    const stranger = this.#strangerAt.get(address);
    if (stranger?.process !== undefined) return stranger;
    if (address === ANY_NODE) return this.#nextRunning();
    return this.nodes.find((node) => node.address === address);
  }

  /** Where the others are at this moment, as somebody writes it into the settings of a node. */
  #addressesFor(id: number): readonly GivenAddress[] {
    const others = this.nodes.filter((node) => node.id !== id && node.isEnrolled);
    return others.map((node) => ({ id: node.id as NodeId, address: node.address }));
  }

  /** Whether a command of a client was ever committed. */
  get isFounded(): boolean {
    return this.equalStores.journal.length > 0;
  }

  /** The node that leads in the highest term, if any; in a partition others may lead too. */
  get leader(): SimulatedNode | undefined {
    let best: SimulatedNode | undefined;
    let bestTerm = -1;
    for (const node of this.nodes) {
      const status = node.driver?.status();
      if (status?.role !== "leader" || status.term <= bestTerm) continue;
      best = node;
      bestTerm = status.term;
    }
    return best;
  }

  #makeNode(
    id: number,
    members: readonly Member[],
    mirrors: Map<number, NodeMirror>,
    memberId = id,
  ): SimulatedNode {
    return new SimulatedNode(this.#setupOf(id, members, mirrors, memberId));
  }

  #setupOf(
    id: number,
    members: readonly Member[],
    mirrors: Map<number, NodeMirror>,
    memberId = id,
  ): SimulatedNodeSetup {
    const { plan, world } = this;
    const random = this.random.split(`node ${id}`);
    const { electionTimeoutMs } = plan.raft;
    return {
      id,
      members,
      world,
      network: this.network,
      createDirectory: (number) => {
        const mirror = new NodeMirror(memberId);
        mirrors.set(id, mirror);
        const name = number === 1 ? "disk" : `disk ${number}`;
        return { disk: new NodeDisk(plan.disk, random.split(name)), mirror };
      },
      enrolled: id <= members.length || id >= twinsFrom,
      witness: this.witness,
      raftOptions: resolveRaftOptions(plan.raft),
      driverOptions: {
        ...DRIVER_DEFAULTS,
        ...plan.snapshots,
        closeTimeoutMs: electionTimeoutMs,
      },
      replaceAfterMs: plan.replaceAfterMs,
      stalls: this.stalls,
      price: {
        stepMs: plan.stepMs ?? usualPrice.stepMs,
        onTurn: noLongTurn(id, (message) => this.witness.report("long turn", message)),
      },
      random,
      ...(id < twinsFrom ? { addresses: () => this.#addressesFor(id) } : {}),
      nodeAt: (address) => this.nodeAt(address),
      createMachine: (watch) => this.#createMachine(id, watch),
      entered: (node) => this.#touched.add(node),
      onLog: (node, message) => {
        this.coverage.logged(message);
        world.note("log", node.id, message.length, () => message);
      },
      onState: (node, machine) => this.compareState(node, machine),
      seen: (branch) => this.coverage.add(branch),
      onEnded: (node) => this.onNodeEnded?.(node),
      onMetrics: (metrics) => this.coverage.metrics(metrics),
    };
  }

  #accepted(from: Process, to: Process, message: Message): void {
    const sender = this.nodes[from.nodeId - 1];
    // What was on its way when its process ended may come from a directory that is gone.
    if (from === sender?.process) this.#admittedBy.set(from, sender.joinedAt);
    if (!this.oneDirectory.hasAdded(from.nodeId)) return;
    const receiver = this.nodes[to.nodeId - 1];
    const status = receiver?.driver?.status();
    const joinedAt = this.#admittedBy.get(from);
    if (joinedAt === undefined || status === undefined) return;
    const counted = { by: receiver!.mirror, status, message, from: from.nodeId, joinedAt };
    const verdict = this.oneDirectory.counted(counted);
    if (verdict !== undefined) this.witness.report("I13", `node ${to.nodeId}: ${verdict}`);
  }

  /** Looks at every node in which something happened since the event before. */
  #check(): void {
    for (const node of this.#touched) {
      const { driver, machine } = node;
      if (driver === undefined || machine === undefined) continue;
      const status = driver.status();
      this.roster.observe(status);
      this.witness.stepped(node.mirror, status, node.statusBefore);
      this.coverage.stepped(status, node.statusBefore);
      this.onStepped?.(node, status);
      this.world.trace.digest(status.term * 31 + status.commitIndex);
      node.statusBefore = status;
    }
    this.#touched.clear();
    if (this.world.events > eventsMax) {
      this.witness.report("L4", `${eventsMax} events happened: a storm that does not end`);
    }
    if (this.witness.violation !== undefined) this.world.stop();
  }

  /** Compares the node's state with every other that applied the same entries (I12). */
  compareState(node: SimulatedNode, machine = node.machine): void {
    const hash = this.world.aside(() => machine?.stateHash());
    if (machine === undefined || hash === undefined) return;
    const verdict = this.equalStates.check(node.id, machine.lastApplied, hash);
    if (verdict !== undefined) this.witness.report("I12", verdict);
  }
}

function membersOf(plan: ClusterPlan): Member[] {
  return Array.from({ length: plan.voters + plan.learners }, (_, index) => ({
    id: (index + 1) as NodeId,
    address: addressOf(index + 1),
    status: index < plan.voters ? "active" : index % 2 === 0 ? "readOnly" : "promotable",
  }));
}
