import type { NodeId } from "../base/ids.ts";
import { allVoters, voterSetsOf } from "../raft/quorum/voter-sets.ts";
import {
  excuseLoss,
  findLagAfterLoss,
  hasLostWrites,
  healAfterLoss,
  isLed,
  servingNodes,
} from "./after-loss.ts";
import { findLeftovers, findTimerLeak } from "./checkers/bounded-resources.ts";
import type { HistoryOperation } from "./checkers/history.ts";
import { checkHistory, type HistoryCounts } from "./checkers/linearizability.ts";
import { refusalsAreFinal } from "./checkers/refusals-are-final.ts";
import { lostMembersReturn, replacedVotersReturn } from "./checkers/self-healing.ts";
import { unsettledMembers } from "./checkers/settled-membership.ts";
import { findStorm } from "./checkers/stability.ts";
import { expectUnusedFilesDeleted, findMiscountedFile } from "./checkers/stored-pages.ts";
import { Cluster } from "./cluster/cluster.ts";
import type { SimulatedNode } from "./cluster/simulated-node.ts";
import { Coordination } from "./coordination/coordination.ts";
import { brokenOf, isAnsweredEnough, ruleOf } from "./run-helpers.ts";
import { FaultInjector } from "./swarm/inject-faults.ts";
import { SMALL_SEGMENT_BYTES } from "./swarm/mixed-limits.ts";
import { SYNCS_PER_CHECKPOINT } from "./swarm/page-plan.ts";
import type { Plan } from "./swarm/plan.ts";
import { drawClients } from "./workload/draw-clients.ts";
import { EmbeddedCaller } from "./workload/embedded-caller.ts";
import { planLargeWrites, smallestLimitHolds } from "./workload/large-writes.ts";
import type { SimulatedClient } from "./workload/simulated-client.ts";

/**
 * One run, split into phases so that scripts can act in between. `begin` starts the nodes and
 * clients. `finish` heals, requires progress and checks the history.
 */
