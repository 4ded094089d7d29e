import { LOG_ORIGIN, type LogIndex, type NodeId } from "../../base/ids.ts";
import { DRIVER_DEFAULTS } from "../../member/node/driver/options.ts";
import type { GivenAddress } from "../../member/node/members/member-search.ts";
import type { Member } from "../../raft/membership/configuration.ts";
import type { Message } from "../../raft/message.ts";
import { resolveRaftOptions } from "../../raft/options.ts";
import type { RaftStatus } from "../../raft/status.ts";
import type { DiskContents } from "../../store/storage/testing/simulated-disk.ts";
import { AppliedOnce } from "../checkers/applied-once.ts";
import { durability } from "../checkers/durability.ts";
import { electionSafety } from "../checkers/election-safety.ts";
import { EqualStates } from "../checkers/equal-states.ts";
import { EqualStores } from "../checkers/equal-stores.ts";
import { leaderAppendOnly } from "../checkers/leader-append-only.ts";
import { leaderCompleteness } from "../checkers/leader-completeness.ts";
import { logMatching } from "../checkers/log-matching.ts";
import { monotonicState } from "../checkers/monotonic-state.ts";
import { noLongTurn } from "../checkers/no-long-turn.ts";
import { NoSilentDivergence } from "../checkers/no-silent-divergence.ts";
import { nodeInvariants } from "../checkers/node-invariants.ts";
import { NodeMirror } from "../checkers/node-mirror.ts";
import { OneDirectoryPerMember } from "../checkers/one-directory.ts";
import { quorumKept } from "../checkers/quorum-kept.ts";
import { quorumOverlap } from "../checkers/quorum-overlap.ts";
import { ReplacedVoters } from "../checkers/replaced-voters.ts";
import { Roster } from "../checkers/roster.ts";
import { stateMachineSafety } from "../checkers/state-machine-safety.ts";
import { syncBeforeSend } from "../checkers/sync-before-send.ts";
import { Witness } from "../checkers/witness.ts";
import { type CopyLevel, NodeDisk } from "../disk/node-disk.ts";
import { Network } from "../network/network.ts";
import { Prng } from "../prng.ts";
import { segmentBytesAt } from "../swarm/mixed-limits.ts";
import { type PagedStart, pagedStartOf } from "../swarm/page-plan.ts";
import type { ClusterPlan, Plan } from "../swarm/plan.ts";
import type { Process } from "../world/process.ts";
import type { StallProfile } from "../world/process-clock.ts";
import { defaultPrice } from "../world/turn-cost.ts";
import { World } from "../world/world.ts";
import { Coverage } from "./coverage.ts";
import { ANY_NODE, addressOf } from "./node-outside.ts";
import type { CreateMachine, SimulatedNodeSetup } from "./node-setup.ts";
import { ObservedStore } from "./observed-store.ts";
import { SimulatedNode } from "./simulated-node.ts";
import { rejectsForeignWrites, strangerOf } from "./stranger.ts";

/** The first machine ids for cloned nodes, and for nodes of other clusters. */
const twinsFrom = 1_000;
const strangersFrom = 2_000;

/** Far more events than the longest healthy run needs. */
const eventsMax = 2_000_000;

/** The production store. Written values identify the attempts that wrote them. */
const createStore: CreateMachine = (_nodeId, watch) => new ObservedStore(watch);

/**
 * All nodes of a plan in one simulated world, observed by every checker.
 *
 * @typeParam P the plan type: a full run's plan, or only the cluster's part
 */
