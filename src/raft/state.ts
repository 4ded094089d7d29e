import {
  type BatchId,
  compareLogIds,
  LOG_ORIGIN,
  type LogId,
  type LogIndex,
  type NodeId,
  type RequestId,
  type Term,
} from "../base/ids.ts";
import { invariant } from "../base/invariant.ts";
import type { Random } from "../base/ports/random.ts";
import type { HardState, RefusalCode } from "./effects.ts";
import type { Entry } from "./entry.ts";
import { Durability } from "./log/durability.ts";
import { RaftLog } from "./log/raft-log.ts";
import type { MembershipConfiguration } from "./membership/configuration.ts";
import { ConfigurationLog } from "./membership/configuration-log.ts";
import type { Promotion } from "./membership/promotion.ts";
import type { Message } from "./message.ts";
import type { RaftOptions } from "./options.ts";
import { Outbox } from "./outbox.ts";
import { isLoneVoter, isVoter, type VoterSets, voterSetsOf } from "./quorum/voter-sets.ts";
import { ForwardedReads } from "./reads/forwarded-reads.ts";
import type { Role, Transfer } from "./role.ts";

/** Cache limit for entries that every member already has. Enough for a few hundred puts. */
const newestBytesMax = 1024 * 1024;
/** The same for a leader without peers. A node that joins gets older entries from the disk. */
const aloneBytesMax = 16 * 1024;

/** A node's settings and recovered state at startup. */
export interface RaftNodeSetup {
  readonly id: NodeId;
  /** Options validated by `resolveRaftOptions`. */
  readonly options: RaftOptions;
  /** The recovered hard state, or `undefined` on the first start. */
  readonly hardState: HardState | undefined;
  /** The position just before the first retained entry. */
  readonly base: LogId;
  readonly last: LogId;
  readonly termRuns: readonly LogId[];
  /** The newest entries, ending at `last`. Must include every entry after `appliedIndex`. */
  readonly tail: readonly Entry[];
  /** The highest index known to be committed; at most `last.index`. */
  readonly commitIndex: LogIndex;
  /** The last index applied to the state machine; at most `commitIndex`. */
  readonly appliedIndex: LogIndex;
  /** The configuration as of `appliedIndex`. Later changes in `tail` are applied on top of it. */
  readonly configuration: MembershipConfiguration;
  /**
   * The index of the entry that admitted this node's directory to a running cluster. Defaults to 0.
   */
  readonly joinedAt?: LogIndex;
  readonly nowMs: number;
  readonly random: Random;
  /**
   * Returns a member's zone, if it has one. The leader uses zones to choose which learners to
   * promote.
   * @defaultValue no member has a zone
   */
  readonly zoneOf?: ((id: NodeId) => string | undefined) | undefined;
  /** Returns a member's recorded address if it has moved since it was added. By default none has. */
  readonly movedTo?: ((id: NodeId) => string | undefined) | undefined;
  /**
   * Returns when a promotable learner becomes a voter, or `undefined` if that is not known yet.
   * @defaultValue `balanced` for all
   */
  readonly promotionOf?: ((id: NodeId) => Promotion | undefined) | undefined;
  /**
   * Returns a command for a new leader to log right after its noop, whose position is `noop`.
   * @defaultValue none
   */
  readonly firstCommandOf?: ((noop: LogId) => Uint8Array | undefined) | undefined;
  /**
   * Returns a command for a new leader to log after that one, and so before any proposal.
   * @defaultValue none
   */
  readonly openingCommand?: (() => Uint8Array | undefined) | undefined;
  /** A safe integer chosen randomly at each startup and included in every read-index id. */
  readonly nonce: number;
}

/**
 * All state of a Raft node, and the primitives that handlers share. Protocol decisions are in
 * `handlers/` and role changes in `transitions.ts`. Invariant: appliedIndex <= handedToApply <=
 * commitIndex <= log.lastIndex.
 */
export class RaftState {
  readonly id: NodeId;
  readonly options: RaftOptions;
  readonly random: Random;
  readonly log: RaftLog;
  readonly durability: Durability;
  readonly outbox = new Outbox();
  /** Whether a peer has reported log entries to this node while its own log was empty. */
  peerHasEntries = false;
  /** An entry that this node may have acknowledged before its directory was rolled back. */
  logFloor: LogId = LOG_ORIGIN;
  readonly #joinedAt: number;
  readonly zoneOf: (id: NodeId) => string | undefined;
  readonly movedTo: (id: NodeId) => string | undefined;
  readonly promotionOf: (id: NodeId) => Promotion | undefined;
  readonly firstCommandOf: (noop: LogId) => Uint8Array | undefined;
  readonly openingCommand?: (() => Uint8Array | undefined) | undefined;
  readonly forwardedReads: ForwardedReads;

