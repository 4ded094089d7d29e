import type { CancelSignal, ClockWatch } from "@d-engine/core";
import {
  assertNever,
  type Clock,
  checkTimeout,
  EngineError,
  type Entry,
  type InputEvent,
  type LeaderHint,
  type LogIndex,
  type MembershipChange,
  type MembershipConfiguration,
  type NodeId,
  type RaftNode,
  type Reply,
  type RequestId,
  type StateMachine,
} from "@d-engine/core";
import {
  diskFull,
  notServing,
  refusalError,
  stopped,
  stoppedWhileProposed,
} from "./driver-errors.js";
import { Transfers } from "./leadership/transfers.js";
import type { AppliedConfiguration } from "./membership/applied-configuration.js";
import { MembershipChanges } from "./membership/membership-changes.js";
import type { Latencies, WaitTimer } from "./metrics/latencies.js";
import type { DriverMetrics } from "./metrics/metrics.js";
import { type LocalLevel, Reads, type Serve } from "./reads/reads.js";
import type {
  DeadlineOptions,
  DriverReadOptions,
  MembershipChangeOptions,
} from "./request-options.js";
import { type Admission, AdmissionControl, type IntakeSetup } from "./writes/admission-control.js";
import { BatchLinger } from "./writes/batch-linger.js";
import { isManyReaders } from "./writes/proposal-pace.js";
import { type ProposalOutcomes, ProposalQueue } from "./writes/proposal-queue.js";

export interface RequestsSetup<Result> extends IntakeSetup {
  readonly node: RaftNode;
  readonly stateMachine: StateMachine<Result>;
  /** As of the entry applied last. */
  readonly configuration: AppliedConfiguration;
  readonly clock: Clock;
  readonly latencies: Latencies;
  readonly post: (event: InputEvent) => void;
  /** Whether the log is at work on a batch. */
  readonly writing: () => boolean;
  /** Whether the state machine is in the middle of a command. */
  readonly applying: () => boolean;
  readonly leaderHint: () => LeaderHint | undefined;
  readonly clocks: ClockWatch;
  /** Somebody waits for a turn or a tick, without the core. */
  readonly joined: () => void;
}

export interface ProposalOptions extends DeadlineOptions {
  /** @defaultValue "normal" */
  readonly admission?: Admission | undefined;
}

/**
 * The callers of a node: checks what comes in, gathers it for the core, and ends every call, by a
 * result, a refusal, its deadline or the end of the node. Every call ends exactly once (C2, L2).
 *
 * What arrives within one turn of the event loop goes to the core together. The writes of a busy cluster
 * gather for longer (`BatchLinger`), for two ticks at most.
 */
