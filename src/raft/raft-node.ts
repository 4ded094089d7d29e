import type { BatchId, LogIndex, NodeId, Term } from "../base/ids.ts";
import { assertNever, invariant } from "../base/invariant.ts";
import type { Effects, Input } from "./effects.ts";
import { onAbstain } from "./handlers/abstain.ts";
import { onAppendEntries } from "./handlers/append-entries.ts";
import { onAppendEntriesResponse } from "./handlers/append-entries-response.ts";
import { onApplied } from "./handlers/applied.ts";
import { onChangeMembership } from "./handlers/change-membership.ts";
import { onCompact } from "./handlers/compact.ts";
import {
  onInstallSnapshot,
  onInstallSnapshotResponse,
  onSnapshotProgress,
  onSnapshotReceived,
} from "./handlers/install-snapshot.ts";
import { onLogRead } from "./handlers/log-read.ts";
import { onPersisted } from "./handlers/persisted.ts";
import { onPropose } from "./handlers/propose.ts";
import { onRead, onReadIndex, onReadIndexResponse } from "./handlers/read.ts";
import { onPreVote, onRequestVote } from "./handlers/request-vote.ts";
import { onSnapshotSent } from "./handlers/snapshot-sent.ts";
import { onTick } from "./handlers/tick.ts";
import { onTimeoutNow, onTransfer } from "./handlers/transfer.ts";
import { onUnreachable } from "./handlers/unreachable.ts";
import { onPreVoteResponse, onRequestVoteResponse } from "./handlers/vote-responses.ts";
import type { MembershipConfiguration } from "./membership/configuration.ts";
import { readyLearners } from "./membership/lead-membership.ts";
import type { Promotion } from "./membership/promotion.ts";
import type { Message } from "./message.ts";
import type { ReplicationState } from "./progress/progress.ts";
import { leaseUntilMs } from "./reads/lease.ts";
import { type RaftNodeSetup, RaftState } from "./state.ts";
import { type RaftStatus, statusOf } from "./status.ts";
import { tickDueMs } from "./tick-due.ts";

/**
 * A Raft node as a pure state machine: each `step` takes one input and returns the effects to
 * perform. It uses no I/O or clock, and only the random source it was given, so the same setup and
 * inputs always produce the same effects.
 *
 * The driver persists `hardState` and `append` as one numbered batch, sends `send` immediately and
 * `sendAfterPersist` once that batch is durable, applies `apply` in order, and reports back with
 * `persisted` and `applied`. `step` is not reentrant.
 *
 * @example
 * const node = new RaftNode(setup);
 * const effects = node.step({ kind: "tick", nowMs: 12_000 });
 */
export class RaftNode {
  readonly #state: RaftState;
  #stepping = false;
  /** The cached lease expiry, computed on demand and valid until the next step. */
  #leaseUntilMs: number | undefined;

  constructor(setup: RaftNodeSetup) {
    this.#state = new RaftState(setup);
  }

