import type { LeaderHint } from "../../../base/errors.ts";
import type { LogIndex, NodeId, Term } from "../../../base/ids.ts";
import { abortable } from "../../../base/timing/sleep.ts";
import type { Entry, MembershipChange } from "../../../raft/entry.ts";
import type { Member, MembershipConfiguration } from "../../../raft/membership/configuration.ts";
import type { SnapshotLabel } from "../../../raft/message.ts";
import type { LogStore } from "../../../raft/ports/log-store.ts";
import type { SnapshotFile } from "../../../raft/ports/snapshot-store.ts";
import type { NodeIdentity } from "../../../raft/ports/storage-engine.ts";
import type { RaftStatus } from "../../../raft/status.ts";
import { Spiller } from "./checkpoints/flush-pages.ts";
import type { ClusterTime } from "./cluster-time.ts";
import type { NodeCondition } from "./condition/node-condition.ts";
import { DriverParts } from "./driver-parts.ts";
import type { DriverSetup } from "./driver-setup.ts";
import type { LeaderSilence } from "./leadership/leader-silence.ts";
import type { LeaderTracker } from "./leadership/leader-tracker.ts";
import { leaderHintOf } from "./leadership/leadership.ts";
import { ReadyLeader } from "./leadership/ready-leader.ts";
import { handOver, successorOf } from "./leadership/successor.ts";
import type { Lifecycle, NodeState } from "./lifecycle.ts";
import { type AlarmState, NO_ALARMS } from "./membership/alarm-log.ts";
import type { MembershipListener } from "./membership/membership-feed.ts";
import { NO_RESERVED_IDS, type ReservedIds } from "./membership/reserved-ids.ts";
import type { Latencies } from "./metrics/latencies.ts";
import type { Counters, DriverMetrics } from "./metrics/metrics.ts";
import type { DriverOptions } from "./options.ts";
import type { LocalLevel, Serve } from "./reads/reads.ts";
import { recover } from "./recovery/recovery.ts";
import type {
  DeadlineOptions,
  DriverReadOptions,
  MembershipChangeOptions,
} from "./request-options.ts";
import type { ProposalOptions, Requests } from "./requests.ts";
import type { FrozenSnapshot } from "./snapshots/frozen-snapshot.ts";
import type { LogKeptFor } from "./snapshots/log-purger.ts";
import type { TransferSpace } from "./snapshots/transfer-space.ts";
import type { TickFeed } from "./tick-feed.ts";
import { TICK_WITHIN_MS } from "./ticker.ts";
import type { Admission } from "./writes/admission-control.ts";

/** Deferred commands, and the writes in flight before them, take at most this many bytes. */
const deferredBytesMax = 64 * 1024;

/**
 * A running node: the Raft core with its log, state machine and pending calls. All I/O goes through
 * interfaces, so the simulator runs the same code as production.
 *
 * A write resolves once its entry is durable on a majority and applied locally. A call that fails
 * with outcome `rejected` has no effect, now or later.
 *
 * `DriverParts` wires the components, and `NodeEvents` routes results back to callers.
 *
 * @typeParam Result the state machine's result for one command
 */
export class Driver<Result> {
  readonly identity: NodeIdentity;
  readonly options: DriverOptions;
  readonly leader: LeaderTracker;
  /** The leader state that `waitReady` waits for. */
  readonly readyLeader: ReadyLeader;
  /** The cluster time used to timestamp commands. */
  readonly time: ClusterTime;
  readonly ticks: TickFeed;
  readonly latencies: Latencies;
  readonly silence: LeaderSilence;
  readonly condition: NodeCondition;
  readonly counters: Counters;
  readonly reservations: ReservedIds;
  /** @internal */
  readonly alarms: AlarmState;
  /** Returns when the latest block of the event loop ended (rule: blocked-calls). @internal */
  readonly blockEndedMs: () => number;
  readonly electionTimeoutMs: number;
  /** @internal */
  readonly random: DriverSetup<Result>["random"];
  /** See `DriverSetup.skipsMaintenance`. */
  readonly skipsMaintenance: boolean;
  /** Called before the node closes or changes its membership; see `proposeDeferred`. @internal */
  logDeferred: (() => void) | undefined;
  /** Returns true if it has proposed a command, which is then logged ahead of the change. @internal */
  beforeMembershipChange: (() => boolean) | undefined;
  readonly #hasRoomForDeferred: boolean;
  readonly #log: LogStore;
  readonly #parts: DriverParts<Result>;
  readonly #requests: Requests<Result>;
  readonly #lifecycle: Lifecycle;
  #closing: Promise<void> | undefined;
  #resigning: { readonly term: number; readonly done: Promise<void> } | undefined;