export class Run {
  readonly cluster: Cluster;
  readonly #plan: Plan;
  readonly injector: FaultInjector;
  readonly #history: HistoryOperation[] = [];
  readonly #clients: readonly SimulatedClient[];
  readonly #coordination: Coordination;
  /** The ids of the permanently broken nodes. */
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
    planLargeWrites(this.cluster);
  }

  startClients(): void {
    this.#coordination.start();
    for (const client of this.#clients) {
      client.run().catch((error: unknown) => {
        this.cluster.witness.report("client", String(error));
      });
    }
  }

  /** Heals the faults, waits for progress and agreement, and checks the history. */
  async finish(): Promise<HistoryCounts | undefined> {
    const counts = await (isStranded(this.cluster) ? this.#finishStranded() : this.#recover());
    if (hasLostWrites(this.cluster)) await this.#finishAfterLoss();
    return counts;
  }

  async #recover(): Promise<HistoryCounts | undefined> {
    const { nodes, witness } = this.cluster;
    await this.#phase(() => this.#healAndElect());
    await this.#phase(() => replacedVotersReturn(this.cluster, this.#transferMs));
    await this.#phase(() => lostMembersReturn(this.cluster, this.#transferMs));
    await this.#phase(() => this.#settle());
    await this.#phase(() => smallestLimitHolds(this.cluster, this.#healthy));
    for (const node of nodes) node.countMetrics();
    return witness.violation === undefined ? this.#judge() : undefined;
  }

  /** Checks safety only, after giving a cluster without a quorum time to misbehave. */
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

  /** Excuses a loss that no member could prevent. The cluster must still neither stall nor leak. */
  async #finishAfterLoss(): Promise<void> {
    const { cluster } = this;
    const { world, witness, coverage } = cluster;
    const { raft, workload } = this.#plan;
    coverage.add("loss after an undetectable rollback");
    const { violation } = witness;
    world.note("excused", 0, 0, () => JSON.stringify(violation));
    excuseLoss(cluster);
    this.#broken = [];
    await this.#phase(() => healAfterLoss(cluster, this.injector));
    await this.#phase(async () => {
      for (const client of this.#clients) client.stop();
      this.#coordination.stopWriting();
      await world.run(world.nowMs + 6 * raft.electionTimeoutMs + 2 * workload.timeoutMs);
      this.#checkCallsEnded();
      this.#coordination.end();
    });
    await this.#phase(async () => {
      const catchUpMs = 6 * raft.electionTimeoutMs + this.#backlogMs + this.#transferMs;
      await world.run(world.nowMs + catchUpMs, () => findLagAfterLoss(cluster) === undefined);
      const lag = findLagAfterLoss(cluster);
      if (lag !== undefined) witness.report("L3", lag);
    });
    await this.#phase(() => this.#idle(() => servingNodes(cluster)));
  }

  #checkCallsEnded(): void {
    if (this.#clients.some(({ busy }) => busy) || this.#coordination.isBusy) {
      this.cluster.witness.report("L2", "a call did not finish within its timeout");
    }
  }

  async #phase(phase: () => Promise<void>): Promise<void> {
    if (this.cluster.witness.violation === undefined) await phase();
  }

  /** Checks that a leader is elected in bounded time once a quorum is healthy. */
  async #healAndElect(): Promise<void> {
    const { world, witness } = this.cluster;
    this.#broken = this.injector.heal(brokenOf(this.#plan)).map(({ id }) => id);
    const { electionTimeoutMs } = this.#plan.raft;
    // A leader must commit before serving, which may require a snapshot transfer (seed 365).
    const electMs = electionTimeoutsMax * electionTimeoutMs;
    const withinMs = this.#pausedMs + electMs + this.#transferMs;
    const elected = await world.run(world.nowMs + withinMs, () => this.#leaderServes);
    if (elected || witness.violation !== undefined) return;
    witness.report("L1", `no leader is serving ${Math.round(withinMs)} ms after the faults ended`);
  }

  /** Checks that calls finish, all nodes catch up, and the leader is stable. */
  async #settle(): Promise<void> {
    const { world, witness } = this.cluster;
    const { raft, workload } = this.#plan;
    // Outlast any call that was lost just as the faults ended.
    const quietMs = this.#pausedMs + 6 * raft.electionTimeoutMs + 2 * workload.timeoutMs;
    const answeredBefore = this.#answeredWrites;
    const term = highestTerm(this.#healthy);
    await world.run(world.nowMs + quietMs);
    // A few slow clients may have completed almost nothing so far (seed 513886).
    await world.run(world.nowMs + this.#answersMs, () => this.#isAnsweredEnough);
    if (witness.violation !== undefined) return;
    for (const client of this.#clients) client.stop();
    await this.#awaitLeaseExpiry();
    if (witness.violation !== undefined) return;
    const catchUpMs = quietMs + this.#backlogMs + this.#transferMs;
    await world.run(world.nowMs + catchUpMs, () => this.#isCaughtUp);
    if (witness.violation !== undefined) return;
    if (this.#answeredWrites === answeredBefore && !(await this.#leaderAnswers(quietMs))) {
      witness.report("L2", `no write succeeded within ${quietMs} ms despite a leader`);
      return;
    }
    await world.run(world.nowMs + quietMs);
    if (witness.violation !== undefined) return;
    this.#checkCallsEnded();
    const hearMs = quietMs + silentMs;
    // A mute node cannot acknowledge entries, so it stops receiving them and its watchers starve
    // (seed 236).
    const isMute = brokenOf(this.#plan).some(({ how }) => how === "mute");
    const hear = (): string | undefined =>
      isMute ? undefined : this.#coordination.findUndelivered(this.#broken);
    await world.run(world.nowMs + hearMs, () => hear() === undefined);
    const unheard = hear();
    if (unheard !== undefined) {
      witness.report("W3", `${unheard}, ${hearMs} ms after the faults`);
    }
    this.#coordination.end();
    // The leader may have just appended a compaction entry (seed 333).
    await world.run(world.nowMs + catchUpMs, () => this.#isCaughtUp);
    if (witness.violation !== undefined) return;
    // Allow one leftover election per healthy voter, and one for a removed leader's transfer.
    if (highestTerm(this.#healthy) > term + this.#healthy.length + 1) {
      witness.report(
        "L4",
        `the term rose from ${term} to ${highestTerm(this.#healthy)} without faults`,
      );
    }
    this.#checkAgreement();
    if (witness.violation === undefined) await this.#idle(() => this.#healthy);
  }

  /** Checks that leases expire promptly once keep-alives stop. */
  async #awaitLeaseExpiry(): Promise<void> {
    const { world, witness } = this.cluster;
    const coordination = this.#coordination;
    coordination.stopWriting();
    // A call in flight may still grant a lease.
    const callsMs = 2 * this.#plan.workload.timeoutMs;
    await world.run(world.nowMs + callsMs, () => !coordination.isBusy);
    // An expiry must be committed, which may require a snapshot transfer (seed 530).
    const expiryMs = coordination.expiryMs + this.#backlogMs + this.#transferMs;
    await world.run(world.nowMs + expiryMs, () => coordination.hasNoLeases);
    if (coordination.hasNoLeases) return;
    const { leases } = this.cluster.equalStores.twin;
    const [[id, { ttlMs }] = [0, { ttlMs: 0 }]] = leases;
    witness.report(
      "T2",
      `lease ${id} with a TTL of ${ttlMs} ms did not expire within ${expiryMs} ms`,
    );
  }

  /**
   * Writes directly to the leader. The workload alone may not succeed: a few clients may never find
   * the leader (seed 502120), and many may overload a slow disk (seed 506001).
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
      // A leader that is transferring leadership refuses writes, so look up the leader each time.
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

  /** Checks that an idle, healthy cluster sends little and leaks nothing. */
  async #idle(healthy: () => readonly SimulatedNode[]): Promise<void> {
    const { world, witness, network, nodes } = this.cluster;
    const { raft, voters, disk, limits } = this.#plan;
    const { electionTimeoutMs, heartbeatIntervalMs, logCacheBytes, inflightMessagesMax } = raft;
    const durationMs = idleElectionTimeouts * electionTimeoutMs;
    const term = highestTerm(healthy());
    const { sent } = network.counters;
    const unusedFilesDeleted = expectUnusedFilesDeleted(this.cluster, healthy());
    await world.run(world.nowMs + durationMs);
    const storm = findStorm({
      durationMs,
      nodes: nodes.length,
      voters: Math.max(voters, healthy().length),
      broken: nodes.length - healthy().length,
      electionTimeoutMs,
      heartbeatIntervalMs,
      terms: highestTerm(healthy()) - term,
      messages: network.counters.sent - sent,
    });
    if (storm !== undefined) witness.report("L4", storm);
    // Exclude delayed messages: hundreds may linger after a leader loses its quorum (seed 507749).
    const callers = this.#clients.length + (this.#plan.coordination?.programs ?? 0);
    const timers = findTimerLeak(world.planned - network.straysUnderWay, nodes.length, callers);
    if (timers !== undefined) witness.report("L6", timers);
    // An idle node takes a last checkpoint, whose purge may have just begun (seed 500012).
    const filesMax = Math.max(0, ...healthy().map((node) => node.disk.fileCount));
    const hasPurged = () => !healthy().some(({ driver, mirror }) => driver && mirror.isPurging);
    await world.run(world.nowMs + filesMax * syncsPerSegment * disk.syncMs, hasPurged);
    for (const { id, driver, disk: files } of healthy()) {
      if (driver === undefined) continue;
      // After a loss, a node may have no leader that could commit its last entries, and must keep
      // them (seed 53635700036000).
      if (hasLostWrites(this.cluster) && !isLed(this.cluster, id)) continue;
      const leftovers = findLeftovers({
        id,
        status: driver.status(),
        metrics: driver.metrics(),
        files: files.fileCount,
        segmentBytes: disk.segmentBytesMin ?? (limits ? SMALL_SEGMENT_BYTES : disk.segmentBytes),
        logCacheBytes,
        inflightMessagesMax,
        snapshotsKept: disk.snapshotsKept ?? 2,
        broken: nodes.length - healthy().length,
      });
      if (leftovers !== undefined) witness.report("L6", leftovers);
    }
    await unusedFilesDeleted();
    for (const { id, kv } of healthy()) {
      const miscounted = kv && world.aside(() => findMiscountedFile(kv.store));
      if (miscounted !== undefined) witness.report("P1", `node ${id}: ${miscounted}`);
    }
  }

  /** Checks that every healthy node has applied the leader's log and has the same state. */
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
        const message = `node ${node.id} applied up to ${applied}, but the leader's log ends at ${target.last.index}`;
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
    const effect = refusalsAreFinal(refused, appliedOnce);
    if (effect !== undefined) witness.report("C3", effect);
    const seen = this.#coordination.judge();
    if (seen !== undefined) witness.report(...ruleOf(seen));
    const verdict = checkHistory(this.#history, needed);
    if (verdict.kind !== "ok") witness.report(`C1 ${verdict.kind}`, verdict.explanation);
    return verdict.counts;
  }

  /** The members that may be working, including rolled-back ones that lost nothing. */
  get #standing(): readonly SimulatedNode[] {
    const { nodes, roster } = this.cluster;
    return nodes.filter(({ id, isEnrolled }) => {
      return isEnrolled && !this.#broken.includes(id) && roster.has(id);
    });
  }

  get #healthy(): readonly SimulatedNode[] {
    return this.#standing.filter(({ isDamaged }) => !isDamaged);
  }

  /** The time until all paused processes resume. */
  get #pausedMs(): number {
    const { nodes, world } = this.cluster;
    return Math.max(0, ...nodes.map((node) => (node.process?.nowMs ?? 0) - world.nowMs));
  }

  /**
   * A generous time budget for snapshot transfers, from the store's size, bandwidth and latency:
   * two per node, sequentially (seeds 502982, 442329987561027).
   */
  get #transferMs(): number {
    const { snapshots, workload, network, disk, limits } = this.#plan;
    if (snapshots === undefined) return 0;
    const { snapshotBytesPerSecond, snapshotChunkBytes, snapshotWindowChunks } = snapshots;
    const { records, events } = this.cluster.equalStores.twin;
    // A large value is in the history, and may be the current record too.
    const largeBytes = (limits?.largeWrites ?? []).reduce((sum, { bytes }) => sum + 2 * bytes, 0);
    const bytes =
      2_000 + largeBytes + (records.size + events.length) * (workload.paddingBytes + 200);
    const atRateMs = snapshotBytesPerSecond === 0 ? 0 : (1_000 * bytes) / snapshotBytesPerSecond;
    const windows = Math.ceil(bytes / (snapshotChunkBytes * snapshotWindowChunks));
    // The receiver writes chunks to disk one at a time (seed 600828).
    const diskMs = snapshotWindowChunks * syncsPerChunk * disk.syncMs;
    const windowMs = latenciesPerWindow * network.latencyMs + diskMs;
    return 3 * atRateMs + 2 * this.#healthy.length * windows * windowMs;
  }

  /** Whether every healthy node has applied and synced the leader's whole log. */
  get #isCaughtUp(): boolean {
    // This runs after every event, so do the cheap check first.
    const applied = new Set(this.#healthy.map(({ kv }) => kv?.store.lastApplied));
    if (applied.size > 1) return false;
    const last = this.cluster.leader?.driver?.status().last.index;
    if (last === undefined || this.#backlogMs > 0) return false;
    return applied.size === 0 || applied.has(last);
  }

  /**
   * The time that a slow disk needs to sync its backlog. A learner that caught up quickly may have
   * hundreds of entries to write before it is promoted (seed 500352). With a cache of a few pages,
   * applying an entry may also take a whole checkpoint.
   */
  get #backlogMs(): number {
    const { pages, disk } = this.#plan;
    const syncs = this.#healthy.map(({ kv }) => {
      if (kv === undefined) return 0;
      const { last, durableIndex, appliedIndex } = kv.driver.status();
      const unapplied = pages?.cachePages === undefined ? 0 : last.index - appliedIndex;
      return (last.index - durableIndex) * syncsPerSegment + unapplied * SYNCS_PER_CHECKPOINT;
    });
    return Math.max(0, ...syncs) * disk.syncMs;
  }

  get #leaderServes(): boolean {
    return this.#standing.some((node) => node.kv?.driver.status().leaderReady === true);
  }

  get #answeredWrites(): number {
    return this.#history.filter(({ op, status }) => op !== "get" && status === "ok").length;
  }

  /** The time that a single client needs for the required calls, even if each is slow. */
  get #answersMs(): number {
    const { thinkMs, timeoutMs } = this.#plan.workload;
    return answeredMargin * answersNeeded.answeredMin * (thinkMs + timeoutMs);
  }

  get #isAnsweredEnough(): boolean {
    const { violation } = this.cluster.witness;
    return violation !== undefined || isAnsweredEnough(this.#history, answersNeeded);
  }
}

