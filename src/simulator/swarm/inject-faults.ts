import { assertNever } from "../../base/invariant.ts";
import type { Cluster } from "../cluster/cluster.ts";
import type { SimulatedNode } from "../cluster/simulated-node.ts";
import { runStrangerClient } from "../workload/stranger-client.ts";
import { Ambushes, ambushAtElection, ambushOf } from "./ambushes.ts";
import { MemberChanger } from "./change-members.ts";
import { VolumeCopier } from "./copy-volumes.ts";
import { MemberMover } from "./move-members.ts";
import { Operator } from "./operator.ts";
import { ambushPageTask } from "./page-ambush.ts";
import type { BrokenNode, ClusterPlan, Fault, PartitionShape } from "./plan.ts";

/** Most bytes of the page files are garbage or cached, so a single flipped bit is rarely read. */
const pageFlips = 12;

/** A fault that affects a node's volume or address. */
type MachineFault = Fault & { readonly kind: (typeof machineFaults)[number] };

const machineFaults = [
  "setBack",
  "twin",
  "bitFlip",
  "wipe",
  "stranger",
  "move",
  "replace",
] as const;

function isMachineFault(fault: Fault): fault is MachineFault {
  return machineFaults.some((kind) => kind === fault.kind);
}

/** Injects a plan's faults on schedule, and ends each one on time or all of them in `heal`. */
export class FaultInjector {
  readonly #cluster: Cluster<ClusterPlan>;
  /** The nodes that the plan breaks at the end. They count toward the damaged minority. */
  readonly #brokenAtEnd: readonly BrokenNode[];
  readonly #members: MemberChanger;
  readonly #ambushes = new Ambushes();
  readonly #copies: VolumeCopier;
  readonly #mover = new MemberMover();
  readonly #operator: Operator;
  /** Once set, no more faults start and pending repairs are skipped. */
  #healed = false;

  constructor(cluster: Cluster<ClusterPlan>, brokenAtEnd: readonly BrokenNode[] = []) {
    this.#cluster = cluster;
    this.#brokenAtEnd = brokenAtEnd;
    this.#members = new MemberChanger(cluster);
    this.#copies = new VolumeCopier(cluster);
    this.#operator = new Operator(cluster);
    cluster.onStepped = (node, status) => this.#ambushes.stepped(node, status);
    cluster.replacedVoters.onRemoved = (target) => {
      const { replacerCrashMs: atMs, raft } = cluster.plan;
      const downMs = raft.electionTimeoutMs;
      if (atMs !== undefined) this.plan([{ kind: "crash", atMs, target, how: "process", downMs }]);
    };
  }

