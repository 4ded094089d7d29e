import { refusedMeansNoEffect } from "./checkers/c3-refused-means-no-effect.js";
import type { HistoryOperation } from "./checkers/history.js";
import { stormIn } from "./checkers/l4-no-storm.js";
import { unsettledMembers } from "./checkers/l5-members-settled.js";
import { leftoversOf, timersPiledUp } from "./checkers/l6-bounded.js";
import { lostMembersReturn } from "./checkers/l7-lost-members-return.js";
import { checkHistory, type HistoryCounts } from "./checkers/linearizability.js";
import { Cluster } from "./cluster/cluster.js";
import type { SimulatedNode } from "./cluster/simulated-node.js";
import { isStranded } from "./cluster/stranded.js";
import { Coordination } from "./coordination/coordination.js";
import { brokenOf, isAnsweredEnough, ruleOf } from "./run-words.js";
import { FaultInjector } from "./swarm/inject-faults.js";
import type { Plan } from "./swarm/plan.js";
import { drawClients } from "./workload/draw-clients.js";
import { EmbeddedCaller } from "./workload/embedded-caller.js";
import type { SimulatedClient } from "./workload/simulated-client.js";

/**
 * One run in its phases, so that scripts can do what they like between the first and the last:
 * `begin` starts nodes and clients, `finish` heals, demands progress and judges.
 */
export class Run {
  readonly cluster: Cluster;
  readonly #plan: Plan;
  readonly injector: FaultInjector;
  readonly #history: HistoryOperation[] = [];
  readonly #clients: readonly SimulatedClient[];
  readonly #coordination: Coordination;
  /** Nodes that are broken for good. */
  #broken: readonly number[] = [];

  constructor(plan: Plan) {
    this.#plan = plan;
    this.cluster = new Cluster(plan);
    this.injector = new FaultInjector(this.cluster, brokenOf(plan));
    this.#coordination = new Coordination(this.cluster);
    this.#clients = drawClients(this.cluster, this.#history);
  }

  begin(): void {
    for (const node of this.cluster.nodes) node.start();
    this.startClients();
  }

  startClients(): void {
    this.#coordination.start();
    for (const client of this.#clients) {
      client.run().catch((error: unknown) => {
        this.cluster.witness.report("client", String(error));
      });
    }
  }

  /** Ends what is wrong, waits for progress and agreement, and judges what was answered. */
  async finish(): Promise<HistoryCounts | undefined> {
    if (isStranded(this.cluster)) return await this.#finishStranded();
    const { nodes, witness } = this.cluster;
    await this.#phase(() => this.#healAndElect());
    await this.#phase(() => lostMembersReturn(this.cluster, this.#transferMs));
    await this.#phase(() => this.#settle());
    for (const node of nodes) node.countMetrics();
    return witness.violation === undefined ? this.#judge() : undefined;
  }

  /** Gives the nodes time to do wrong, and judges what was answered. */
  async #finishStranded(): Promise<HistoryCounts | undefined> {
    const { world, witness, coverage } = this.cluster;
    const { raft, workload } = this.#plan;
    coverage.add("majority of the directories lost");
    this.injector.heal([]);
    await world.run(world.nowMs + this.#pausedMs + 10 * raft.electionTimeoutMs);
    for (const client of this.#clients) client.stop();
    this.#coordination.stopWriting();
    await world.run(world.nowMs + 2 * workload.timeoutMs);
    const needed = { ...answersNeeded, answeredMin: 0, writesMin: 0 };
    return witness.violation === undefined ? this.#judge(needed) : undefined;
  }

  async #phase(phase: () => Promise<void>): Promise<void> {
    if (this.cluster.witness.violation === undefined) await phase();
  }

  /** L1: with all healed, or a quorum healthy, there is a leader within a bounded time. */
  async #healAndElect(): Promise<void> {
    const { world, witness } = this.cluster;
    this.#broken = this.injector.heal(brokenOf(this.#plan)).map(({ id }) => id);
    const { electionTimeoutMs } = this.#plan.raft;
    // Before it serves it must commit, and a majority may need a snapshot for that (seed 365).
    const electMs = electionTimeoutsMax * electionTimeoutMs;
    const withinMs = this.#pausedMs + electMs + this.#transferMs;
    const elected = await world.run(world.nowMs + withinMs, () => this.#leaderServes);
    if (elected || witness.violation !== undefined) return;
    witness.report("L1", `no leader serves ${Math.round(withinMs)} ms after the faults ended`);
  }

