import {
  abortable,
  type LeaderHint,
  type LogStore,
  type Member,
  type MembershipChange,
  type MembershipConfiguration,
  type NodeId,
  type NodeIdentity,
  type RaftStatus,
  type SnapshotFile,
  type SnapshotLabel,
} from "@d-engine/core";
import type { ClusterTime } from "./cluster-time.js";
import type { NodeCondition } from "./condition/node-condition.js";
import { DriverParts } from "./driver-parts.js";
import type { DriverSetup } from "./driver-setup.js";
import type { LeaderSilence } from "./leadership/leader-silence.js";
import type { LeaderTracker } from "./leadership/leader-tracker.js";
import { leaderHintOf } from "./leadership/leadership.js";
import { ReadyLeader } from "./leadership/ready-leader.js";
import { handOver, successorOf } from "./leadership/successor.js";
import type { Lifecycle, NodeState } from "./lifecycle.js";
import type { MembershipListener } from "./membership/membership-feed.js";
import type { Latencies } from "./metrics/latencies.js";
import type { Counters, DriverMetrics } from "./metrics/metrics.js";
import type { DriverOptions } from "./options.js";
import type { LocalLevel, Serve } from "./reads/reads.js";
import { recover } from "./recovery/recovery.js";
import type {
  DeadlineOptions,
  DriverReadOptions,
  MembershipChangeOptions,
} from "./request-options.js";
import type { ProposalOptions, Requests } from "./requests.js";
import type { TickFeed } from "./tick-feed.js";
import type { Admission } from "./writes/admission-control.js";

/**
 * A running node: the core, its log, its state machine and its callers. Knows its surroundings by
 * ports alone, so that what is simulated is what ships.
 *
 * A write resolves when its entry is durable on a majority and applied here. Whatever rejects with
 * outcome `rejected` has no effect, now or later.
 *
 * What it is made of stands in `DriverParts`; how a write comes back to its caller, in `NodeEvents`.
 *
 * @typeParam Result what the state machine answers to one command
 */
export class Driver<Result> {
  readonly identity: NodeIdentity;
  readonly options: DriverOptions;
  readonly leader: LeaderTracker;
  /** What `waitReady` waits for. */
  readonly readyLeader: ReadyLeader;
  /** The time by which stamps are made (rule R15). */
  readonly time: ClusterTime;
  readonly ticks: TickFeed;
  readonly latencies: Latencies;
  readonly silence: LeaderSilence;
  readonly condition: NodeCondition;
  readonly counters: Counters;
  /** See `DriverSetup.skipsMaintenance`. */
  readonly skipsMaintenance: boolean;
  readonly #log: LogStore;
  readonly #parts: DriverParts<Result>;
  readonly #requests: Requests<Result>;
  readonly #lifecycle: Lifecycle;
  #closing: Promise<void> | undefined;