  /**
   * Replays the log into the state machine and starts the node. Resolves once eventual reads can be
   * served. Use `leader` to find out when there is a leader.
   *
   * @throws EngineError `DATA_CORRUPTION`, `VERSION_MISMATCH`, `STORAGE_IO_ERROR`
   */
  static async start<Result>(setup: DriverSetup<Result>): Promise<Driver<Result>> {
    try {
      setup.signal?.throwIfAborted();
      const { pages } = setup.storage;
      const { paged } = setup.stateMachine;
      const spiller = pages && paged && new Spiller(pages, paged, false);
      const recovered = await recover({ ...setup, spiller });
      setup.signal?.throwIfAborted();
      const parts = new DriverParts(setup, recovered);
      const driver = new Driver(setup, parts);
      parts.loop.start();
      parts.lifecycle.run();
      const { loop, node } = parts;
      parts.takingPart.begin({
        term: () => node.term,
        configuration: () => driver.configuration,
        abstain: (term, peerHasEntries, logFloor) =>
          loop.post({ kind: "abstain", term, peerHasEntries, logFloor }),
        expel: (error) => loop.fail(error),
      });
      return driver;
    } catch (error) {
      await setup.storage.close();
      throw error;
    }
  }

  private constructor(setup: DriverSetup<Result>, parts: DriverParts<Result>) {
    const { storage, options } = setup;
    this.skipsMaintenance = setup.skipsMaintenance ?? false;
    this.identity = storage.identity;
    this.options = options;
    this.leader = parts.leader;
    this.readyLeader = new ReadyLeader(parts);
    this.time = parts.time;
    this.ticks = parts.ticks;
    this.latencies = parts.latencies;
    this.silence = parts.silence;
    this.condition = parts.condition;
    this.counters = parts.counters;
    this.reservations = setup.reservations ?? NO_RESERVED_IDS;
    this.electionTimeoutMs = setup.raftOptions.electionTimeoutMs;
    this.random = setup.random;
    this.alarms = setup.alarms ?? NO_ALARMS;
    this.blockEndedMs = parts.requests.blocks.endedMs;
    this.#hasRoomForDeferred = setup.raftOptions.uncommittedBytesMax >= deferredBytesMax;
    this.#log = storage.log;
    this.#parts = parts;
    this.#requests = parts.requests;
    this.#lifecycle = parts.lifecycle;
  }

  get state(): NodeState {
    return this.#lifecycle.state;
  }

  /** Whether the node accepts calls. */
  get serving(): boolean {
    return this.#lifecycle.state === "running";
  }

  /** Throws if the node is rejecting calls, for example because it has closed or failed. */
  checkServing(): void {
    const { refusal } = this.#parts;
    if (refusal !== undefined) throw refusal;
  }

  /** Like `checkServing`, but also throws while the members disagree about the data. */
  checkServingData(): void {
    const { dataRefusal } = this.#parts;
    if (dataRefusal !== undefined) throw dataRefusal;
  }

  /** A one-line reason why a running node cannot serve yet, or `undefined` if it can. */
  get waitsFor(): string | undefined {
    const { refusal, dispute } = this.#parts.takingPart;
    return (refusal ?? dispute)?.message;
  }

  /** Names the damaged pages and the remedy, or is `undefined` if none are known. @internal */
  get damage(): string | undefined {
    return this.#parts.damage.report;
  }

  /** Whether no call is in flight. */
  get isIdle(): boolean {
    return this.#requests.idle;
  }

  /** Resolves when all calls accepted so far have settled. Never rejects. */
  settled(): Promise<void> {
    return this.#requests.settled();
  }

  /** Resolves when the node has stopped, with the error that stopped it, if any. Never rejects. */
  get closed(): Promise<Error | undefined> {
    return this.#lifecycle.closed;
  }

  /** The error that stopped the node, if it failed. */
  get failure(): Error | undefined {
    return this.#lifecycle.failure;
  }