export class Cluster<P extends ClusterPlan = Plan> {
  readonly plan: P;
  readonly world = new World();
  readonly random: Prng;
  readonly network: Network;
  readonly witness: Witness;
  readonly coverage = new Coverage();
  readonly appliedOnce = new AppliedOnce();
  readonly oneDirectory = new OneDirectoryPerMember();
  readonly replacedVoters = new ReplacedVoters();
  readonly equalStates = new EqualStates();
  readonly equalStores = new EqualStores(() => this.world.nowMs);
  readonly divergence = new NoSilentDivergence(({ leaderId = 0, term }) => {
    const leader = this.nodes[leaderId - 1];
    return leader?.driver?.leads && leader.driver.term === term ? leader.mirror : undefined;
  });
  /** Set once a copy was used in a way that no member can prevent from losing writes. */
  mayLoseWrites = false;
  /** Node n is at index n - 1. The last ones may not be members yet. */
  readonly nodes: readonly SimulatedNode[];
  /** Clones that run alongside their original nodes. */
  readonly twins: SimulatedNode[] = [];
  /** Nodes of other clusters. */
  readonly strangers: SimulatedNode[] = [];
  /** The newest foreign node at each address. */
  readonly #strangerAt = new Map<string, SimulatedNode>();
  readonly roster: Roster;
  readonly #members: readonly Member[];
  readonly #mirrors = new Map<number, NodeMirror>();
  readonly stalls: StallProfile;
  /** Called with a node's status after each event on it. */
  onStepped: ((node: SimulatedNode, status: RaftStatus) => void) | undefined;
  /** Called when a node's process exits on its own. */
  onNodeEnded: ((node: SimulatedNode) => void) | undefined;
  /** The round-robin counter for `ANY_NODE` lookups. */
  #anyNodeLookups = 0;
  /** The index of the entry that admitted each process's data directory. */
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
      electionSafety(),
      leaderAppendOnly(),
      logMatching(),
      leaderCompleteness(),
      stateMachineSafety(),
      monotonicState(),
      durability(mirrors),
      quorumOverlap(),
      nodeInvariants(),
      syncBeforeSend(),
      this.oneDirectory,
      quorumKept(plan.raft.electionTimeoutMs),
      rejectsForeignWrites(),
      this.appliedOnce,
      this.equalStores,
      this.divergence,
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
   * Starts a clone of a node on a new machine. The clone can connect to its peers, but they cannot
   * connect to it.
   */
  addTwin(node: SimulatedNode, volume: DiskContents, level?: CopyLevel): void {
    const id = twinsFrom + this.twins.length;
    const twin = this.#makeNode(id, this.#members, this.#mirrors, node.id);
    twin.setBack(volume, level);
    this.twins.push(twin);
    node.hasTwin = true;
    this.world.note("twin", node.id, id);
    twin.start();
  }

  /** Routes a node's address to a new node of another cluster, until that node exits. */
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
   * The clients' endpoints: each node's address, plus a load-balanced name. Without that name, a
   * client could not find members that all moved while it was cut off.
   */
  get endpoints(): readonly string[] {
    return [...this.nodes.map(({ address }) => address), ANY_NODE];
  }

  #nextRunning(): SimulatedNode | undefined {
    const running = this.nodes.filter(({ program }) => program !== undefined);
    this.#anyNodeLookups += 1;
    return running[this.#anyNodeLookups % running.length];
  }

  /** Returns the node currently at an address, even if it is not running. */
  nodeAt(address: string): SimulatedNode | undefined {
    const stranger = this.#strangerAt.get(address);
    if (stranger?.process !== undefined) return stranger;
    if (address === ANY_NODE) return this.#nextRunning();
    return this.nodes.find((node) => node.address === address);
  }

