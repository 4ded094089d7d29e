import { checkTimeout } from "../../../base/check-timeout.ts";
import type { ClockWatch } from "../../../base/clock-watch.ts";
import { EngineError, type LeaderHint } from "../../../base/errors.ts";
import type { LogIndex, NodeId, RequestId } from "../../../base/ids.ts";
import { assertNever } from "../../../base/invariant.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { InputEvent, Reply } from "../../../raft/effects.ts";
import type { Entry, MembershipChange } from "../../../raft/entry.ts";
import type { MembershipConfiguration } from "../../../raft/membership/configuration.ts";
import type { StateMachine } from "../../../raft/ports/state-machine.ts";
import type { RaftNode } from "../../../raft/raft-node.ts";
import { BlockWatch, restartsOf } from "./block-watch.ts";
import {
  diskFull,
  notServing,
  refusalError,
  stopped,
  stoppedWhileProposed,
} from "./driver-errors.ts";
import { Transfers } from "./leadership/transfers.ts";
import type { AppliedConfiguration } from "./membership/applied-configuration.ts";
import { MembershipChanges } from "./membership/membership-changes.ts";
import type { Latencies, WaitTimer } from "./metrics/latencies.ts";
import type { DriverMetrics } from "./metrics/metrics.ts";
import { type LocalLevel, Reads, type Serve } from "./reads/reads.ts";
import type {
  DeadlineOptions,
  DriverReadOptions,
  MembershipChangeOptions,
} from "./request-options.ts";
import {
  type Admission,
  AdmissionControl,
  type AdmissionControlSetup,
} from "./writes/admission-control.ts";
import { BatchLinger } from "./writes/batch-linger.ts";
import { HoldTimer } from "./writes/hold-timer.ts";
import { isManyReaders } from "./writes/proposal-pace.ts";
import { NEVER_DROPPED, type ProposalOutcomes, ProposalQueue } from "./writes/proposal-queue.ts";
import { StrandedWrites } from "./writes/stranded-writes.ts";

export interface RequestsSetup<Result> extends AdmissionControlSetup {
  readonly node: RaftNode;
  readonly stateMachine: StateMachine<Result>;
  /** The configuration as of the last applied entry. */
  readonly configuration: AppliedConfiguration;
  readonly clock: Clock;
  readonly latencies: Latencies;
  readonly post: (event: InputEvent) => void;
  /** Whether a batch is being written to the log. */
  readonly writing: () => boolean;
  /** Whether the state machine is in the middle of a command. */
  readonly applying: () => boolean;
  readonly leaderHint: () => LeaderHint | undefined;
  readonly clocks: ClockWatch;
  /** Like `notServing`, but for the reads and writes of clients. */
  readonly dataRefusal: () => Error | undefined;
  /** Called when a call starts waiting for the event loop or a tick rather than the core. */
  readonly joined: () => void;
}

export interface ProposalOptions extends DeadlineOptions {
  /** @defaultValue "normal" */
  readonly admission?: Admission | undefined;
}

/**
 * Manages a node's pending calls: validates them, batches them for the core, and settles each
 * exactly once with a result, a rejection, a timeout or a shutdown error.
 *
 * Calls made within one event-loop iteration go to the core together. A busy cluster batches writes
 * for longer (`BatchLinger`), up to two ticks.
 */
export class Requests<Result> {
  readonly blocks: BlockWatch;
  readonly #setup: RequestsSetup<Result>;
  readonly #admission: AdmissionControl;
  readonly #proposals: ProposalQueue<Result>;
  readonly #stranded: StrandedWrites;
  readonly #linger: BatchLinger;
  readonly #hold: HoldTimer;
  readonly #reads: Reads;
  readonly #transfers = new Transfers();
  readonly #changes = new MembershipChanges();
  #lastRequestId = 0;
  #flushScheduled = false;
  /** True after a large read batch, so the next one collects a full event-loop iteration. */
  #hasManyReaders = false;
  readonly #flushTurn = (): void => {
    this.#flushScheduled = false;
    if (!this.#mayLinger()) return this.flush();
    this.#setup.joined();
    this.#askForReads();
  };