  /** Handles one input. Throws only `InvariantViolation`, after which the node must stop. */
  step(input: Input): Effects {
    invariant(!this.#stepping, "step called from within step");
    this.#stepping = true;
    this.#leaseUntilMs = undefined;
    const node = this.#state;
    // Never let time go backward. The driver's clock is monotonic, but a test or custom driver may
    // deliver inputs out of order.
    if (input.nowMs > node.nowMs) node.nowMs = input.nowMs;
    dispatch(node, input);
    const effects = node.outbox.take(this.#issueBatch());
    this.#stepping = false;
    return effects;
  }

  /**
   * Whether a value just read from the applied state may be returned as a lease read. That requires
   * this node to be the leader, to have applied its noop and all known commits, and to be sure that
   * no other node was elected by `nowMs`. Read `nowMs` from the clock *after* reading the value.
   */
  leaseHolds(nowMs: number): boolean {
    return nowMs < this.leaseUntilMs;
  }

  /** When `leaseHolds` turns false, unless a later step changes it. `-Infinity` without a lease. */
  get leaseUntilMs(): number {
    this.#leaseUntilMs ??= this.#leaseEnd();
    return this.#leaseUntilMs;
  }

  /**
   * When the next `tick` is expected to have work to do, possibly in the past. The driver should
   * still tick a few times per election timeout.
   */
  get tickDueMs(): number {
    return tickDueMs(this.#state);
  }

  /** Learners that are ready for promotion, best first. Empty unless this node is the leader. */
  get readyLearners(): readonly NodeId[] {
    const node = this.#state;
    return node.role.kind === "leader" ? readyLearners(node, node.role) : [];
  }

  /** Returns when a promotable learner becomes a voter, or `undefined` if that is not known yet. */
  promotionOf(id: NodeId): Promotion | undefined {
    return this.#state.promotionOf(id);
  }

  get commitIndex(): LogIndex {
    return this.#state.commitIndex;
  }

  get lastIndex(): LogIndex {
    return this.#state.log.lastIndex;
  }

  /** The index of the oldest entry that is still in memory. @internal */
  get cachedFrom(): LogIndex {
    return this.#state.log.cachedFrom;
  }

  get term(): Term {
    return this.#state.term;
  }

  get leaderId(): NodeId | undefined {
    return this.#state.leaderId;
  }

  /** The configuration in effect: the latest in the log, committed or not. */
  get configuration(): MembershipConfiguration {
    return this.#state.configuration;
  }

  get isLeader(): boolean {
    return this.#state.role.kind === "leader";
  }

  /** Whether this node leads and has no peer, not even a learner or a departing one. @internal */
  get leadsAlone(): boolean {
    const { role } = this.#state;
    return role.kind === "leader" && role.progress.size === 0;
  }

  /** Whether this is a leader without other members that would accept a proposal now. @internal */
  get acceptsAlone(): boolean {
    const { role, options } = this.#state;
    if (role.kind !== "leader" || role.progress.size > 0) return false;
    return role.uncommittedBytes <= options.uncommittedBytesMax;
  }

  /** The term at `index`, or `undefined` if the index is compacted or past the end of the log. */
  termAt(index: LogIndex): Term | undefined {
    const found = this.#state.log.termAt(index);
    return typeof found === "number" ? found : undefined;
  }

  /** The peer's replication state, or `undefined` on a non-leader or for an unknown peer. */
  replicationStateOf(peer: NodeId): ReplicationState | undefined {
    const { role } = this.#state;
    return role.kind === "leader" ? role.progress.get(peer)?.state : undefined;
  }

  status(): RaftStatus {
    return statusOf(this.#state);
  }

  /** Returns `-Infinity` if this node may not serve lease reads. */
  #leaseEnd(): number {
    const node = this.#state;
    const { role } = node;
    if (role.kind !== "leader" || role.leaseForbidden) return Number.NEGATIVE_INFINITY;
    // A removed leader has no lease: if only one voter remains, it can elect itself right after a
    // restart (rule: lease-timeouts).
    if (!node.isVoter) return Number.NEGATIVE_INFINITY;
    const { commitIndex, appliedIndex } = node;
    if (commitIndex < role.noopIndex || appliedIndex < commitIndex) return Number.NEGATIVE_INFINITY;
    return leaseUntilMs(
      node.voters,
      node.id,
      (id) => {
        const peer = role.progress.get(id);
        if (peer === undefined || peer.ackedRound <= role.leaseVoidRound) return undefined;
        return { sentMs: peer.ackedRoundSentMs, promisedTimeoutMs: peer.promisedTimeoutMs };
      },
      node.options,
    );
  }

  /** Assigns a batch number to this step's writes, so that their acknowledgment is unambiguous. */
  #issueBatch(): BatchId {
    const node = this.#state;
    const { outbox } = node;
    if (!outbox.writes) return node.batch;
    node.batch = (node.batch + 1) as BatchId;
    node.durability.issued(node.batch, node.log.lastIndex);
    if (outbox.hardState !== undefined) {
      const { minElectionTimeoutMs } = outbox.hardState;
      node.promisesPending.push({ batch: node.batch, minElectionTimeoutMs });
      if (node.termUnsaved) node.termBatch = node.batch;
      node.termUnsaved = false;
    }
    return node.batch;
  }
}

function dispatch(node: RaftState, input: Input): void {
  switch (input.kind) {
    case "tick":
      return onTick(node);
    case "receive":
      return receive(node, input.from, input.message);
    case "propose":
      return onPropose(node, input.requestId, input.commands);
    case "read":
      return onRead(node, input.requestId);
    case "persisted":
      return onPersisted(node, input.batch);
    case "applied":
      return onApplied(node, input.upTo);
    case "logRead":
      return onLogRead(node, input.peer, input.from, input.entries);
    case "unreachable":
      return onUnreachable(node, input.peer);
    case "transfer":
      return onTransfer(node, input.requestId, input.target);
    case "changeMembership":
      return onChangeMembership(node, input.requestId, input.change, input.version);
    case "compact":
      return onCompact(node, input.base);
    case "snapshotReceived":
      return onSnapshotReceived(node, input.requestId, input.lastIncluded, input.configuration);
    case "snapshotProgress":
      return onSnapshotProgress(node, input.to, input.lastIncluded, input.nextChunk);
    case "snapshotSent":
      return onSnapshotSent(node, input.peer, input.lastIncluded);
    case "clockJump":
      if (node.role.kind === "leader") node.role.leaseVoidRound = node.role.rounds.current;
      return;
    case "abstain":
      node.peerHasEntries = input.peerHasEntries ?? false;
      node.logFloor = input.logFloor ?? node.logFloor;
      if (isPlausible(node, input.term)) onAbstain(node, input.term);
      return;
    default:
      return assertNever(input);
  }
}

/**
 * The largest term jump that a node accepts. No real cluster holds this many elections while a
 * member is down, and adopting a huge term could exhaust the 2^53 available.
 */
const termJumpMax = 2 ** 32;

function isPlausible(node: RaftState, term: Term): boolean {
  return term <= node.term + termJumpMax;
}

function receive(node: RaftState, from: NodeId, message: Message): void {
  if (!isPlausible(node, message.term)) {
    node.droppedMessages++;
    return;
  }
  switch (message.kind) {
    case "appendEntries":
      return onAppendEntries(node, from, message);
    case "appendEntriesResponse":
      return onAppendEntriesResponse(node, from, message);
    case "requestVote":
      return onRequestVote(node, from, message);
    case "requestVoteResponse":
      return onRequestVoteResponse(node, from, message);
    case "preVote":
      return onPreVote(node, from, message);
    case "preVoteResponse":
      return onPreVoteResponse(node, from, message);
    case "timeoutNow":
      return onTimeoutNow(node, from, message);
    case "readIndex":
      return onReadIndex(node, from, message);
    case "readIndexResponse":
      return onReadIndexResponse(node, from, message);
    case "installSnapshot":
      return onInstallSnapshot(node, from, message);
    case "installSnapshotResponse":
      return onInstallSnapshotResponse(node, from, message);
    default:
      return assertNever(message);
  }
}