  /** The time of the current input (rule: monotonic-time). */
  nowMs: number;
  readonly startedMs: number;
  term: Term;
  votedFor: NodeId | undefined;
  role: Role;
  commitIndex: LogIndex;
  /** The last index passed to the driver in `Effects.apply`. */
  handedToApply: LogIndex;
  appliedIndex: LogIndex;
  /** The last index of the latest snapshot installed since startup. */
  installedIndex: LogIndex | undefined;
  readonly configurations: ConfigurationLog;
  /**
   * The configuration that voters, role and progress currently reflect (`follow-configuration.ts`).
   */
  followed: MembershipConfiguration;
  voters: VoterSets;
  /** When this node last heard from a leader of the current term (rule: election-stability). */
  leaderHeardMs: number;
  heardLeader: NodeId | undefined;
  /** The minimum election timeout on disk, which peers may have been promised. */
  persistedTimeoutMs: number;
  /** The latest batch issued to the driver. */
  batch = 0 as BatchId;
  /** Whether the term or vote changed in this step. */
  termUnsaved = false;
  /** The batch with the latest term and vote. Dependent messages wait until it is durable. */
  termBatch = 0 as BatchId;
  /** Promised election timeouts that are not durable yet. */
  promisesPending: { readonly batch: BatchId; readonly minElectionTimeoutMs: number }[] = [];
  /**
   * A transfer that is still awaiting its outcome after this node sent TimeoutNow and stepped down.
   */
  transferAwaited: Transfer | undefined;
  /** The number of malformed or impossible messages that were ignored. */
  droppedMessages = 0;

  constructor(setup: RaftNodeSetup) {
    invariant(
      setup.appliedIndex <= setup.commitIndex,
      "the applied index exceeds the commit index",
    );
    invariant(setup.commitIndex <= setup.last.index, "the commit index is past the end of the log");
    invariant(setup.base.index <= setup.appliedIndex, "the state machine lags behind the log");
    this.id = setup.id;
    this.#joinedAt = setup.joinedAt ?? 0;
    this.zoneOf = setup.zoneOf ?? (() => undefined);
    this.movedTo = setup.movedTo ?? (() => undefined);
    this.promotionOf = setup.promotionOf ?? (() => "balanced");
    this.firstCommandOf = setup.firstCommandOf ?? (() => undefined);
    this.openingCommand = setup.openingCommand;
    this.options = setup.options;
    this.random = setup.random;
    this.log = new RaftLog(setup);
    invariant(this.log.cachedFrom <= setup.appliedIndex + 1, "unapplied entries are not in memory");
    this.durability = new Durability(setup.last.index);
    this.forwardedReads = new ForwardedReads(setup.nonce);
    this.nowMs = setup.nowMs;
    this.startedMs = setup.nowMs;
    this.term = setup.hardState?.term ?? (0 as Term);
    this.votedFor = setup.hardState?.votedFor;
    this.persistedTimeoutMs = setup.hardState?.minElectionTimeoutMs ?? 0;
    this.commitIndex = setup.commitIndex;
    this.handedToApply = setup.appliedIndex;
    this.appliedIndex = setup.appliedIndex;
    this.configurations = new ConfigurationLog(setup.configuration);
    for (const entry of setup.tail) {
      if (entry.index > setup.appliedIndex) this.configurations.append(entry);
    }
    this.followed = this.configurations.current;
    this.voters = voterSetsOf(this.followed);
    // A starting node acts as if it had just heard from a leader, since an earlier promise may
    // still bind it (rule: lease-timeouts). A sole voter has made no such promise, unless the entry
    // that made it the sole voter may be uncommitted: it may then have made one to a leader that
    // will replace that entry.
    const lone = !this.configurationPending && isLoneVoter(this.voters, this.id);
    this.leaderHeardMs = lone ? Number.NEGATIVE_INFINITY : setup.nowMs;
    this.heardLeader = undefined;
    this.role = {
      kind: this.mayCampaign ? "follower" : "learner",
      leaderId: undefined,
      electionDeadlineMs: lone ? setup.nowMs : this.drawElectionDeadline(),
    };
    // A snapshot may be from a later term than the hard state. Holding an entry from a term means
    // that the node has reached that term, without having voted in it.
    if (setup.last.term > this.term) {
      this.term = setup.last.term;
      this.votedFor = undefined;
      this.saveTermAndVote();
    }
  }