  /** L2 to L4: calls end, everybody catches up, the leader stays. */
  async #settle(): Promise<void> {
    const { world, witness } = this.cluster;
    const { raft, workload } = this.#plan;
    // Longer than a call that was lost when the faults ended can keep a client busy.
    const quietMs = this.#pausedMs + 6 * raft.electionTimeoutMs + 2 * workload.timeoutMs;
    const answeredBefore = this.#answeredWrites;
    const term = this.#highestTerm;
    await world.run(world.nowMs + quietMs);
    // Few clients, who think for long, may have been answered next to nothing yet (seed 513886).
    await world.run(world.nowMs + this.#answersMs, () => this.#isAnsweredEnough);
    if (witness.violation !== undefined) return;
    for (const client of this.#clients) client.stop();
    await this.#letLeasesEnd();
    if (witness.violation !== undefined) return;
    const catchUpMs = quietMs + this.#backlogMs + this.#transferMs;
    await world.run(world.nowMs + catchUpMs, () => this.#isCaughtUp);
    if (witness.violation !== undefined) return;
    if (this.#answeredWrites === answeredBefore && !(await this.#leaderAnswers(quietMs))) {
      witness.report("L2", `no write was answered within ${quietMs} ms with a leader there`);
      return;
    }
    await world.run(world.nowMs + quietMs);
    if (witness.violation !== undefined) return;
    if (this.#clients.some(({ busy }) => busy) || this.#coordination.isBusy) {
      witness.report("L2", "a call did not end within its timeout");
    }
    const hearMs = quietMs + silentMs;
    // A node that is mute for good still hears its leader, but is not sent what it does not confirm:
    // who watches there is told nothing (seed 236).
    const isMute = brokenOf(this.#plan).some(({ how }) => how === "mute");
    const hear = (): string | undefined =>
      isMute ? undefined : this.#coordination.unheard(this.#broken);
    await world.run(world.nowMs + hearMs, () => hear() === undefined);
    const unheard = hear();
    if (unheard !== undefined) {
      witness.report("W3", `${unheard}, ${hearMs} ms after the faults`);
    }
    this.#coordination.end();
    // The leader may have just given up old history, which is an entry like others (seed 333).
    await world.run(world.nowMs + catchUpMs, () => this.#isCaughtUp);
    if (witness.violation !== undefined) return;
    // Each healthy voter may have come out of the faults with an election of its own under way.
    // So may a leader that was removed, and hands over.
    if (this.#highestTerm > term + this.#healthy.length + 1) {
      witness.report("L4", `terms went from ${term} to ${this.#highestTerm} without faults`);
    }
    this.#checkAgreement();
    if (witness.violation === undefined) await this.#idle();
  }

  /** T2: what nobody keeps alive is gone soon, with a leader there. */
  async #letLeasesEnd(): Promise<void> {
    const { world, witness } = this.cluster;
    const coordination = this.#coordination;
    coordination.stopWriting();
    // A call that is under way may still begin a lease.
    const callsMs = 2 * this.#plan.workload.timeoutMs;
    await world.run(world.nowMs + callsMs, () => !coordination.isBusy);
    // What ends them is committed, and a majority may need a snapshot for that (seed 530).
    const livesMs = coordination.livesMs + this.#backlogMs + this.#transferMs;
    await world.run(world.nowMs + livesMs, () => coordination.isRid);
    if (coordination.isRid) return;
    const { leases } = this.cluster.equalStores.twin;
    const [[id, { ttlMs }] = [0, { ttlMs: 0 }]] = leases;
    witness.report("T2", `lease ${id} of ${ttlMs} ms has not ended in ${livesMs} ms`);
  }

  /**
   * Few clients, who find the leader by trying, may have asked it nothing (seed 502120), and many may
   * have asked more than a slow disk writes within their time (seed 506001).
   */
  async #leaderAnswers(withinMs: number): Promise<boolean> {
    const { cluster } = this;
    const { world, random } = cluster;
    const untilMs = world.nowMs + withinMs;
    const request = {
      op: "put",
      key: "last",
      value: "write",
      consistency: "linearizable",
    } as const;
    let answered = false;
    while (!answered && world.nowMs < untilMs) {
      // One that hands over refuses; who follows it is asked next.
      const asked = { leader: cluster.leader?.id, timeoutMs: untilMs - world.nowMs };
      const caller = new EmbeddedCaller(cluster, random.split("last write"), asked);
      let ended = false;
      const call = caller.call(request).then((made) => {
        ended = true;
        answered = made?.answer.status === "ok";
      });
      await world.run(untilMs, () => ended);
      if (ended) await call;
      if (!answered) await world.run(world.nowMs + this.#plan.raft.electionTimeoutMs);
    }
    return answered;
  }

  /** L4 and L6: where nobody calls and nothing fails, next to nothing happens or is held. */
  async #idle(): Promise<void> {
    const { world, witness, network, nodes } = this.cluster;
    const { raft, voters, disk } = this.#plan;
    const { electionTimeoutMs, heartbeatIntervalMs, logCacheBytes, inflightMessagesMax } = raft;
    const durationMs = idleElectionTimeouts * electionTimeoutMs;
    const term = this.#highestTerm;
    const { sent } = network.counters;
    await world.run(world.nowMs + durationMs);
    const storm = stormIn({
      durationMs,
      nodes: nodes.length,
      voters: Math.max(voters, this.#healthy.length),
      broken: nodes.length - this.#healthy.length,
      electionTimeoutMs,
      heartbeatIntervalMs,
      terms: this.#highestTerm - term,
      messages: network.counters.sent - sent,
    });
    if (storm !== undefined) witness.report("L4", storm);
    // Strays are under way for seconds: hundreds after a leader lost its majority (seed 507749).
    const callers = this.#clients.length + (this.#plan.coordination?.programs ?? 0);
    const timers = timersPiledUp(world.planned - network.straysUnderWay, nodes.length, callers);
    if (timers !== undefined) witness.report("L6", timers);
    for (const { id, driver, disk: files } of this.#healthy) {
      if (driver === undefined) continue;
      const leftovers = leftoversOf({
        id,
        status: driver.status(),
        metrics: driver.metrics(),
        files: files.fileCount,
        segmentBytes: disk.segmentBytes,
        logCacheBytes,
        inflightMessagesMax,
        snapshotsKept: disk.snapshotsKept ?? 2,
        broken: nodes.length - this.#healthy.length,
      });
      if (leftovers !== undefined) witness.report("L6", leftovers);
    }
  }

  /** L3 and I12: every healthy node holds and has applied what the leader has. */
  #checkAgreement(): void {
    const { witness, leader } = this.cluster;
    const target = leader?.kv?.driver.status();
    if (target === undefined) {
      witness.report("L1", "there is no leader at the end");
      return;
    }
    const { nodes, roster } = this.cluster;
    const settled = { status: target, nodes, healthy: this.#healthy, roster };
    const unsettled = unsettledMembers(settled);
    if (unsettled !== undefined) witness.report("L5", unsettled);
    for (const node of this.#healthy) {
      const { kv } = node;
      const applied = kv?.store.lastApplied ?? 0;
      if (applied !== target.last.index) {
        const message = `node ${node.id} applied ${applied}, the leader holds ${target.last.index}`;
        witness.report("L3", message);
      }
      this.cluster.compareState(node);
    }
  }

  #judge(needed = answersNeeded): HistoryCounts {
    const { witness, appliedOnce } = this.cluster;
    const refused = this.#history
      .filter(({ op, status }) => status === "fail" && (op === "put" || op === "cas"))
      .map(({ value }) => value!);
    const effect = refusedMeansNoEffect(refused, appliedOnce);
    if (effect !== undefined) witness.report("C3", effect);
    const seen = this.#coordination.judge();
    if (seen !== undefined) witness.report(...ruleOf(seen));
    const verdict = checkHistory(this.#history, needed);
    if (verdict.kind !== "ok") witness.report(`C1 ${verdict.kind}`, verdict.explanation);
    return verdict.counts;
  }

  /** The members that may work. Who was set back before anybody met its newest start has lost nothing. */
  get #standing(): readonly SimulatedNode[] {
    const { nodes, roster } = this.cluster;
    return nodes.filter(({ id, isEnrolled }) => {
      return isEnrolled && !this.#broken.includes(id) && roster.has(id);
    });
  }

  get #healthy(): readonly SimulatedNode[] {
    return this.#standing.filter(({ isDamaged }) => !isDamaged);
  }

  /** What was paused when the faults ended comes back by itself, this much later. */
  get #pausedMs(): number {
    const { nodes, world } = this.cluster;
    return Math.max(0, ...nodes.map((node) => (node.process?.nowMs ?? 0) - world.nowMs));
  }