  constructor(setup: RequestsSetup<Result>) {
    this.#setup = setup;
    const { proposalEntriesMax: entriesMax, proposalBytesMax: bytesMax } = setup.options;
    const { clock, latencies } = setup;
    const timer: WaitTimer = {
      nowMs: () => clock.nowMs(),
      ended: (tookMs, count) => latencies.write.observe(tookMs, count),
    };
    this.#proposals = new ProposalQueue({ entriesMax, bytesMax }, timer);
    this.#stranded = new StrandedWrites(setup, this.#proposals);
    this.#linger = new BatchLinger({
      ...setup,
      queued: () => this.#proposals.openEntries,
      unanswered: () => this.#proposals.gauge.count,
      onExpired: () => this.flush(),
    });
    this.#hold = new HoldTimer(clock, () => this.flush());
    this.#admission = new AdmissionControl(setup, this.#proposals.gauge);
    this.#reads = new Reads({
      ...setup,
      notServing: setup.dataRefusal,
      gathered: () => this.#scheduleReads(),
    });
    this.blocks = new BlockWatch({
      clock,
      isAlone: () => setup.node.leadsAlone,
      onBlock: (endedMs) => {
        for (const waiter of [...this.#proposals.waiters(), ...this.#reads.waiters()])
          waiter.restart(endedMs + setup.options.requestTimeoutMs);
      },
    });
  }

  /** Whether no call is pending. */
  get idle(): boolean {
    const { gauge } = this.#changes;
    return this.#proposals.gauge.count + this.#reads.gauge.count + gauge.count === 0;
  }

  get hasOnlyFollowerReads(): boolean {
    return (
      !this.#setup.node.isLeader && this.#proposals.gauge.count + this.#changes.gauge.count === 0
    );
  }

  /** Resolves when all currently pending calls have settled. */
  async settled(): Promise<void> {
    const waiting = [this.#proposals, this.#reads, this.#changes];
    await Promise.allSettled(waiting.flatMap((queue) => queue.promises()));
  }

  metrics(): ProposalOutcomes &
    Pick<
      DriverMetrics,
      | "pendingProposals"
      | "pendingProposalBytes"
      | "pendingReads"
      | "readSlices"
      | "gatheringsExpired"
    > {
    const { count, bytes } = this.#proposals.gauge;
    return {
      ...this.#proposals.outcomes,
      pendingProposals: count,
      pendingProposalBytes: bytes,
      pendingReads: this.#reads.gauge.count,
      readSlices: this.#reads.slices,
      gatheringsExpired: this.#linger.expired,
    };
  }

  /** Proposes an internal command, skipping the state machine's validation. */
  proposeSystem(command: Uint8Array, admission: Admission): Promise<void> {
    try {
      this.#admission.check(command.length, admission);
    } catch (error) {
      return Promise.reject(error);
    }
    return this.#enqueue(command, nothing, this.#timeoutMs(undefined), undefined);
  }

  /** Transfers leadership. Resolves when the target is the leader, and rejects on timeout. */
  transfer(target: NodeId): Promise<void> {
    const refusal = this.#setup.notServing();
    if (refusal !== undefined) return Promise.reject(refusal);
    if (this.#linger.isOn) this.flush();
    return this.#transfers.start(this.issueId(), target, this.#setup.post);
  }

  /**
   * Proposes a membership change. This is allowed on a nearly full disk, because the change may be
   * the one that removes the affected node from the cluster (rule: disk-full).
   */
  changeMembership(
    change: MembershipChange,
    options: MembershipChangeOptions | undefined,
  ): Promise<MembershipConfiguration> {
    const { notServing, clock, post } = this.#setup;
    try {
      const refusal = notServing();
      if (refusal !== undefined) throw refusal;
      const deadlineMs = clock.nowMs() + this.#timeoutMs(options);
      // An answered release or renewal must reach the log while this node is still the only member.
      if (this.#hold.isOn) this.flush();
      const requestId = this.issueId();
      const { version, signal } = options ?? {};
      return this.#changes.start({ requestId, change, version, deadlineMs, signal }, post);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  propose<T>(
    command: Uint8Array,
    finish: (result: Result) => T,
    options: ProposalOptions | undefined,
  ): Promise<T> {
    let timeoutMs: number;
    try {
      timeoutMs = this.#admit(command, options);
    } catch (error) {
      return Promise.reject(error);
    }
    return this.#enqueue(command, finish, timeoutMs, options);
  }

  /**
   * Queues a write for the very next proposal, or returns `undefined` if others come first. Throws
   * if the write is refused. Once queued, it ignores its timeout, its signal and a full disk. With
   * `mayWait`, it waits briefly for another write to share its sync (rule: early-release).
   */
  proposeNext<T>(
    command: Uint8Array,
    finish: (result: Result) => T,
    options: ProposalOptions,
    mayWait: boolean,
  ): Promise<T> | undefined {
    if (!this.#proposals.fitsNext(command.length)) return undefined;
    this.#admit(command, options);
    this.#setup.counters.proposals += 1;
    const waiter = this.#proposals.add(command, NEVER_DROPPED, finish, undefined);
    this.#hold.begin();
    if (!mayWait) this.flushSoon();
    return waiter.promise as Promise<T>;
  }

  /** See `Driver.proposeDeferred`. */
  proposeDeferred(commands: readonly Uint8Array[]): Promise<unknown> {
    const refusal = this.#setup.notServing();
    if (refusal !== undefined) return Promise.reject(refusal);
    this.#setup.counters.proposals += commands.length;
    const applied = this.#proposals.addTogether(commands);
    this.#hold.begin();
    this.flushSoon();
    return applied;
  }

  get pendingProposalBytes(): number {
    return this.#proposals.gauge.bytes;
  }

  get pendingProposals(): number {
    return this.#proposals.gauge.count;
  }

  /** Implements `Driver.read`, or `Driver.readInTurn` if `deferrable` is true. */
  read<T>(
    serve: Serve<T>,
    options: DriverReadOptions | undefined,
    deferrable: boolean,
  ): Promise<T> {
    try {
      return this.#reads.read(serve, options, this.#timeoutMs(options), deferrable);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** See `Driver.readAtOnce`. */
  readAtOnce<T>(level: LocalLevel, serve: Serve<T>): Promise<T> | undefined {
    return this.#reads.readAtOnce(level, serve);
  }

  /** Submits the batched writes and reads to the core. */
  flush(): void {
    const { post, clock } = this.#setup;
    this.#linger.end();
    this.#hold.end();
    const nowMs = clock.nowMs();
    this.blocks.awake(nowMs);
    // Do not propose writes that timed out during an event-loop stall.
    this.#proposals.expireQueued(nowMs);
    while (this.#proposals.hasQueued) {
      const requestId = this.issueId();
      const commands = this.#proposals.take(requestId);
      if (commands !== undefined) post({ kind: "propose", requestId, commands });
    }
    this.#askForReads();
  }

  /** Called after each core step, which may commit entries that queued writes are waiting for. */
  stepped(): void {
    if (this.#linger.isOn && !this.#mayLinger()) this.#scheduleFlush();
  }

  reply(reply: Reply): void {
    switch (reply.kind) {
      case "proposed":
        if (!this.#changes.proposed(reply.requestId, reply.term, reply.first)) {
          this.#proposals.accepted(reply.requestId, reply.term, reply.first);
        }
        break;
      case "readIndex":
        this.#reads.confirmed(reply.requestId, reply.index, this.#lastApplied);
        this.#scheduleReads();
        break;
      case "refused":
        this.#refused(reply);
        break;
      case "transferred":
        this.#transfers.transferred(reply.requestId);
        break;
      case "installed":
        break;
      default:
        assertNever(reply);
    }
  }

  entryApplied(entry: Entry, result: Result | undefined): void {
    this.#setup.counters.entriesApplied += 1;
    this.#proposals.applied(entry, result);
    this.#changes.applied(entry, this.#setup.configuration.current);
  }

  applied(upTo: LogIndex): void {
    this.#reads.applied(upTo);
  }

  /** Called after a snapshot install. Entries through `upTo` will not be applied individually. */
  installed(upTo: LogIndex): void {
    this.#proposals.skipped(upTo);
    this.#changes.skipped(upTo);
    this.applied(upTo);
  }

  /** Called when free disk space changes. Fails queued writes if writes are now rejected. */
  room(refusesWrites: boolean): void {
    if (refusesWrites) this.#proposals.dropQueued(diskFull());
  }

  /** Expires overdue calls and limits how long writes are held for batching. */
  tick(): void {
    this.#linger.tick();
    const nowMs = this.#setup.clock.nowMs();
    this.blocks.awake(nowMs);
    this.#proposals.expire(nowMs);
    this.#stranded.tick(nowMs);
    this.#reads.expire(nowMs);
    this.#changes.expire(nowMs);
  }

  /** Fails all calls. `cause` is the node's failure, or `undefined` if closing timed out. */
  failAll(cause: Error | undefined): void {
    this.#linger.end();
    this.#hold.stop();
    this.#transfers.failAll(notServing(cause));
    if (cause !== undefined) {
      const unproposed = stopped("the engine stopped before the call took effect", cause);
      this.#proposals.failAll(unproposed, stoppedWhileProposed(cause));
      this.#changes.failAll(unproposed, stoppedWhileProposed(cause));
      this.#reads.failAll(unproposed);
      return;
    }
    const closed = new EngineError("CLOSED", "the engine was closed before the call took effect");
    const unknown = new EngineError(
      "OUTCOME_UNKNOWN",
      "the engine was closed before the write was acknowledged: it may still take effect",
    );
    this.#changes.failAll(closed, unknown);
    this.#proposals.failAll(closed, unknown);
    this.#reads.failAll(closed);
  }

  get #lastApplied(): LogIndex {
    return this.#setup.stateMachine.lastApplied;
  }

  #enqueue<T>(
    command: Uint8Array,
    finish: (result: Result) => T,
    timeoutMs: number,
    options: DeadlineOptions | undefined,
  ): Promise<T> {
    const { counters, clock } = this.#setup;
    counters.proposals += 1;
    const nowMs = clock.nowMs();
    const waiter = this.#proposals.add(command, nowMs + timeoutMs, finish, options?.signal, nowMs);
    waiter.restartsLeft = restartsOf(options);
    this.flushSoon();
    return waiter.promise as Promise<T>;
  }

  /** Throws if a client's write is refused. Returns its timeout. */
  #admit(command: Uint8Array, options: ProposalOptions | undefined): number {
    const refusal = this.#setup.dataRefusal();
    if (refusal !== undefined) throw refusal;
    this.#admission.check(command.length, options?.admission ?? "normal");
    this.#setup.stateMachine.validate(command);
    return this.#timeoutMs(options);
  }

  /** Returns the call's timeout. Throws the abort reason if the signal is already aborted. */
  #timeoutMs(options: DeadlineOptions | undefined): number {
    options?.signal?.throwIfAborted();
    return checkTimeout(options?.timeoutMs ?? this.#setup.options.requestTimeoutMs);
  }

  #refused(reply: Extract<Reply, { kind: "refused" }>): void {
    const { leaderHint, options, counters } = this.#setup;
    const error = refusalError(reply.refusal, leaderHint(), options.retryAfterMs);
    if (this.#transfers.refused(reply.requestId, error)) return;
    if (this.#changes.refused(reply.requestId, error)) return;
    if (this.#proposals.asked(reply.requestId)) {
      counters.proposalsRefused += this.#proposals.refused(reply.requestId, error);
    } else {
      this.#reads.refused(reply.requestId, error);
      this.#scheduleReads();
    }
  }

  /**
   * Schedules a flush at the end of this event-loop iteration. A large burst is flushed early if
   * the log is idle, so the disk can work while the remaining calls are encoded.
   */
  flushSoon(): void {
    const { options, writing } = this.#setup;
    if (this.#proposals.openEntries >= options.eagerEntries && !writing()) this.flush();
    else if (!this.#linger.isOn || !this.#mayLinger()) this.#scheduleFlush();
  }

  #mayLinger(): boolean {
    const { eagerEntries } = this.#setup.options;
    return this.#proposals.hasFewerThan(eagerEntries) && this.#linger.holds();
  }

  #askForReads(): void {
    if (!this.#reads.wantsIndex) return;
    this.#hasManyReaders = isManyReaders(this.#setup.node, this.#reads.gauge.count);
    const requestId = this.issueId();
    this.#reads.ask(requestId);
    this.#setup.post({ kind: "read", requestId });
  }

  #scheduleReads(): void {
    if (this.#reads.wantsIndex) this.#scheduleFlush();
  }

  #scheduleFlush(): void {
    if (this.#flushScheduled) return;
    this.#flushScheduled = true;
    const { clock, writing } = this.#setup;
    // With an idle log, flush as soon as the callers whose promises just resolved have made their
    // next calls. Waiting a full event-loop iteration would add to a single caller's latency.
    const isBusy = writing() || (this.#hasManyReaders && this.#reads.wantsIndex);
    if (clock.soon === undefined || isBusy) clock.defer(this.#flushTurn);
    else clock.soon(this.#flushTurn);
  }

  /** Returns a request ID that is unique on this node. */
  issueId(): RequestId {
    this.#lastRequestId += 1;
    return this.#lastRequestId as RequestId;
  }
}

function nothing(): void {
  // System commands have no result.
}