  /** The configuration in effect: the latest in the log, committed or not (paper §6). */
  get configuration(): MembershipConfiguration {
    return this.configurations.current;
  }

  /** The latest configuration that can no longer be rolled back. */
  get committedConfiguration(): MembershipConfiguration {
    return this.configurations.at(this.commitIndex);
  }

  /** Whether the current configuration is not yet known to be committed. */
  get configurationPending(): boolean {
    return this.configuration.logId.index > this.commitIndex;
  }

  /**
   * Whether a change is uncommitted. A joint change is outstanding until its leave entry commits.
   */
  get changeOutstanding(): boolean {
    return this.configurationPending || this.configuration.outgoingVoters !== undefined;
  }

  /**
   * Whether the log reaches the entry that admitted this directory. Until it does, an older
   * configuration may list a predecessor with the same id as a voter. Two nodes that rejoin empty
   * under their old ids could then elect each other and lose committed entries.
   */
  get hasAdmissionEntry(): boolean {
    return this.log.lastIndex >= this.#joinedAt;
  }

  /**
   * Whether a log that ends at `last` may lack committed entries that this node has forgotten
   * (rule: cluster-bootstrap, rule: copied-directories).
   */
  isTooShort(last: LogId): boolean {
    return (this.peerHasEntries && last.index === 0) || compareLogIds(last, this.logFloor) < 0;
  }

  /** Whether an election timeout starts a campaign. */
  get campaignsOnTimeout(): boolean {
    return this.mayCampaign && !this.isTooShort(this.log.last);
  }

  get isVoter(): boolean {
    return this.hasAdmissionEntry && isVoter(this.voters, this.id);
  }

  /**
   * Whether this node is a voter, or a removed voter whose removal may be uncommitted (thesis
   * §4.2.2). The latter must campaign too. Suppose one of two voters removes itself and loses
   * leadership before replicating that entry: the other cannot win against its longer log, so only
   * the removed node can lead. Its own vote does not count, and pre-vote and leader stickiness keep
   * it from disrupting the cluster.
   */
  get mayCampaign(): boolean {
    if (this.isVoter) return true;
    if (!this.hasAdmissionEntry) return false;
    if (!this.configurationPending) return false;
    return isVoter(voterSetsOf(this.committedConfiguration), this.id);
  }

  get leaderId(): NodeId | undefined {
    if (this.role.kind === "leader") return this.id;
    return this.role.kind === "follower" || this.role.kind === "learner"
      ? this.role.leaderId
      : undefined;
  }

  /**
   * How long this node refuses other candidates after hearing from a leader (rule: lease-timeouts).
   */
  get stickinessMs(): number {
    return Math.max(this.options.electionTimeoutMs, this.persistedTimeoutMs);
  }

  /** The election timeout promised in append responses. It never exceeds the persisted value. */
  get advertisedTimeoutMs(): number {
    return Math.min(this.options.electionTimeoutMs, this.persistedTimeoutMs);
  }

  drawElectionDeadline(): number {
    return this.nowMs + this.stickinessMs * (1 + this.random.next());
  }

  /**
   * Persists the term and vote with this step's batch. Messages that depend on them wait for it.
   */
  saveTermAndVote(): void {
    this.termUnsaved = true;
    this.saveHardState();
  }

  /** Persists the hard state in this step's batch, with the election timeout it may now promise. */
  saveHardState(): void {
    this.outbox.hardState = {
      term: this.term,
      votedFor: this.votedFor,
      minElectionTimeoutMs: this.promiseToSaveMs,
    };
  }

  /** The election timeout in the latest hard state, whether durable or still being written. */
  get promiseIssuedMs(): number {
    return this.promisesPending.at(-1)?.minElectionTimeoutMs ?? this.persistedTimeoutMs;
  }

  /** The election timeout that should be persisted now. */
  get promiseToSaveMs(): number {
    const wanted = this.options.electionTimeoutMs;
    return this.mayLowerPromise ? wanted : Math.max(wanted, this.persistedTimeoutMs);
  }

  /** A lower timeout may be persisted only once the old timeout has elapsed since startup. */
  private get mayLowerPromise(): boolean {
    return this.nowMs - this.startedMs >= this.persistedTimeoutMs;
  }