  /** Schedules the faults, relative to now. */
  plan(faults: readonly Fault[]): void {
    for (const fault of faults) {
      this.#cluster.world.schedule(fault.atMs, () => {
        if (!this.#healed) this.#strike(fault);
      });
    }
  }

  /**
   * Ends all faults, then permanently breaks as many of `wanted` as the quorum allows, and returns
   * them.
   */
  heal(wanted: readonly BrokenNode[]): readonly BrokenNode[] {
    const { network, nodes, world, stalls } = this.#cluster;
    for (const node of nodes) node.mendPages();
    const broken = this.#tolerable(wanted);
    this.#healed = true;
    this.#members.stop();
    this.#copies.stop();
    this.#ambushes.clear();
    // Also restart nodes that are still shutting down.
    this.#cluster.onNodeEnded = (node) => world.schedule(startRetryMs, () => node.start());
    world.note("heal", 0, broken.length, () => JSON.stringify(broken));
    network.heal();
    stalls.chance = 0;
    for (const stranger of this.#cluster.strangers) stranger.crash("process");
    for (const node of nodes) {
      node.disk.heal();
      const how = broken.find(({ id }) => id === node.id)?.how;
      // Restart nodes that are waiting to rejoin, as their peer addresses may be stale.
      if (how === undefined && node.isDamaged) node.crash("process");
      if (how === "crashed") node.crash("power");
      else node.start();
      if (how !== undefined && how !== "crashed")
        this.#partition(partitionShapes[how], node.id, []);
    }
    return broken;
  }

  #tolerable(wanted: readonly BrokenNode[]): readonly BrokenNode[] {
    const { nodes, roster, isFounded } = this.#cluster;
    // Bootstrap needs every initial member.
    if (!isFounded) return [];
    const lost = new Set(nodes.filter(({ isDamaged }) => isDamaged).map(({ id }) => id));
    return wanted.filter(({ id }) => {
      if (!roster.isQuorum((other) => other !== id && !lost.has(other))) return false;
      lost.add(id);
      return true;
    });
  }

  #strike(fault: Fault): void {
    const { world, network, nodes } = this.#cluster;
    const target = "target" in fault ? this.#resolve(fault.target) : undefined;
    world.note(`fault: ${fault.kind}`, target?.id ?? 0, 0, () => JSON.stringify(fault));
    if (isMachineFault(fault)) {
      this.#strikeMachine(target!, fault);
      return;
    }
    switch (fault.kind) {
      case "crash":
        this.#strikeCrash(target!, fault);
        return;
      case "crashAll":
        for (const node of nodes) this.#crash(node, fault.how, fault.downMs);
        return;
      case "restart":
        target!.shutDown();
        this.#startLater(target!, fault.downMs);
        return;
      case "pause":
        target!.process?.pause(fault.durationMs);
        return;
      case "partition": {
        const mend = this.#partition(fault.shape, target!.id, fault.side);
        this.#later(fault.durationMs, mend);
        return;
      }
      case "loss":
      case "duplicates":
      case "strays":
      case "damage": {
        const rate = rateOf[fault.kind];
        network.faults[rate] = fault.rate;
        this.#later(fault.durationMs, () => {
          network.faults[rate] = 0;
        });
        return;
      }
      case "slowLink":
        network.slow(fault.from, fault.to, fault.factor);
        this.#later(fault.durationMs, () => network.slow(fault.from, fault.to, 1));
        return;
      case "clockRate":
        target!.clock.rate = fault.rate;
        return;
      case "wallJump":
        target!.clock.wallOffsetMs += fault.byMs;
        return;
      case "slowDisk":
        target!.disk.slowness = fault.factor;
        this.#later(fault.durationMs, () => {
          target!.disk.slowness = 1;
        });
        return;
      case "diskFull": {
        const { disk } = target!;
        disk.limitRoom(fault.roomBytes);
        this.#later(fault.durationMs, () => disk.limitRoom(Number.POSITIVE_INFINITY));
        return;
      }
      case "diskFailure":
        target!.disk.failNext(fault.operation);
        this.#startLater(target!, fault.downMs + startRetryMs);
        return;
      case "ambush":
        this.#setAmbush(fault);
        return;
      case "members":
        if (fault.atElection) {
          this.#ambushes.add(ambushAtElection((node) => this.#members.strike(fault, node)));
        } else this.#members.strike(fault, target!);
        return;
      default:
        assertNever(fault);
    }
  }

  #strikeMachine(node: SimulatedNode, fault: MachineFault): void {
    if (fault.kind === "replace") {
      this.#replace(node);
      return;
    }
    if ("afterMs" in fault) {
      this.#copies.strike(fault, node, (other) => this.#canLose(other));
      return;
    }
    if (fault.kind === "stranger") {
      this.#crash(node, "process", fault.durationMs);
      const stranger = this.#cluster.addStranger(node);
      runStrangerClient(this.#cluster, stranger).catch((error: unknown) => {
        this.#cluster.witness.report("client", String(error));
      });
      this.#later(fault.durationMs, () => stranger.crash("process"));
      return;
    }
    if (fault.kind === "move") {
      // A client that knows only permanently isolated members could not find the moved ones.
      const movesAll = fault.all && this.#brokenAtEnd.length === 0;
      const moving = movesAll ? this.#cluster.nodes : [node];
      this.#mover.move(moving, fault.swaps);
      for (const each of moving) this.#startLater(each, fault.downMs);
      return;
    }
    if (fault.kind === "wipe") this.#wipe(node, fault.among);
    else if (fault.file !== undefined) this.#damagePages(node, fault.file, fault.downMs);
    else this.#damage(node);
    this.#startLater(node, fault.downMs);
  }

  /** Kills the node, and corrupts its log if a majority of the voters stays intact. */
  #damage(node: SimulatedNode): void {
    if (this.#cluster.isFounded && this.#canLose(node)) node.damage();
    else node.crash("process");
  }

  /** Kills the node first if it is to be down, or if the file is the root, which only a start reads. */
  #damagePages(node: SimulatedNode, file: "pages" | "root", downMs: number): void {
    if (!this.#cluster.isFounded || !this.#canLose(node)) return;
    if (file === "root" || downMs > 0) node.crash("process");
    for (let left = file === "root" ? 1 : pageFlips; left > 0; left--) node.damagePages(file);
  }

  /** Deletes the node's directory. With `minority`, only if a majority stays intact. */
  #wipe(node: SimulatedNode, among: "minority" | "any"): void {
    const { nodes, plan, witness, isFounded } = this.#cluster;
    const holders = nodes.filter((other) => other !== node && !other.isDamaged && other.hasEntries);
    // A sole initial voter would lead the same term again, with different entries.
    const leadsAlone = plan.voters === 1 && node.id === 1;
    // Any node could do so if no other node remembered that term.
    const term = node.mirror.written.hardState?.term ?? 0;
    const isTermKept = nodes.some(
      (other) => other !== node && (other.mirror.durable.hardState?.term ?? 0) >= term,
    );
    // The checkers require every committed entry to survive, even before the first command.
    const isNeeded = isFounded || (node.hasEntries && witness.hasSeenCommit);
    const isNew = !leadsAlone && isTermKept && holders.length === 0 && !isNeeded;
    // Keep at least one copy of the data. A wiped single node would start a new cluster.
    const isAlone = plan.voters + plan.learners === 1;
    const isKept =
      holders.length > 0 && this.#findsMembers(node) && (among === "any" || this.#canLose(node));
    // Whether peers knew the directory is determined when the node restarts.
    if (isAlone || !(isNew || isKept) || !node.wipe(true)) node.crash("process");
  }

  /** Whether a wiped node's settings name a member that still has data. */
  #findsMembers(node: SimulatedNode): boolean {
    const { nodes, roster } = this.#cluster;
    const named = nodes.filter((other) => other !== node && other.isFirst);
    return (
      !node.isFirst ||
      named.some((other) => roster.has(other.id) && !other.isDamaged && other.hasEntries)
    );
  }

  /** Replaces a member manually, even if it is running. */
  #replace(node: SimulatedNode): void {
    const { isFounded, roster, plan } = this.#cluster;
    if (plan.replaceAfterMs === undefined || !node.isFirst || !roster.has(node.id)) return;
    if (isFounded && this.#canLose(node)) void this.#operator.replace(node, true);
  }

  /**
   * Whether a majority of the voters stays intact without this node. With replacement on, all
   * others must also be responsive: the leader may need this node to remove a silent one.
   */
  #canLose(node: SimulatedNode): boolean {
    const { nodes, roster, plan } = this.#cluster;
    if (plan.replaceAfterMs !== undefined && !this.#areOthersResponsive(node)) return false;
    const lost = new Set(this.#brokenAtEnd.map(({ id }) => id));
    for (const { id, isDamaged } of nodes) if (isDamaged) lost.add(id);
    lost.add(node.id);
    return roster.isQuorum((id) => !lost.has(id));
  }

  #areOthersResponsive(node: SimulatedNode): boolean {
    const { leader, roster, plan } = this.#cluster;
    const status = leader?.driver?.status();
    if (status === undefined || status.changeOutstanding || !status.leaderReady) return false;
    const isHeard = (id: number): boolean => {
      const silentMs = status.peers.find((peer) => peer.id === id)?.silentMs;
      return id === status.id || (silentMs ?? Infinity) <= plan.raft.electionTimeoutMs;
    };
    const { members, outgoingVoters } = roster.committed;
    return outgoingVoters === undefined && members.every(({ id }) => id === node.id || isHeard(id));
  }

  #resolve(target: number): SimulatedNode {
    const { nodes, leader } = this.#cluster;
    if (target === 0) return leader ?? nodes[0]!;
    return nodes[target - 1]!;
  }

  #strikeCrash(node: SimulatedNode, { how, downMs, during }: Fault & { kind: "crash" }): void {
    if (during === undefined) return this.#crash(node, how, downMs);
    ambushPageTask(node, during, () => {
      this.#cluster.coverage.add(`crash during a ${during.task}`);
      this.#crash(node, how, downMs);
    });
  }

  #crash(node: SimulatedNode, how: "process" | "power", downMs: number): void {
    node.crash(how);
    this.#startLater(node, downMs);
  }

  #setAmbush({ state, events, how, downMs }: Fault & { readonly kind: "ambush" }): void {
    const { world } = this.#cluster;
    this.#ambushes.add(
      ambushOf(state, events, (node) => {
        world.schedule(0, () => this.#stopAndRestart(node, how, downMs));
      }),
    );
  }

  #stopAndRestart(node: SimulatedNode, how: "process" | "power" | "stop", downMs: number): void {
    if (this.#healed) return;
    if (how === "stop") node.shutDown();
    else node.crash(how);
    this.#startLater(node, downMs);
  }

  /** Starts the node after a delay, retrying while its old process is still closing. */
  #startLater(node: SimulatedNode, delayMs: number): void {
    this.#later(delayMs, () => {
      if (node.process === undefined) node.start();
      else this.#startLater(node, startRetryMs);
    });
  }

  #later(delayMs: number, undo: () => void): void {
    this.#cluster.world.schedule(delayMs, () => {
      if (!this.#healed) undo();
    });
  }

  /** Cuts links, and returns a function that restores exactly those. */
  #partition(shape: PartitionShape, target: number, side: readonly number[]): () => void {
    const { network, nodes } = this.#cluster;
    const links: [number, number][] = [];
    for (const { id: from } of nodes) {
      for (const { id: to } of nodes) {
        if (from !== to && separates(shape, target, side, from, to)) links.push([from, to]);
      }
    }
    for (const [from, to] of links) network.cut(from, to);
    return () => {
      for (const [from, to] of links) network.mend(from, to);
    };
  }
}

function separates(
  shape: PartitionShape,
  target: number,
  side: readonly number[],
  from: number,
  to: number,
): boolean {
  const apart = side.includes(from) !== side.includes(to);
  switch (shape) {
    case "isolate":
      return from === target || to === target;
    case "deaf":
      return to === target;
    case "mute":
      return from === target;
    case "halves":
      return apart;
    case "bridge":
      return apart && from !== target && to !== target;
    default:
      return assertNever(shape);
  }
}

const rateOf = {
  loss: "lossRate",
  duplicates: "duplicateRate",
  strays: "strayRate",
  damage: "damageRate",
} as const;

const partitionShapes = { deaf: "deaf", mute: "mute", isolated: "isolate" } as const;

/** How often to check whether the old process has exited. */
const startRetryMs = 100;