/** A run with almost no completed operations proves nothing. */
const answersNeeded = { answeredMin: 20, writesMin: 5, stepsMaxPerKey: 100_000 };
/** A margin for random think times and refused calls. */
const answeredMargin = 2;
/** Syncs needed to write a chunk, including the disk work queued before it. */
const syncsPerChunk = 4;
const latenciesPerWindow = 6; // A round trip, plus jitter.
/** Syncs to prepare, switch to and write a segment. One entry may fill a whole segment. */
const syncsPerSegment = 10;
/** Split votes happen, but this many in a row are practically impossible. */
const electionTimeoutsMax = 30;
/** The time that an idle client needs to detect a broken connection. */
const silentMs = 40_000;
/** How long to observe the idle cluster. */
const idleElectionTimeouts = 10;

function highestTerm(nodes: readonly SimulatedNode[]): number {
  return Math.max(...nodes.map((node) => node.kv?.driver.status().term ?? 0));
}

/** Whether so many directories are lost that only an operator can restore service. */
function isStranded({ nodes, roster, isFounded }: Cluster): boolean {
  // Bootstrap needs all initial members, so the others wait forever for one that stopped.
  const hasStopped = ({ id, isFirst, isSpent }: SimulatedNode) =>
    isFirst && isSpent && roster.has(id);
  if (!isFounded && nodes.some(hasStopped)) return true;
  // Empty voters elect no one while a learner has entries that they have lost (seed 60, directories).
  const holders = nodes.filter(({ hasEntries }) => hasEntries).map(({ id }) => id);
  const isVoter = (id: number): boolean =>
    allVoters(voterSetsOf(roster.committed)).includes(id as NodeId);
  if (holders.length > 0 && !holders.some(isVoter)) return true;
  const isLost = nodes.some(({ isDamaged }) => isDamaged);
  const canServe = ({ isDamaged, hasEntries }: SimulatedNode): boolean =>
    !isDamaged && (hasEntries || isFounded || !isLost);
  return !roster.isQuorum((id) => nodes.some((node) => node.id === id && canServe(node)));
}