  /** The other nodes' current addresses, as an operator would configure them. */
  #addressesFor(id: number): readonly GivenAddress[] {
    const others = this.nodes.filter((node) => node.id !== id && node.isEnrolled);
    return others.map((node) => ({ id: node.id as NodeId, address: node.address }));
  }

  /** Whether any client command has been committed. */
  get isFounded(): boolean {
    return this.equalStores.journal.length > 0;
  }

  /** The leader with the highest term, if any. A partition may leave stale leaders too. */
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
    const segmentBytes = (incarnation: number): number => segmentBytesAt(plan, id, incarnation);
    return {
      id,
      members,
      world,
      network: this.network,
      createDirectory: (number) => {
        const mirror = new NodeMirror(memberId);
        mirrors.set(id, mirror);
        const name = number === 1 ? "disk" : `disk ${number}`;
        return { disk: new NodeDisk(plan.disk, random.split(name), segmentBytes), mirror };
      },
      enrolled: id <= members.length || id >= twinsFrom,
      witness: this.witness,
      raftOptions: resolveRaftOptions(plan.raft),
      driverOptions: {
        ...DRIVER_DEFAULTS,
        ...plan.snapshots,
        closeTimeoutMs: electionTimeoutMs,
        verifyIntervalMs: plan.verifyIntervalMs ?? 0,
        // Runs with growing segments also use the defaults that keep a lone node's directory small.
        unset: plan.disk.segmentBytesMin === undefined ? [] : ["logTailBytes", "snapshotsKept"],
      },
      replaceAfterMs: plan.replaceAfterMs,
      limitsAt: plan.limits && ((incarnation) => ({ segmentBytes: segmentBytes(incarnation) })),
      pagesAt: this.#pagesOf(id),
      stalls: this.stalls,
      price: {
        stepMs: plan.stepMs ?? defaultPrice.stepMs,
        onTurn: noLongTurn(id, (message) => this.witness.report("long turn", message)),
      },
      random,
      ...(id < twinsFrom ? { addresses: () => this.#addressesFor(id) } : {}),
      nodeAt: (address) => this.nodeAt(address),
      createMachine: (watch) => this.#createMachine(id, watch),
      entered: (node) => this.#touched.add(node),
      onLog: (node, message) => {
        this.coverage.logged(message);
        this.replacedVoters.logged(node.id, message, node.driver?.configuration);
        if (message.startsWith("data divergence")) this.witness.report("false alarm", message);
        world.note("log", node.id, message.length, () => message);
      },
      onState: (node, machine) => this.compareState(node, machine),
      seen: (branch) => this.coverage.add(branch),
      onEnded: (node) => this.onNodeEnded?.(node),
      onMetrics: (metrics) => this.coverage.metrics(metrics),
    };
  }

  #pagesOf(id: number): ((incarnation: number) => PagedStart) | undefined {
    const { seed, pages = this.#createMachine === createStore ? {} : undefined } = this.plan;
    if (pages === undefined) return undefined;
    return (incarnation) => {
      const random = new Prng(seed).split(`pages of start ${incarnation} of node ${id}`);
      return pagedStartOf(pages, random, incarnation);
    };
  }

  #accepted(from: Process, to: Process, message: Message): void {
    const sender = this.nodes[from.nodeId - 1];
    // A message from an exited process may come from a directory that no longer exists.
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

  /** Runs the checkers on every node that the last event touched. */
  #check(): void {
    for (const node of this.#touched) {
      const { driver, machine } = node;
      if (driver === undefined || machine === undefined) continue;
      const status = driver.status();
      this.roster.observe(status);
      this.replacedVoters.observe(status.committedConfiguration);
      const tookMs = (node.process?.nowMs ?? this.world.nowMs) - this.world.nowMs;
      this.witness.stepped(node.mirror, status, node.statusBefore, tookMs);
      this.coverage.stepped(status, node.statusBefore);
      this.onStepped?.(node, status);
      this.world.trace.digest(status.term * 31 + status.commitIndex);
      node.statusBefore = status;
    }
    this.#touched.clear();
    if (this.world.events > eventsMax) {
      this.witness.report(
        "L4",
        `the run exceeded ${eventsMax} events, which suggests an endless message storm`,
      );
    }
    if (this.witness.violation !== undefined) this.world.stop();
  }

  /** Compares the node's state with that of other nodes at the same applied index. */
  compareState(node: SimulatedNode, machine = node.machine): void {
    // A node that has failed to read a page must not use its state again.
    if (node.driver?.state === "failed") return;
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