export class Requests<Result> {
  readonly #setup: RequestsSetup<Result>;
  readonly #intake: AdmissionControl;
  readonly #proposals: ProposalQueue<Result>;
  readonly #gathering: BatchLinger;
  readonly #reads: Reads;
  readonly #transfers = new Transfers();
  readonly #changes = new MembershipChanges();
  #lastRequestId = 0;
  #flushScheduled = false;
  /** Many waited for the last round, so it pays to ask for the next with all reads of the turn. */
  #hasManyReaders = false;
  readonly #flushTurn = (): void => {
    this.#flushScheduled = false;
    if (!this.#mayGather()) return this.flush();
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
    this.#gathering = new BatchLinger({
      ...setup,
      queued: () => this.#proposals.openEntries,
      unanswered: () => this.#proposals.gauge.count,
      onExpired: () => this.flush(),
    });
    this.#intake = new AdmissionControl(setup, this.#proposals.gauge);
    this.#reads = new Reads({ ...setup, gathered: () => this.#scheduleReads() });
  }

  /** Whether nobody waits for anything. */
  get idle(): boolean {
    const { gauge } = this.#changes;
    return this.#proposals.gauge.count + this.#reads.gauge.count + gauge.count === 0;
  }

  /** Resolves when every call that waits now has ended. */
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
      gatheringsExpired: this.#gathering.expired,
    };
  }

  /** Writes a command of the node's own, which no state machine of users has to accept. */
  proposeSystem(command: Uint8Array, admission: Admission): Promise<void> {
    try {
      this.#intake.check(command.length, admission);
    } catch (error) {
      return Promise.reject(error);
    }
    const deadlineMs = this.#setup.clock.nowMs() + this.#timeoutMs(undefined);
    return this.#enqueue(command, nothing, deadlineMs, undefined);
  }

  /** Hands leadership over; resolves when the target leads, rejects when it does not in time. */
  transfer(target: NodeId): Promise<void> {
    const refusal = this.#setup.notServing();
    if (refusal !== undefined) return Promise.reject(refusal);
    if (this.#gathering.isOn) this.flush();
    return this.#transfers.start(this.issueId(), target, this.#setup.post);
  }

  /**
   * Proposes a change of the members. A disk that is nearly full does not hinder it: what may free
   * the cluster from a full node must not need room there (rule R10).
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
    let deadlineMs: number;
    try {
      this.#intake.check(command.length, options?.admission ?? "normal");
      this.#setup.stateMachine.validate(command);
      deadlineMs = this.#setup.clock.nowMs() + this.#timeoutMs(options);
    } catch (error) {
      return Promise.reject(error);
    }
    return this.#enqueue(command, finish, deadlineMs, options?.signal);
  }

  /** As `Driver.read`, or if it is `patient` as `Driver.readInTurn`. */
  read<T>(serve: Serve<T>, options: DriverReadOptions | undefined, patient: boolean): Promise<T> {
    try {
      return this.#reads.read(serve, options, this.#timeoutMs(options), patient);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** As `Driver.readAtOnce`. */
  readAtOnce<T>(level: LocalLevel, serve: Serve<T>): Promise<T> | undefined {
    return this.#reads.readAtOnce(level, serve);
  }

  /** Hands over to the core what has gathered. */
  flush(): void {
    const { post, clock } = this.#setup;
    this.#gathering.end();
    // After a stall of the event loop: what nobody waits for any more is better not proposed.
    this.#proposals.expireQueued(clock.nowMs());
    while (this.#proposals.hasQueued) {
      const requestId = this.issueId();
      const commands = this.#proposals.take(requestId);
      if (commands !== undefined) post({ kind: "propose", requestId, commands });
    }
    this.#askForReads();
  }

  /** The core has made a step, which may have committed what the queued writes wait for. */
  stepped(): void {
    if (this.#gathering.isOn && !this.#mayGather()) this.#scheduleFlush();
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

  /** A snapshot replaced the state: nobody will hear of the entries up to `upTo` one by one. */
  installed(upTo: LogIndex): void {
    this.#proposals.skipped(upTo);
    this.#changes.skipped(upTo);
    this.applied(upTo);
  }

  /** Whether new writes are refused has changed with the room on the disk (rule R10). */
  room(refusesWrites: boolean): void {
    if (refusesWrites) this.#proposals.failQueued(diskFull());
  }

  /** Ends the calls whose time is over, and the gathering of writes. */
  tick(): void {
    this.#gathering.tick();
    const nowMs = this.#setup.clock.nowMs();
    this.#proposals.expire(nowMs);
    this.#reads.expire(nowMs);
    this.#changes.expire(nowMs);
  }

  /** Ends every call: `cause` is the failure of the node, `undefined` a close that ran out. */
  failAll(cause: Error | undefined): void {
    this.#gathering.end();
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
    deadlineMs: number,
    signal: CancelSignal | undefined,
  ): Promise<T> {
    this.#setup.counters.proposals += 1;
    const waiter = this.#proposals.add(command, deadlineMs, finish, signal);
    this.#flushSoon();
    return waiter.promise as Promise<T>;
  }

  /** How long the call may take. Throws the reason of a signal that is aborted already. */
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
   * At the end of the turn, with everything that it brings. A large burst begins earlier while the
   * log is idle, so that the disk works while the rest is still being called and encoded.
   */
  #flushSoon(): void {
    const { options, writing } = this.#setup;
    if (this.#proposals.openEntries >= options.eagerEntries && !writing()) this.flush();
    else if (!this.#gathering.isOn || !this.#mayGather()) this.#scheduleFlush();
  }

  #mayGather(): boolean {
    const { eagerEntries } = this.#setup.options;
    return this.#proposals.hasFewerThan(eagerEntries) && this.#gathering.holds();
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
    // An idle log begins as soon as all have called who were answered together: a turn of the event
    // loop is a part of what a lone caller waits for.
    const isBusy = writing() || (this.#hasManyReaders && this.#reads.wantsIndex);
    if (clock.soon === undefined || isBusy) clock.defer(this.#flushTurn);
    else clock.soon(this.#flushTurn);
  }

  /** An id that no other request of this node has. */
  issueId(): RequestId {
    this.#lastRequestId += 1;
    return this.#lastRequestId as RequestId;
  }
}

function nothing(): void {
  // A command of the system has no result.
}