  /** Whether the current term and vote are durable. */
  get termDurable(): boolean {
    return !this.termUnsaved && this.termBatch <= this.durability.batch;
  }

  /** Sends now if the term is durable, else after this step's batch (rule: durable-before-ack). */
  post(to: NodeId, message: Message): void {
    if (this.termDurable) this.outbox.send({ to, message });
    else this.outbox.sendAfterPersist({ to, message });
  }

  /** Sends once this step's batch and all earlier ones are durable. */
  postAfterPersist(to: NodeId, message: Message): void {
    this.outbox.sendAfterPersist({ to, message });
  }

  refuse(requestId: RequestId, code: RefusalCode, message: string): void {
    const refusal = { code, leaderId: this.leaderId, message };
    this.outbox.reply({ kind: "refused", requestId, refusal });
  }

  /** Appends entries to the log and to this step's batch, without changing the role or voters. */
  append(entries: readonly Entry[]): void {
    this.log.append(entries);
    this.outbox.append(entries);
    for (const entry of entries) this.configurations.append(entry);
  }

  /** Drops all entries from `from` onward, rolling back any configurations among them. */
  truncateFrom(from: LogIndex): void {
    invariant(
      from > this.commitIndex,
      () => `truncating at ${from}, committed to ${this.commitIndex}`,
    );
    this.log.truncateFrom(from);
    this.durability.truncatedFrom(from);
    this.configurations.truncateFrom(from);
  }

  /** Advances the commit index and passes the new entries to the driver, once each and in order. */
  advanceCommit(to: LogIndex): readonly Entry[] {
    if (to <= this.commitIndex) return [];
    invariant(
      to <= this.log.lastIndex,
      () => `commit index ${to} is past last index ${this.log.lastIndex}`,
    );
    this.commitIndex = to;
    return this.handOutCommitted();
  }

  /**
   * Adopts a snapshot as the applied state. The log is kept if it contains the snapshot's last
   * entry, and reset otherwise (paper §7). The snapshot must be ahead of the commit index.
   */
  installSnapshot(lastIncluded: LogId, configuration: MembershipConfiguration): void {
    invariant(
      lastIncluded.index > this.commitIndex,
      () =>
        `installing a snapshot at ${lastIncluded.index}, but ${this.commitIndex} is already committed`,
    );
    if (this.log.termAt(lastIncluded.index) !== lastIncluded.term) {
      this.log.reset(lastIncluded);
      this.durability.reset(lastIncluded.index);
      this.outbox.resetLog(lastIncluded);
      this.configurations.reset(configuration);
    } else {
      this.durability.covered(lastIncluded.index);
    }
    this.commitIndex = lastIncluded.index;
    this.handedToApply = lastIncluded.index;
    this.appliedIndex = lastIncluded.index;
    this.installedIndex = lastIncluded.index;
    this.evictApplied();
  }

  /**
   * Evicts applied entries from memory, but only durable ones, since others could not be read back.
   * Entries that a peer is known to lack stay cached up to `logCacheBytes`. Of the rest, only the
   * newest are kept, for new members and for followers after this node becomes leader. The cache is
   * not simply kept full, because garbage collection of a long-lived entry adds up to a fifth to
   * the cost of its put, on every node.
   */
  evictApplied(): void {
    const evictable = Math.min(this.appliedIndex, this.durability.index) as LogIndex;
    const { role } = this;
    const { logCacheBytes } = this.options;
    let replicatedIndex = evictable;
    if (role.kind === "leader") {
      for (const { matchIndex } of role.progress.values()) {
        if (matchIndex < replicatedIndex) replicatedIndex = matchIndex;
      }
    }
    const isAlone = role.kind === "leader" && role.progress.size === 0;
    const keptBytes = isAlone ? aloneBytesMax : newestBytesMax;
    this.log.evict(replicatedIndex, Math.min(keptBytes, logCacheBytes));
    if (replicatedIndex < evictable) this.log.evict(evictable, logCacheBytes);
  }

  /** Passes committed entries to the driver, including those still unapplied at startup. */
  handOutCommitted(): readonly Entry[] {
    const from = (this.handedToApply + 1) as LogIndex;
    const to = (this.commitIndex + 1) as LogIndex;
    const entries = this.log.slice(from, to, Number.POSITIVE_INFINITY);
    invariant(
      entries !== undefined,
      () => `entries from ${from} were evicted before being applied`,
    );
    this.handedToApply = this.commitIndex;
    if (entries.length > 0) this.outbox.apply(entries);
    return entries;
  }
}