  /**
   * Replays the log into the state machine and starts the node. Resolves when eventual reads can
   * be served; who leads is told by `leader`.
   *
   * @throws EngineError `DATA_CORRUPTION`, `VERSION_MISMATCH`, `STORAGE_IO_ERROR`
   */
  static async start<Result>(setup: DriverSetup<Result>): Promise<Driver<Result>> {
    try {
      setup.signal?.throwIfAborted();
      const recovered = await recover(setup);
      setup.signal?.throwIfAborted();
      const parts = new DriverParts(setup, recovered);
      const driver = new Driver(setup, parts);
      parts.loop.start();
      parts.lifecycle.run();
      const { loop, node } = parts;
      parts.takingPart.begin({
        term: () => node.term,
        configuration: () => driver.configuration,
        abstain: (term) => loop.post({ kind: "abstain", term }),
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
    this.#log = storage.log;
    this.#parts = parts;
    this.#requests = parts.requests;
    this.#lifecycle = parts.lifecycle;
  }

  get state(): NodeState {
    return this.#lifecycle.state;
  }

  /** Whether calls are taken in. */
  get serving(): boolean {
    return this.#lifecycle.state === "running";
  }

  /** Throws `CLOSED`, the failure of the node, or what else calls are refused with now. */
  checkServing(): void {
    const { refusal } = this.#parts;
    if (refusal !== undefined) throw refusal;
  }

  /** What keeps a running node from serving, in one line; `undefined` when nothing does. */
  get waitsFor(): string | undefined {
    return this.#parts.takingPart.refusal?.message;
  }

  /** Whether no call is under way. */
  get isIdle(): boolean {
    return this.#requests.idle;
  }

  /** Resolves when every call that was accepted before has ended. Never rejects. */
  settled(): Promise<void> {
    return this.#requests.settled();
  }

  /** Resolves when the node has ended, with the error that ended it, if any. Never rejects. */
  get closed(): Promise<Error | undefined> {
    return this.#lifecycle.closed;
  }

  /** What ended the node, if it failed. */
  get failure(): Error | undefined {
    return this.#lifecycle.failure;
  }

  /**
   * Proposes one command; resolves with what `finish` makes of its result once it is committed and
   * applied here. The bytes belong to the log from now on. Writes of one caller are applied in the
   * order of their calls. Aborting rejects with the signal's reason: the write may still happen.
   */
  propose<T>(
    command: Uint8Array,
    finish: (result: Result) => T,
    options?: ProposalOptions,
  ): Promise<T> {
    const { takingPart, node } = this.#parts;
    if (takingPart.takesCommands || !node.isLeader) {
      return this.#requests.propose(command, finish, options);
    }
    return this.#whenFounded(options).then((rest) => {
      return this.#requests.propose(command, finish, rest);
    });
  }

  /** Resolves to the same options, with what is left of the time. */
  async #whenFounded(options: ProposalOptions | undefined): Promise<ProposalOptions> {
    const { clock } = this.time;
    const timeoutMs = options?.timeoutMs ?? this.options.requestTimeoutMs;
    const deadlineMs = clock.nowMs() + timeoutMs;
    options?.signal?.throwIfAborted();
    await abortable(this.#parts.takingPart.whenTakingCommands(timeoutMs), options?.signal);
    return { ...options, timeoutMs: Math.max(1, deadlineMs - clock.nowMs()) };
  }

  /** Writes a command of the node's own, which is not validated; rejects like `propose`. */
  proposeSystem(command: Uint8Array, admission: Admission = "normal"): Promise<void> {
    return this.#requests.proposeSystem(command, admission);
  }

  /**
   * Hands leadership to another voter (thesis §3.10). Proposals that come meanwhile are refused
   * `LEADER_CHANGED`. Resolves when the target leads.
   *
   * @throws EngineError `NOT_LEADER`, `INVALID_REQUEST` when the target is no other voter,
   *   `CLUSTER_UNAVAILABLE` when it did not take over within an election timeout
   */
  transferLeadership(target: NodeId): Promise<void> {
    return this.#requests.transfer(target);
  }

  /**
   * Changes the members (rule R12). Resolves with the configuration that came of it when that is
   * committed and applied here, and no joint one any more.
   *
   * @throws EngineError `NOT_LEADER`, `CHANGE_IN_PROGRESS`, `VERSION_CONFLICT`,
   *   `LEARNER_NOT_READY`, `QUORUM_AT_RISK`, `INVALID_REQUEST`: no effect; `PROPOSE_FAILED` when
   *   another leader overwrote it; `OUTCOME_UNKNOWN` when it was proposed and not heard of in time
   */
  changeMembership(
    change: MembershipChange,
    options?: MembershipChangeOptions,
  ): Promise<MembershipConfiguration> {
    return this.#requests.changeMembership(change, options);
  }

  /** Calls `listener` with each configuration as it is applied here, until the answer is called. */
  subscribeMembership(listener: MembershipListener): () => void {
    return this.#parts.membership.feed.subscribe(listener);
  }

  /**
   * Calls `serve` once, at a moment at which what it sees is as fresh as `consistency` asks, and
   * resolves with its value. `serve` must be synchronous; what would keep the event loop for long
   * returns a `LongRead` of a view, which goes on in later turns.
   */
  read<T>(serve: Serve<T>, options?: DriverReadOptions): Promise<T> {
    return this.#requests.read(serve, options, false);
  }

  /**
   * The same when the event loop has time for it: many that ask at once do not keep it from anything
   * else. `serve` may be called after this has returned, at every level.
   */
  readInTurn<T>(serve: Serve<T>, options?: DriverReadOptions): Promise<T> {
    return this.#requests.read(serve, options, true);
  }

  /** A read answered at this moment; `undefined` when it asks for a lease, and none holds here. */
  readAtOnce<T>(level: LocalLevel, serve: Serve<T>): Promise<T> | undefined {
    return this.#requests.readAtOnce(level, serve);
  }

  /** The members as of the entry applied last: a committed configuration. */
  get configuration(): MembershipConfiguration {
    const { places, membership } = this.#parts;
    return places.shown(membership.applied.current);
  }

  /** Whether the applied configuration has no other member. Every embedded call asks, so no address is looked up. */
  get isOnlyMember(): boolean {
    const { logId, members } = this.#parts.membership.applied.current;
    const { nodeId, joinedAt } = this.identity;
    // Before its admission it may know only of a predecessor under its id, who was alone.
    return logId.index >= joinedAt && members.length === 1 && members[0]?.id === nodeId;
  }

  /** The members in effect, committed or not, where the log has them. */
  get recordedMembers(): readonly Member[] {
    const { places, node } = this.#parts;
    return places.recorded(node.configuration).members;
  }

  /** Whether this node leads and its noop is applied, so that it may stamp and expire (rule R15). */
  get leads(): boolean {
    return this.leader.current?.leaderId === this.identity.nodeId;
  }

  status(): RaftStatus {
    const { places, node } = this.#parts;
    const status = node.status();
    const configuration = places.shown(status.configuration);
    return configuration === status.configuration ? status : { ...status, configuration };
  }

  /** On a leader, the learners that could vote at once, the best choice first. */
  get readyLearners(): readonly NodeId[] {
    return this.#parts.node.readyLearners;
  }

  get receivingSnapshot(): boolean {
    return this.#parts.snapshots.receiving;
  }

  /**
   * Writes a snapshot of at least what is applied now; resolves when it is durable. Calls that come
   * together share one. Aborting ends the wait, not the snapshot.
   *
   * @throws EngineError `DISK_FULL`, `STORAGE_IO_ERROR`, `CLOSED`, `UNIMPLEMENTED` when storage or
   *   state machine have no snapshots, `INVALID_REQUEST` while nothing is applied
   */
  async saveSnapshot(options: Pick<DeadlineOptions, "signal"> = {}): Promise<SnapshotLabel> {
    this.checkServing();
    options.signal?.throwIfAborted();
    return abortable(this.#parts.snapshots.save(), options.signal);
  }

  /** Opens the newest snapshot, or one made as by `saveSnapshot`; it stays until it is closed. */
  async openSnapshot(): Promise<SnapshotFile> {
    this.checkServing();
    return this.#parts.snapshots.open();
  }

  /** Of the newest complete snapshot; `undefined` when there is none. */
  get newestSnapshot(): SnapshotLabel | undefined {
    return this.#parts.snapshots.newest;
  }

  get logBytes(): number {
    return this.#log.bytes;
  }

  /** Where the leader is, as far as this node knows. */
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
    };
  }

  /**
   * Hands leadership on if this node leads others, so that they need no election timeout. Then
   * stops intake, lets what was accepted finish within `closeTimeoutMs`, seals the log and
   * releases the storage. What does not finish in time rejects: `CLOSED` when it was never
   * proposed, `OUTCOME_UNKNOWN` otherwise. Idempotent, also after a failure.
   */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    const { node, logger, events } = this.#parts;
    const successor = this.serving ? successorOf(node.status()) : undefined;
    if (successor !== undefined) await handOver(this, successor, logger);
    if (this.serving) {
      this.#requests.flush();
      this.#lifecycle.beginClose();
      events.endIfDone();
    }
    await this.closed;
  }
}
