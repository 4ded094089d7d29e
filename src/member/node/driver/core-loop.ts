import { isEngineError } from "../../../base/errors.ts";
import type { BatchId, LogIndex, NodeId } from "../../../base/ids.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { Logger } from "../../../base/ports/logger.ts";
import type {
  Effects,
  Input,
  InputEvent,
  LogReadRequest,
  Reply,
  RoleChange,
  SnapshotWork,
} from "../../../raft/effects.ts";
import type { Entry } from "../../../raft/entry.ts";
import type { Envelope } from "../../../raft/message.ts";
import type { LogStore } from "../../../raft/ports/log-store.ts";
import type { StateMachine } from "../../../raft/ports/state-machine.ts";
import type { Transport } from "../../../raft/ports/transport.ts";
import type { RaftNode } from "../../../raft/raft-node.ts";
import { ApplyPipeline } from "./apply-pipeline.ts";
import type { ClusterTime } from "./cluster-time.ts";
import { DiskRoom } from "./condition/disk-room.ts";
import { outdatedDirectory } from "./driver-errors.ts";
import { HeldMessages } from "./held-messages.ts";
import type { LeaderSilence } from "./leadership/leader-silence.ts";
import { Mailbox } from "./mailbox.ts";
import type { AppliedConfiguration } from "./membership/applied-configuration.ts";
import type { BootstrapGate } from "./membership/bootstrap-gate.ts";
import type { ReachableMembers } from "./membership/reachable-members.ts";
import type { Latencies } from "./metrics/latencies.ts";
import type { Counters, DriverMetrics } from "./metrics/metrics.ts";
import { type DriverObserver, SLOW_WRITE_MS } from "./observer.ts";
import type { LeaseFeed } from "./reads/lease-feed.ts";
import { entryFailure } from "./recovery/stored-damage.ts";

export interface CoreLoopSetup<Result> {
  readonly node: RaftNode;
  readonly log: LogStore;
  readonly transport: Transport;
  readonly reachable: ReachableMembers;
  readonly silence: LeaderSilence;
  readonly time: ClusterTime;
  readonly stateMachine: StateMachine<Result>;
  readonly configuration: AppliedConfiguration;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly counters: Counters;
  readonly latencies: Latencies;
  readonly observer?: DriverObserver | undefined;
  readonly lease?: LeaseFeed | undefined;
  readonly applySliceMs: number;
  readonly heldMessagesMax: number;
  readonly takingPart: BootstrapGate;
  readonly onLostLog?: ((peer: NodeId) => void) | undefined;
  readonly onLogged?: ((entries: readonly Entry[]) => void) | undefined;
  readonly events: CoreLoopEvents<Result>;
}

/** Callbacks invoked by the loop, in the order of the core's effects and never reentrantly. */
export interface CoreLoopEvents<Result> {
  reply(reply: Reply): void;
  /** One entry was applied; `result` is `undefined` for an entry without a command. */
  entryApplied(entry: Entry, result: Result | undefined): void;
  /** Reports how long the state machine spent applying. */
  applyTook(tookMs: number): void;
  /** Whether applying must wait for `resumeApplies`. */
  holdsApply(): boolean;
  /** All entries through `upTo` have been applied. */
  applied(upTo: LogIndex): void;
  roleChanged(change: RoleChange): void;
  snapshotWork(work: SnapshotWork): void;
  /** Called after a step and all of its effects, or once for the steps of one write. */
  stepped(): void;
  room(available: boolean): void;
  /** Another member reports that entry `by` removed this node from the cluster. */
  removed(by: LogIndex): void;
  /** Reports a fatal error. No other callback follows. */
  failed(error: Error): void;
}

/**
 * Connects the Raft core to the log, transport and state machine. Feeds the core one input at a
 * time, tagged with the time of processing (rule: monotonic-time), and performs each effect as soon
 * as it is safe to do so. A message that depends on a disk write is held until its batch is
 * durable.
 */