  /**
   * Proposes a command and resolves with `finish(result)` once it is committed and applied locally.
   * The log takes ownership of the bytes. A caller's writes are applied in call order. Aborting
   * rejects with the signal's reason, but the write may still take effect.
   */
  propose<T>(
    command: Uint8Array,
    finish: (result: Result) => T,
    options?: ProposalOptions,
  ): Promise<T> {
    const { takingPart, node } = this.#parts;
    if (takingPart.takesCommands || !node.isLeader) {
      return this.#timed(this.#requests.propose(command, finish, options), options);
    }
    return this.#whenBootstrapped(options).then((rest) => {
      return this.#timed(this.#requests.propose(command, finish, rest), rest);
    });
  }

  /** Asks for frequent ticks if the next idle tick could be too late for this call's timeout. */
  #timed<T>(call: Promise<T>, options: DeadlineOptions | undefined): Promise<T> {
    const timeoutMs = options?.timeoutMs ?? this.options.requestTimeoutMs;
    if (timeoutMs < TICK_WITHIN_MS) this.#lifecycle.reviewTick();
    return call;
  }

  /** See `Requests.proposeNext`. Only a ready leader without other members does so. @internal */
  proposeNext<T>(
    command: Uint8Array,
    finish: (result: Result) => T,
    options: ProposalOptions,
    mayWait: boolean,
  ): Promise<T> | undefined {
    const { takingPart, node } = this.#parts;
    if (!node.acceptsAlone || !takingPart.takesCommands) return undefined;
    return this.#requests.proposeNext(command, finish, options, mayWait);
  }

  /** Whether this is a ready leader without other members, which can use `proposeDeferred`. @internal */
  get mayDefer(): boolean {
    const { takingPart, node } = this.#parts;
    return this.#hasRoomForDeferred && node.leadsAlone && takingPart.takesCommands && this.leads;
  }

  /**
   * Proposes commands that were acknowledged while the log was idle. They get one log batch, ahead of all
   * later writes, and only a node that stops refuses them (rule: deferred-renewals).
   * @internal
   */
  proposeDeferred(commands: readonly Uint8Array[]): Promise<unknown> {
    const { loop } = this.#parts;
    const joined = new Set(commands.slice(1));
    loop.joined = joined;
    return this.#requests.proposeDeferred(commands).finally(() => {
      if (loop.joined === joined) loop.joined = undefined;
    });
  }

  /** The number of writes that have been accepted, but have not settled. @internal */
  get pendingProposals(): number {
    return this.#requests.pendingProposals;
  }

  /** The size of `pendingProposals`. @internal */
  get pendingProposalBytes(): number {
    return this.#requests.pendingProposalBytes;
  }

  /** Proposes the queued writes within this event-loop iteration. @internal */
  flushSoon(): void {
    this.#requests.flushSoon();
  }

  /** Waits for cluster bootstrap, then returns the options with the remaining timeout. */
  async #whenBootstrapped(options: ProposalOptions | undefined): Promise<ProposalOptions> {
    const { clock } = this.time;
    const timeoutMs = options?.timeoutMs ?? this.options.requestTimeoutMs;
    const deadlineMs = clock.nowMs() + timeoutMs;
    options?.signal?.throwIfAborted();
    await abortable(this.#parts.takingPart.whenTakingCommands(timeoutMs), options?.signal);
    return { ...options, timeoutMs: Math.max(1, deadlineMs - clock.nowMs()) };
  }

  /** Proposes an internal command without validating it. Rejects like `propose`. */
  proposeSystem(command: Uint8Array, admission: Admission = "normal"): Promise<void> {
    return this.#timed(this.#requests.proposeSystem(command, admission), undefined);
  }

  /**
   * Transfers leadership to another voter (Raft thesis §3.10) and resolves once the target is the
   * leader. Proposals made during the transfer are rejected with `LEADER_CHANGED`.
   *
   * @throws EngineError `NOT_LEADER`; `INVALID_REQUEST` if the target is not another voter;
   *   `CLUSTER_UNAVAILABLE` if it does not take over within an election timeout
   */
  transferLeadership(target: NodeId): Promise<void> {
    return this.#requests.transfer(target);
  }

  /**
   * Changes the membership. Resolves with the resulting configuration once it is committed, applied
   * locally and no longer joint.
   *
   * @throws EngineError `NOT_LEADER`, `CHANGE_IN_PROGRESS`, `VERSION_CONFLICT`,
   *   `LEARNER_NOT_READY`, `QUORUM_AT_RISK` or `INVALID_REQUEST`, with no effect; `PROPOSE_FAILED`
   *   if another leader overwrote the change; `OUTCOME_UNKNOWN` if it timed out after being
   *   proposed
   */
  changeMembership(
    change: MembershipChange,
    options?: MembershipChangeOptions,
  ): Promise<MembershipConfiguration> {
    this.logDeferred?.();
    if (this.beforeMembershipChange?.()) this.#requests.flush();
    return this.#timed(this.#requests.changeMembership(change, options), options);
  }

  /** Calls `listener` with each locally applied configuration. Returns an unsubscribe function. */
  subscribeMembership(listener: MembershipListener): () => void {
    return this.#parts.membership.feed.subscribe(listener);
  }

  /**
   * Calls `serve` once the state is as fresh as `consistency` requires, and resolves with its
   * result. `serve` must be synchronous. For work that would block the event loop, it returns a
   * `LongRead` over a snapshot view, which continues in later event-loop iterations.
   */
  read<T>(serve: Serve<T>, options?: DriverReadOptions): Promise<T> {
    return this.#requests.read(serve, options, false);
  }

  /**
   * Like `read`, but scheduled so that many concurrent reads cannot starve the event loop. At every
   * consistency level, `serve` may be called after this method returns.
   */
  readInTurn<T>(serve: Serve<T>, options?: DriverReadOptions): Promise<T> {
    return this.#requests.read(serve, options, true);
  }

  /** Serves a read immediately. Returns `undefined` for a lease read without a valid lease. */
  readAtOnce<T>(level: LocalLevel, serve: Serve<T>): Promise<T> | undefined {
    return this.#requests.readAtOnce(level, serve);
  }

  /** The committed configuration as of the last applied entry. */
  get configuration(): MembershipConfiguration {
    const { places, membership } = this.#parts;
    return places.shown(membership.applied.current);
  }

  /**
   * Whether this is the only member. Called on every embedded call, so it avoids address lookups.
   */
  get isOnlyMember(): boolean {
    const { logId, members, outgoingVoters } = this.#parts.membership.applied.current;
    const { nodeId, joinedAt } = this.identity;
    // Voters that are being removed still vote, and one of them may lead.
    if (outgoingVoters !== undefined) return false;
    // A configuration from before this node joined may list an earlier node with this ID.
    return logId.index >= joinedAt && members.length === 1 && members[0]?.id === nodeId;
  }

  /** The members in effect, committed or not, with the addresses recorded in the log. */
  get recordedMembers(): readonly Member[] {
    const { places, node } = this.#parts;
    return places.recorded(node.configuration).members;
  }

  /** Whether this node is leader and has applied its no-op, so it may timestamp commands. */
  get leads(): boolean {
    return this.leader.current?.leaderId === this.identity.nodeId;
  }

  status(): RaftStatus {
    const { places, node } = this.#parts;
    const status = node.status();
    const configuration = places.shown(status.configuration);
    return configuration === status.configuration ? status : { ...status, configuration };
  }

  get term(): Term {
    return this.#parts.node.term;
  }

  get commitIndex(): LogIndex {
    return this.#parts.node.commitIndex;
  }

  get lastIndex(): LogIndex {
    return this.#parts.node.lastIndex;
  }

  /** Whether a batch is being written to the log. */
  get isWriting(): boolean {
    return this.#parts.loop.writing;
  }

  /** The term at `index`, or `undefined` if the log does not reach that far or has purged it. */
  termAt(index: LogIndex): Term | undefined {
    return this.#parts.node.termAt(index);
  }

  /** On a leader, the learners that are ready for promotion, best first. */
  get readyLearners(): readonly NodeId[] {
    return this.#parts.node.readyLearners;
  }

  get receivingSnapshot(): boolean {
    return this.#parts.snapshots.receiving;
  }

  /**
   * Saves a snapshot that includes everything applied so far, and resolves when it is durable.
   * Concurrent calls share one snapshot. Aborting cancels the wait but not the snapshot.
   *
   * @throws EngineError `DISK_FULL`, `STORAGE_IO_ERROR` or `CLOSED`; `UNIMPLEMENTED` if the storage
   *   or state machine does not support snapshots; `INVALID_REQUEST` if nothing is applied yet
   */
  async saveSnapshot(options: Pick<DeadlineOptions, "signal"> = {}): Promise<SnapshotLabel> {
    this.checkServing();
    options.signal?.throwIfAborted();
    return abortable(this.#parts.snapshots.save(), options.signal);
  }

  /** See `SpaceReleaser.release`. Rejects like `saveSnapshot`. @internal */
  async releaseSpace(): Promise<LogKeptFor | undefined> {
    this.checkServingData();
    return await this.#parts.snapshots.releaseSpace();
  }

  /** Opens a snapshot that the log continues, saving one if needed. The file is retained until it is closed. */
  async openSnapshot(): Promise<SnapshotFile> {
    this.checkServing();
    return this.#parts.snapshots.open();
  }

  /** See `AdminNode.freezeSnapshot`. @internal */
  freezeSnapshot(): FrozenSnapshot {
    this.checkServing();
    return this.#parts.snapshots.freeze();
  }

  /** @internal */
  get transferSpace(): TransferSpace {
    return this.#parts.snapshots.space;
  }

  /** The label of the newest complete snapshot, or `undefined` if there is none. */
  get newestSnapshot(): SnapshotLabel | undefined {
    return this.#parts.snapshots.newest;
  }

  /** About the size of the state as it was last saved, in a checkpoint or a snapshot. @internal */
  get savedBytes(): number {
    return this.#parts.snapshots.savedBytes;
  }

  get logBytes(): number {
    return this.#log.bytes;
  }

  /** See `LogStore.read`. @internal */
  readLog(from: LogIndex, to: LogIndex, bytesMax: number): Promise<readonly Entry[]> {
    return this.#log.read(from, to, bytesMax);
  }

  /** See `CommandPool`. The state machine must copy what it keeps of such a command. @internal */
  lendCommand(bytes: number): Uint8Array | undefined {
    return this.#parts.commandPool.lend(bytes);
  }

  /** See `Snapshots.replaceLog`. @internal */
  replaceLog(): Promise<void> {
    return this.#parts.snapshots.replaceLog();
  }

  /** See `LogStore.bytesAfter`. @internal */
  logBytesAfter(index: LogIndex): number {
    return this.#log.bytesAfter?.(index) ?? 0;
  }

  /** Returns the leader's ID and address, if known. */
  leaderHint(): LeaderHint | undefined {
    return leaderHintOf(this.#parts.node, this.#parts.places);
  }

  metrics(): DriverMetrics {
    return {
      ...this.counters,
      ...this.#requests.metrics(),
      ...this.#parts.snapshots.metrics(),
      ...this.#parts.loop.metrics(),
      logBytes: this.logBytes,
      pagesDamaged: this.#parts.damage.count,
    };
  }

  /**
   * Closes the node. A leader first transfers leadership, so the other members need not wait for an
   * election timeout. The node then stops accepting calls, gives pending ones `closeTimeoutMs` to
   * finish, seals the log and releases the storage. Unfinished calls reject with `CLOSED` if they
   * were never proposed, and with `OUTCOME_UNKNOWN` otherwise. Idempotent, even after a failure.
   */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  /**
   * Hands leadership to another voter ahead of a shutdown, if this node leads and one is ready. It
   * tries at most twice per term, and only logs a failure.
   */
  async resign(): Promise<void> {
    await this.#resign();
  }

  #resign(): Promise<void> | undefined {
    if (!this.serving) return undefined;
    const { node, logger } = this.#parts;
    this.logDeferred?.();
    if (this.leads) this.#logTime();
    const status = node.status();
    if (this.#resigning?.term === status.term) return this.#resigning.done;
    const successor = successorOf(status);
    if (successor === undefined) return undefined;
    const next = () => (this.serving ? successorOf(node.status()) : undefined);
    this.#resigning = { term: status.term, done: handOver(this, successor, logger, next) };
    return this.#resigning.done;
  }

  async #close(): Promise<void> {
    const { events } = this.#parts;
    const resigning = this.#resign();
    if (resigning !== undefined) await resigning;
    if (this.serving) {
      this.#requests.flush();
      this.#lifecycle.beginClose();
      events.endIfDone();
    }
    await this.closed;
  }

  /**
   * Logs the cluster time, so that a restart continues from it (rule: time-entries). The entry
   * counts even if it is not committed, so closing does not wait for a quorum that may be gone.
   */
  #logTime(): void {
    const command = this.time.unloggedTime();
    if (command === undefined) return;
    const waiting = new AbortController();
    const options = { admission: "upkeep", signal: waiting.signal } as const;
    // The call is aborted below. If the entry is lost, leases expire as late as after a crash.
    this.#requests.propose(command, () => undefined, options).catch(() => undefined);
    this.#requests.flush();
    waiting.abort();
  }
}