  /**
   * What bandwidth and round trips make a few snapshots take: all keys and the history, with room for
   * what is around them, and two for each node, one after the other (seeds 502982, 442329987561027).
   */
  get #transferMs(): number {
    const { snapshots, workload, network, disk } = this.#plan;
    if (snapshots === undefined) return 0;
    const { snapshotBytesPerSecond, snapshotChunkBytes, snapshotWindowChunks } = snapshots;
    const { records, events } = this.cluster.equalStores.twin;
    const bytes = 2_000 + (records.size + events.length) * (workload.paddingBytes + 200);
    const atRateMs = snapshotBytesPerSecond === 0 ? 0 : (1_000 * bytes) / snapshotBytesPerSecond;
    const windows = Math.ceil(bytes / (snapshotChunkBytes * snapshotWindowChunks));
    // The receiver takes one chunk after the other, and its disk is busy with each (seed 600828).
    const diskMs = snapshotWindowChunks * syncsPerChunk * disk.syncMs;
    const windowMs = latenciesPerWindow * network.latencyMs + diskMs;
    return 3 * atRateMs + 2 * this.#healthy.length * windows * windowMs;
  }

  /** Every healthy node has applied what the leader has, and has it on its disk. */
  get #isCaughtUp(): boolean {
    // Asked after every event: the cheap question first.
    const applied = new Set(this.#healthy.map(({ kv }) => kv?.store.lastApplied));
    if (applied.size > 1) return false;
    const last = this.cluster.leader?.driver?.status().last.index;
    if (last === undefined || this.#backlogMs > 0) return false;
    return applied.size === 0 || applied.has(last);
  }

  /**
   * What a slow disk needs for what a node has in memory only. A learner that was caught up at once
   * has hundreds of entries waiting, and is promoted when they are written (seed 500352).
   */
  get #backlogMs(): number {
    const entries = this.#healthy.map(({ kv }) => {
      const status = kv?.driver.status();
      return status === undefined ? 0 : status.last.index - status.durableIndex;
    });
    return Math.max(0, ...entries) * syncsPerSegment * this.#plan.disk.syncMs;
  }

  get #leaderServes(): boolean {
    return this.#standing.some((node) => node.kv?.driver.status().leaderReady === true);
  }

  get #highestTerm(): number {
    return Math.max(...this.#healthy.map((node) => node.kv?.driver.status().term ?? 0));
  }

  get #answeredWrites(): number {
    return this.#history.filter(({ op, status }) => op !== "get" && status === "ok").length;
  }

  /** Within which one client alone makes all the calls that are needed, even if each is slow. */
  get #answersMs(): number {
    const { thinkMs, timeoutMs } = this.#plan.workload;
    return answeredRoom * answersNeeded.answeredMin * (thinkMs + timeoutMs);
  }

  get #isAnsweredEnough(): boolean {
    const { violation } = this.cluster.witness;
    return violation !== undefined || isAnsweredEnough(this.#history, answersNeeded);
  }
}

/** A run in which next to nothing was answered proves nothing. */
const answersNeeded = { answeredMin: 20, writesMin: 5, stepsMaxPerKey: 100_000 };
/** Think times are drawn, and some calls are refused. */
const answeredRoom = 2;
/** Writing one, with what waits for the disk before it. */
const syncsPerChunk = 4;
const latenciesPerWindow = 6; // There and back, each with its share of chance.
/** To make one ready, to change over to it and to write to it; an entry may take a whole segment. */
const syncsPerSegment = 10;
/** L1: split votes happen; this many in a row do not, by chance. */
const electionTimeoutsMax = 30;
/** After which a client that owes a connection nothing finds out that it is broken. */
const silentMs = 40_000;
/** How long nodes are watched that have nothing to do. */
const idleElectionTimeouts = 10;