export class CoreLoop<Result> {
  /** Processes an input now, or after the current one. Ignored after `stop` or a failure. */
  readonly post: (event: InputEvent) => void;
  /** See `LogWrite.joined`. */
  joined: ReadonlySet<Uint8Array> | undefined;
  readonly #setup: CoreLoopSetup<Result>;
  readonly #mailbox: Mailbox;
  readonly #held: HeldMessages;
  readonly #pipeline: ApplyPipeline<Result>;
  /** The newest batch that is durable. */
  #persisted = 0 as BatchId;
  /** The newest batch handed to the log. */
  #written = 0 as BatchId;
  /** The newest commit index passed to the log. */
  #reportedCommit = 0 as LogIndex;
  #stopped = false;
  readonly room = new DiskRoom();
  readonly latencies: Latencies;
  readonly #send = (envelope: Envelope): void => {
    this.#setup.counters.messagesSent += 1;
    this.#setup.transport.send(this.room.told(envelope));
  };

  constructor(setup: CoreLoopSetup<Result>) {
    this.#setup = setup;
    this.latencies = setup.latencies;
    const { stateMachine, configuration, clock, events, log, applySliceMs: sliceMs } = setup;
    this.#held = new HeldMessages(setup.heldMessagesMax);
    this.#mailbox = new Mailbox(
      (event) => this.#step(event),
      (error) => this.fail(error),
    );
    this.post = this.#mailbox.post;
    this.#pipeline = new ApplyPipeline({
      stateMachine,
      configuration,
      clock,
      sliceMs,
      onEntry: (entry, result) => events.entryApplied(entry, result),
      onSlice: (upTo) => this.#applied(upTo),
      onWorked: (tookMs) => events.applyTook(tookMs),
      isHeld: () => events.holdsApply(),
      onError: (error) => this.fail(error),
      // The uncommitted tail of the stored log is applied here, just after startup.
      explain: (index, error) =>
        index <= log.recovered.last.index ? entryFailure(log, index, error) : error,
    });
  }

  /** Starts listening to the log and the transport. Call only once. */
  start(): void {
    const { node, log, transport, reachable, silence, counters, observer, events } = this.#setup;
    const { takingPart } = this.#setup;
    reachable.update(node.configuration);
    log.start({
      persisted: (batch) => this.#onPersisted(batch),
      failed: (error) => this.fail(error),
      room: (available) => {
        if (this.#stopped) return;
        observer?.diskRoom(available);
        events.room(available);
      },
    });
    transport.start({
      receive: (from, message) => {
        if (takingPart.refusal !== undefined || takingPart.ignores?.(from, message)) return;
        counters.messagesReceived += 1;
        silence.received(message);
        this.room.received(from, message);
        this.post({ kind: "receive", from, message });
      },
      unreachable: (peer) => this.post({ kind: "unreachable", peer }),
      removed: (by) => events.removed(by),
      outdated: (by) => this.fail(outdatedDirectory(by)),
    });
  }

  /** Drops queued entries that an installed snapshot includes, so they are not applied twice. */
  dropApplies(): void {
    this.#pipeline.drop();
  }

  resumeApplies(): void {
    this.#pipeline.resume();
  }

  /** Stops all stepping, sending, applying and reporting. */
  stop(): void {
    this.#stopped = true;
    this.#setup.lease?.ended();
    this.#mailbox.close();
    this.#pipeline.stop();
  }

  /** Whether a batch is being written to the log. */
  get writing(): boolean {
    return this.#written > this.#persisted;
  }

  /** Whether the state machine is in the middle of a command. */
  get applying(): boolean {
    return this.#pipeline.isWithinEntry;
  }

  /** Whether another thread serves lease reads, which needs ticks to detect a system suspend. */
  get leaseIsWatched(): boolean {
    const { lease, node } = this.#setup;
    return lease?.isFollowed === true && Number.isFinite(node.leaseUntilMs);
  }

  metrics(): Pick<DriverMetrics, "applySlices" | "heldMessages" | "heldMessagesDropped"> {
    return {
      applySlices: this.#pipeline.slices,
      heldMessages: this.#held.count,
      heldMessagesDropped: this.#held.dropped,
    };
  }

  #step(event: InputEvent): void {
    const { node, clock, reachable, silence, counters, events, lease } = this.#setup;
    counters.steps += 1;
    const nowMs = clock.nowMs();
    if (event.kind === "persisted") this.#measureWrite(event.batch, nowMs);
    else if (event.kind === "applied") this.latencies.applied(event.upTo, nowMs);
    const effects = node.step(inputOf(event, nowMs));
    // Update the lease before a follower learns of a commit or a leadership transfer.
    lease?.stepped(node);
    this.#perform(effects, event.kind === "propose", nowMs);
    if (event.kind === "tick") {
      reachable.review();
      silence.review();
    }
    const { commitIndex } = node;
    if (commitIndex > this.#reportedCommit) this.#reportCommit(commitIndex);
    if (!this.#stopped && !this.#isContinued(event, effects)) events.stepped();
  }

  /** Whether a later step completes this one, so that one `stepped` covers both. */
  #isContinued(event: InputEvent, { append, apply }: Effects): boolean {
    // Without peers, a proposal changes nothing that others look at until it is durable.
    if (event.kind === "propose") return append.length > 0 && this.#setup.node.leadsAlone;
    return apply.length > 0 && this.#mailbox.next?.kind === "applied";
  }

  #perform(effects: Effects, proposed: boolean, nowMs: number): void {
    const { reachable, counters, events } = this.#setup;
    // The transport must know a new member before anything is sent to it.
    if (effects.configuration !== undefined) reachable.update(effects.configuration);
    if (effects.append.length > 0) this.#logged(effects.append);
    // Send first: a round trip through the followers' disks takes longer than our own write.
    for (const envelope of effects.send) this.#send(envelope);
    if (effects.batch > this.#written) this.#write(effects, proposed, nowMs);
    if (effects.sendAfterPersist.length > 0) {
      this.#held.hold(effects.batch, effects.sendAfterPersist);
      this.#held.release(this.#persisted, this.#send);
    }
    if (effects.roleChange !== undefined) {
      counters.roleChanges += 1;
      if (effects.roleChange.role !== "leader") this.latencies.deposed();
      events.roleChanged(effects.roleChange);
    }
    // Reply before applying, so that an entry's waiters are registered when it is applied.
    for (const reply of effects.replies) events.reply(reply);
    if (effects.lostLog !== undefined) this.#setup.onLostLog?.(effects.lostLog);
    for (const request of effects.readLog) this.#readLog(request);
    for (const work of effects.snapshots) events.snapshotWork(work);
    const committed = effects.apply.at(-1);
    if (committed !== undefined) {
      this.latencies.committed(committed.index, effects.apply.length, nowMs);
      this.#pipeline.push(effects.apply);
    }
  }

  #logged(entries: readonly Entry[]): void {
    const { node, time, takingPart, onLogged } = this.#setup;
    time.received(entries, node.isLeader);
    takingPart.logged(entries);
    onLogged?.(entries);
  }

  #write(effects: Effects, proposed: boolean, nowMs: number): void {
    const { log, node, counters } = this.#setup;
    counters.batchesWritten += 1;
    counters.entriesAppended += effects.append.length;
    this.#written = effects.batch;
    const { batch, hardState, resetLog: reset, append: entries } = effects;
    this.latencies.written(batch, nowMs);
    const last = entries.at(-1);
    if (proposed && last !== undefined) this.latencies.proposed(last.index, entries.length, nowMs);
    const skipsSeal = proposed && this.#isSafeToLose(effects);
    const { commitIndex, leadsAlone: isAlone } = node;
    const { joined } = this;
    log.write({ batch, hardState, reset, entries, commitIndex, skipsSeal, isAlone, joined });
  }

  /**
   * Whether a restart could lose this write without harm (rule: unsealed-renewals). That is never
   * so with peers, since Raft relies on every entry that a member has acknowledged.
   */
  #isSafeToLose({ append, hardState }: Effects): boolean {
    const { node, stateMachine, time } = this.#setup;
    const entry = append.length === 1 && hardState === undefined ? append[0] : undefined;
    // With all earlier entries applied, this write also records that they are committed.
    if (entry?.index !== stateMachine.lastApplied + 1) return false;
    return node.leadsAlone && time.isSafeToLose(entry);
  }

  /** Passes the commit index to the log, which records it when it goes idle or closes. */
  #reportCommit(commitIndex: LogIndex): void {
    this.#reportedCommit = commitIndex;
    this.#setup.log.committed?.(commitIndex);
  }

  #onPersisted(batch: BatchId): void {
    if (this.#stopped) return;
    this.#persisted = batch;
    this.#held.release(batch, this.#send);
    this.post({ kind: "persisted", batch });
  }

  #measureWrite(batch: BatchId, nowMs: number): void {
    const tookMs = this.latencies.persisted(batch, nowMs);
    if (tookMs < SLOW_WRITE_MS) return;
    this.#setup.counters.slowWrites += 1;
    this.#setup.observer?.slowWrite(tookMs);
  }

  #applied(upTo: LogIndex): void {
    if (this.#stopped) return;
    this.#setup.events.applied(upTo);
    this.post({ kind: "applied", upTo });
  }

  #readLog(request: LogReadRequest): void {
    const { log, logger, counters } = this.#setup;
    const { peer, from, to, bytesMax } = request;
    log.read(from, to, bytesMax).then(
      (entries) => this.post({ kind: "logRead", peer, from, entries }),
      (error: unknown) => {
        // A concurrent purge is the only expected cause of a failed read. Whatever the cause, the
        // peer cannot get these entries.
        counters.logReadFailures += 1;
        const expected = isEngineError(error, "INVALID_REQUEST");
        const line = `failed to read entries from index ${from} for node ${peer}`;
        logger[expected ? "info" : "error"](line, { error });
        this.post({ kind: "logRead", peer, from, entries: undefined });
      },
    );
  }

  /** Stops the loop and reports the error, unless the loop has already stopped. */
  fail(error: unknown): void {
    if (this.#stopped) return;
    this.stop();
    this.#setup.events.failed(error instanceof Error ? error : new Error(String(error)));
  }
}

/**
 * Builds the frequent input kinds explicitly, because spreading objects of many shapes costs V8
 * more time than the core needs to process them.
 */
function inputOf(event: InputEvent, nowMs: number): Input {
  switch (event.kind) {
    case "tick":
      return { kind: "tick", nowMs };
    case "receive":
      return { kind: "receive", nowMs, from: event.from, message: event.message };
    case "propose":
      return { kind: "propose", nowMs, requestId: event.requestId, commands: event.commands };
    case "persisted":
      return { kind: "persisted", nowMs, batch: event.batch };
    case "applied":
      return { kind: "applied", nowMs, upTo: event.upTo };
    default:
      return { nowMs, ...event };
  }
}
