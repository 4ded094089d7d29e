import { EngineError } from "../../base/errors.ts";
import type { LogIndex } from "../../base/ids.ts";
import { InvariantViolation, invariant } from "../../base/invariant.ts";
import { DamagedPage } from "../../raft/ports/page-store.ts";
import {
  APPLY_AGAIN,
  type StateMachine,
  type StateRestoration,
  type StateSnapshot,
} from "../../raft/ports/state-machine.ts";
import type { ExchangeCommand } from "../../wire/codec/exchange.ts";
import { keyToString } from "../../wire/codec/key-string.ts";
import type {
  ExpireCommand,
  KvQuery,
  KvQueryResult,
  LeaseDeadline,
} from "../../wire/codec/kv-command.ts";
import type { WriteCommand } from "../../wire/codec/write-command.ts";
import type { Access } from "./auth/access.ts";
import { AuthState } from "./auth/auth-state.ts";
import { queryDenialOf } from "./auth/authorize.ts";
import { NamedPut } from "./auth/named-put.ts";
import { CommandAdmission } from "./check/command-admission.ts";
import { DamageGuard } from "./check/damage-guard.ts";
import { decodeLogged, decodeProposed } from "./check/decode-command.ts";
import type { CommandDemands } from "./check/demands.ts";
import { CommandInParts } from "./command-in-parts.ts";
import { denialOf, rangesOf, rulesOf } from "./commands.ts";
import { comparableState } from "./comparable-state.ts";
import { takeable } from "./exchange/candidates.ts";
import { execute, executeMarkedPut } from "./execute.ts";
import { applyPlainPut } from "./handlers/put.ts";
import { compactionDue } from "./history/compaction-due.ts";
import { type EventVisitor, eventAllowance } from "./history/kv-event.ts";
import type { RevisionEvents } from "./history/revision-events.ts";
import { compacted } from "./history/revision-refusals.ts";
import { type KvReader, type KvScan, readMulti, readPrefix } from "./kv-reader.ts";
import { KvStore } from "./kv-store.ts";
import { KvView } from "./kv-view.ts";
import { type Lease, OWN_LEASE_IDS_FROM } from "./leases/lease.ts";
import { type Overdue, type OverdueQuery, overdueKeys } from "./leases/overdue-keys.ts";
import { type KvLimits, type LoweredLimits, resolveKvLimits } from "./limits.ts";
import { Forest } from "./pages/forest.ts";
import { Pager, type PageSizes } from "./pages/pager.ts";
import type { InParts } from "./parts.ts";
import { PlainLock } from "./plain-lock.ts";
import { PlainPut } from "./plain-put.ts";
import { type KeyRange, spanRange } from "./prefix-range.ts";
import { answerQuery, recordsAt } from "./query/answer-query.ts";
import { QUERY_PART_KEYS } from "./query/select-in-parts.ts";
import { leaseListInParts, type RangeSource, rangeInParts } from "./query-in-parts.ts";
import { recordValue } from "./records/record.ts";
import type { IndexedRecords, RecordSource } from "./records/record-reader.ts";
import type { RoomReading } from "./room/memory-quota.ts";
import { readMarkedPut } from "./sessions/marked-put.ts";
import { CheckpointRestoration } from "./snapshot/checkpoint-root.ts";
import { KvRestoration } from "./snapshot/kv-restoration.ts";
import { KvSnapshot } from "./snapshot/kv-snapshot.ts";
import { type StateHash, stateHash } from "./state-hash.ts";
import { StorePages } from "./store-pages.ts";
import type { IndexedState, LeaseNames, ReadSource } from "./store-state.ts";
import type { WriteOutcome, WriteRefusal } from "./write-outcome.ts";

/**
 * The replicated key-value store. It applies encoded `d_engine.client.WriteCommand`s and produces
 * the same state and outcomes on every node. It uses no clock, randomness or locale. Its limits
 * affect only `validate`, so differently configured nodes still apply commands identically.
 *
 * The revision increases by exactly one for each command that changes a key. A put always counts as
 * a change; a failed compare-and-swap, a delete of a missing key, a lease grant and a skipped entry
 * do not. Each revision's changes are kept until they are compacted.
 *
 * Cluster time comes only from command timestamps, and the store never expires a lease or compacts
 * on its own: the leader polls `expiredAt` and `compactionDue` and proposes the commands.
 *
 * Values are copied out of their commands, except a large one that nearly fills its buffer. The
 * bytes of a validated or applied command must therefore not change. The exception is a transaction in
 * lent memory, of which the store keeps nothing (rule: reused-memory).
 *
 * @example
 * const store = new KvStateMachine();
 * store.validate(command);
 * const { revision } = store.apply(logIndex(1), command);
 */
export class KvStateMachine implements StateMachine<WriteOutcome>, KvReader {
  readonly limits: KvLimits;
  /**
   * Called during `apply`, once per command that changed keys, with all events of that revision.
   * They are valid until the listener returns. The listener must not apply commands or throw.
   */
  onEvents: ((events: RevisionEvents) => void) | undefined;
  /** Called during `apply` when users or roles change. Must not apply commands or throw. */
  onAuthChanged: (() => void) | undefined;
  /** Called during `apply` when the history is compacted. Must not apply commands or throw. */
  onCompacted: (() => void) | undefined;
  /** Called when a snapshot has replaced the whole state. Must not apply commands or throw. */
  onReplaced: (() => void) | undefined;
  /**
   * Allows `apply` to return `APPLY_AGAIN` for a command that changes many keys, so that it does
   * not block the event loop. Only set this in a driver that handles `APPLY_AGAIN`.
   */
  appliesInParts = false;
  /** @internal */
  readonly paged: StorePages;

  #store: KvStore;
  #inProgress: CommandInParts | undefined;
  readonly #plainPut = new PlainPut();
  readonly #namedPut = new NamedPut(this.#plainPut);
  readonly #plainLock = new PlainLock();
  readonly #admission: CommandAdmission;
  #lastGuard: DamageGuard | undefined;
  #lastApplied = 0 as LogIndex;

  /** Throws `INVALID_REQUEST` listing every invalid limit. */
  constructor(limits?: Partial<KvLimits>);
  /** @internal */
  constructor(limits: Partial<KvLimits> | undefined, sizes: Partial<PageSizes>);
  constructor(limits?: Partial<KvLimits>, sizes?: Partial<PageSizes>) {
    const pager = new Pager(sizes);
    this.#store = new KvStore({ forest: new Forest(pager) });
    this.paged = new StorePages(pager, {
      store: () => this.#store,
      lastApplied: () => this.#lastApplied,
      disk: () => this.limits.room?.disk,
      restoreCheckpoint: () => this.restoreCheckpoint(),
      reclaim: () => this.reclaim(),
    });
    this.limits = resolveKvLimits(limits);
    this.#admission = new CommandAdmission(this.limits);
  }

  get lastApplied(): LogIndex {
    return this.#lastApplied;
  }

  get revision(): number {
    return this.#store.revision;
  }

  /** The number of keys. */
  get keys(): number {
    return this.#records.size;
  }

  /** Total size of all keys and values, excluding memory overhead. */
  get bytes(): number {
    return this.#inProgress?.bytes ?? this.#store.bytes;
  }

  /** The size of the keys and earlier values in the history, without overhead. @internal */
  get historyBytes(): number {
    const { events, bytes } = this.#store.history.size;
    return bytes - events * eventAllowance;
  }

  /** The store's memory use and quota; `undefined` if it has no quota. */
  get room(): RoomReading | undefined {
    return this.limits.room?.look(this.#store);
  }

  /** Names the key prefixes that hold the most data, if the store has a quota. @internal */
  get largestPrefixes(): string {
    return this.limits.room?.largestPrefixes(this.#store) ?? "";
  }

  /** The use of a full store's job reserve, if the store has a quota. @internal */
  get jobReserve(): { readonly writes: number; readonly used: number } | undefined {
    return this.limits.room?.jobReserve(this.#store);
  }

  /** The latest applied timestamp, which is a lower bound on cluster time. */
  get lastStampMs(): number {
    return this.#store.leases.nowMs;
  }

  /** The number of leases, including the implicit leases of puts with a TTL. */
  get leaseCount(): number {
    return this.#inProgress?.leases ?? this.#store.leases.size;
  }

  /** The cluster time at which the next lease expires; `undefined` if there are no leases. */
  get nextDeadlineMs(): number | undefined {
    return this.#store.leases.nextDeadlineMs;
  }

  /** Like `nextDeadlineMs`, without the leases for which `isSkipped` returns true. @internal */
  nextDeadlineBesides(isSkipped: (id: number) => boolean): number | undefined {
    const deadlines = this.#store.leases.deadlinesOn(false).due(Number.POSITIVE_INFINITY);
    for (const { id, deadlineMs } of deadlines) if (!isSkipped(id)) return deadlineMs;
    return undefined;
  }

  /** The Unix time in milliseconds at which the next key with `expiresAtMs` expires, if any. */
  get nextWallDeadlineMs(): number | undefined {
    return this.#store.leases.nextWallDeadlineMs;
  }

  /** The oldest readable revision; 0 if nothing has been compacted. */
  get oldestRevision(): number {
    return this.#store.history.oldestRevision;
  }

  /**
   * The oldest revision whose events are available. After restoring a snapshot without history,
   * this is `oldestRevision` + 1.
   */
  get oldestEventRevision(): number {
    return this.#store.history.wholeSince;
  }

  /** The current users and roles. */
  get auth(): AuthState {
    return this.#store.auth;
  }

  /** Turns authentication on without a log entry, in a state that is being repaired. @internal */
  requireLogins(tokenKey: Uint8Array): void {
    const { revision, users, roles } = this.#store.auth;
    this.#store.auth = new AuthState({
      revision: revision + 1,
      enabled: true,
      tokenKey,
      users,
      roles,
    });
  }

  /**
   * Returns why `access` would not allow a client's command now, or `undefined` if it would. The
   * check is repeated when the command is applied.
   */
  denialOf(bytes: Uint8Array, access: Access): WriteRefusal | undefined {
    return access.root
      ? undefined
      : denialOf(this.#store, decodeProposed(bytes, this.limits), access);
  }

  /**
   * Returns why `access` does not allow a query in the current state, or `undefined` if it does.
   */
  queryDenialOf(query: KvQuery, access: Access): WriteRefusal | undefined {
    return queryDenialOf(this.#store, query, access);
  }

  /**
   * Throws `INVALID_REQUEST` if a command contains anything that only the leader may propose: a
   * timestamp, an expiry, a time entry, an auth change or a writer identity. Call it for every
   * client command before `validate`.
   */
  validateClient(bytes: Uint8Array): void {
    this.admitClient(bytes);
  }

  /**
   * Combines `validateClient`, `denialOf` (if `access` is given; throws on denial) and `demandsOf`,
   * decoding the command only once.
   */
  admitClient(bytes: Uint8Array, access?: Access): CommandDemands {
    return this.#admission.checkClient(bytes, this.#store, access);
  }

  /** Whether a command must be proposed with the leader's timestamp (`appendStamp`). */
  needsStamp(bytes: Uint8Array): boolean {
    return this.demandsOf(bytes).stamp;
  }

  /** Returns what a command needs: the leader's timestamp, or features all members must support. */
  demandsOf(bytes: Uint8Array): CommandDemands {
    return this.#admission.demandsOf(bytes);
  }

  /**
   * Checks that a command may enter the log, without changing the state. Throws `INVALID_REQUEST`
   * if it is undecodable, has no operation, exceeds a limit or lacks a required timestamp. Throws
   * `RATE_LIMITED` for a new key or lease when the store is full, and `DATA_CORRUPTION` if it needs
   * a page that is known to be damaged.
   */
  validate(bytes: Uint8Array): void {
    this.#admission.check(bytes, this.#store);
    this.#guard?.check(decodeProposed(bytes, this.limits));
  }

  /** Set while the store has damaged pages. */
  get #guard(): DamageGuard | undefined {
    const { count, version } = this.paged.pager.damage;
    if (count === 0) return undefined;
    if (this.#lastGuard?.version !== version || this.#lastGuard.store !== this.#store) {
      this.#lastGuard = new DamageGuard(this.#store);
    }
    return this.#lastGuard;
  }

  /** False if the end of a lease would need a damaged page. @internal */
  mayExpire(lease: number): boolean {
    return this.#guard?.mayExpire(lease) ?? true;
  }

  /** Throws `DATA_CORRUPTION` if a compaction would need a damaged page. @internal */
  prepareCompaction(revision: number): void {
    this.#store.history.prepareCompaction(revision);
  }

  /**
   * Makes `validate` use these limits of other members instead of this store's own. Each call
   * replaces the previous one. Reads and `apply` are not affected.
   * @internal
   */
  lowerLimits(lowered: LoweredLimits): void {
    this.#admission.lower(lowered);
  }

  /**
   * Executes a committed command. If the state does not allow it (a missing lease, for example),
   * the outcome has a `refusal`. Two errors stop the node and leave the state unchanged:
   * `InvariantViolation` for an out-of-order index, which is a bug, and `DATA_CORRUPTION` for an
   * invalid command, which the disk or network must have corrupted after it was validated.
   */
  apply(index: LogIndex, bytes: Uint8Array): WriteOutcome {
    this.#checkNextIndex(index);
    const store = this.#store;
    const before = store.revision;
    const { auth } = store;
    const { oldestEventRevision } = this;
    const put = this.#inProgress === undefined ? this.#allowedPut(bytes, auth) : undefined;
    const outcome =
      put === undefined ? this.#execute(bytes, index) : applyPlainPut(store, put, this.#plainPut);
    // Only callers that set `appliesInParts` get this value, and they expect it.
    if (outcome === undefined) return APPLY_AGAIN as unknown as WriteOutcome;
    this.#lastApplied = index;
    store.history.sweep(sweepSteps);
    if (this.onEvents !== undefined && store.revision !== before && store.history.hasEvents) {
      this.onEvents(store.history.latest());
    }
    if (store.auth !== auth) this.onAuthChanged?.();
    if (this.oldestEventRevision !== oldestEventRevision) this.onCompacted?.();
    return outcome;
  }

  skip(index: LogIndex): void {
    this.#checkNextIndex(index);
    this.#lastApplied = index;
  }

  get(key: Uint8Array): Uint8Array | undefined {
    return this.getByString(keyToString(key));
  }

  /**
   * Like `get`, for a key given as a string with one character (U+0000 to U+00FF) per byte. ASCII
   * strings already have this form, so their callers can skip encoding.
   */
  getByString(key: string): Uint8Array | undefined {
    if (this.#inProgress === undefined) return this.#store.records.value(key);
    const record = this.#records.get(key);
    return record === undefined ? undefined : recordValue(record);
  }

  getMulti(keys: readonly Uint8Array[]): (Uint8Array | undefined)[] {
    return readMulti(this.#records, keys);
  }

  scanPrefix(prefix: Uint8Array, limit?: number, after?: Uint8Array): KvScan {
    return readPrefix(this.#records, this.revision, prefix, limit, after);
  }

  /** The current records, or `undefined` while a command is partly applied. @internal */
  get records(): IndexedRecords | undefined {
    return this.#inProgress === undefined ? this.#store.records : undefined;
  }

  /** Maps the lease IDs in records and events to the IDs that etcd clients use. */
  get leaseNames(): LeaseNames {
    return this.#store.leases;
  }

  /**
   * The state for `answerRange` and `planInParts`, valid until the next command. Not available while a
   * command is partly applied.
   */
  get readSource(): ReadSource {
    invariant(this.#inProgress === undefined, "read attempted while a command is partly applied");
    return this.#store;
  }

  /**
   * Runs a range query (also at a past revision) or a lease query. A range returns about `bytesMax`
   * bytes, but at least one entry; if `more` is set, continue from the next key at the result's
   * `revision`. `nowMs` is the cluster time, used for remaining lease times. Not available while a
   * command is partly applied (`appliesInParts`).
   *
   * @throws EngineError `COMPACTED` for a revision before `oldestRevision`, which the message
   *   names; `INVALID_REQUEST` for a future revision or an empty key
   */
  query(query: KvQuery, bytesMax: number, nowMs: number = this.lastStampMs): KvQueryResult {
    invariant(this.#inProgress === undefined, "query attempted while a command is partly applied");
    if ("defersValues" in query) this.keepFiles();
    return answerQuery(this.#store, query, bytesMax, nowMs);
  }

  /**
   * Like `query`, but a long query runs in steps. Commands may be applied between steps; the result
   * still reflects the current state. If a past revision is compacted in between, the next step
   * throws `COMPACTED`.
   */
  queryInParts(
    query: KvQuery,
    bytesMax: number,
    nowMs: number = this.lastStampMs,
  ): KvQueryResult | InParts<KvQueryResult> {
    if (query.kind === "leaseList" && this.leaseCount > QUERY_PART_KEYS) {
      return leaseListInParts(this.view().state.leases);
    }
    if (query.kind !== "range" || query.rangeEnd === undefined || query.countOnly) {
      return this.query(query, bytesMax, nowMs);
    }
    const source: RangeSource = {
      revision: this.revision,
      view: () => this.view().state,
      past: (revision: number) => {
        if ("defersValues" in query) this.keepFiles();
        return recordsAt(this.readSource, revision);
      },
      count: (span) => this.#store.records.count(spanRange(span)),
      answer: (part: KvQuery, left: number) => this.query(part, left, nowMs),
    };
    return rangeInParts(source, query, bytesMax);
  }

  /**
   * Visits the events of revisions [`from`, `to`) in order until `visit` returns `false`. Without
   * `to`, includes the current revision. No command may be applied during the visit.
   *
   * @throws EngineError `COMPACTED` when `from` is before `oldestEventRevision`
   */
  events(from: number, to: number | undefined, visit: EventVisitor): void {
    const { history, revision } = this.#store;
    const oldest = this.oldestEventRevision;
    if (from < oldest) {
      const { code, message } = compacted(from, oldest);
      throw new EngineError(code, message);
    }
    history.visit(from, to ?? revision + 1, visit);
  }

  /** Whether a recent revision is known to come from expiry. @internal */
  isExpiry(revision: number): boolean {
    return this.#store.leases.expiries.has(revision);
  }

  /** Returns where a restored cluster is known to have jumped from `revision`, if it has. @internal */
  jumpFrom(revision: number): number | undefined {
    const { skipped } = this.#store;
    return skipped?.after === revision ? skipped.upTo : undefined;
  }

  /** Returns the events of a revision that is complete and not compacted, unread. @internal */
  eventsOf(revision: number): RevisionEvents {
    return this.#store.history.eventsOf(revision);
  }

  /**
   * Builds the command that expires the leases due at `nowMs`, starting after `after` in (deadline,
   * ID) order. Returns `undefined` if none are due.
   */
  expiredAt(nowMs: number, after?: LeaseDeadline): ExpireCommand | undefined {
    return this.expiryOf(this.#store.leases.deadlinesOn(false).due(nowMs, after));
  }

  /** Builds the command that expires as many of the first `due` leases as fit. @internal */
  expiryOf(due: Iterable<LeaseDeadline>): ExpireCommand | undefined {
    return this.#store.leases.expiryOf(this.#guard?.expirable(due) ?? due);
  }

  /** Returns a client's lease, if it exists. */
  grantedLease(id: number): Lease | undefined {
    return this.#store.leases.granted(id);
  }

  /** Returns up to `countMax` client leases with an ID above `afterId`, in ascending order. */
  grantedLeasesAfter(afterId: number, countMax: number): readonly Lease[] {
    return this.#store.leases.grantedAfter(afterId, countMax);
  }

  /** Like `expiredAt`, for the keys whose wall-clock deadline is at or before `wallMs`. */
  expiredByWallClock(wallMs: number, after?: LeaseDeadline): ExpireCommand | undefined {
    return this.expiryOf(this.#store.leases.dueByWallClock(wallMs, after));
  }

  /** Whether reads may see keys with a wall-clock deadline. Cheap enough to call for every read. */
  get mayHaveWallDeadlines(): boolean {
    return this.#store.leases.wallClockCount > 0 || this.#inProgress !== undefined;
  }

  /**
   * Finds the keys in `ranges` whose wall-clock deadline is at or before `wallMs`. Returns
   * `undefined` if there are too many to examine.
   */
  overdueKeys(ranges: () => Iterable<KeyRange>, wallMs: number): LeaseDeadline[] | undefined {
    const found = this.#visibleOverdue(ranges, { wallClock: true, nowMs: wallMs });
    return found.isComplete ? found.leases : undefined;
  }

  /** False if no key can be overdue on either clock. Every call asks this first. @internal */
  get mayHaveOverdue(): boolean {
    return this.#store.leases.mayHaveOverdue || this.#inProgress !== undefined;
  }

  /** Whether a read of `ranges` could see a key whose `expiresAt` is due at `wallMs`. @internal */
  mayShowOverdue(ranges: () => Iterable<KeyRange>, wallMs: number): boolean {
    const query = { wallClock: true, nowMs: wallMs, stopsAt: () => true };
    return !this.#visibleOverdue(ranges, query).isComplete;
  }

  /**
   * Searches for overdue keys for a few milliseconds at most. It sees the changes of a partly
   * applied command, so the result holds for calls that come after that command.
   * @internal
   */
  findOverdue(ranges: () => Iterable<KeyRange>, query: OverdueQuery): Overdue {
    const { nextMs } = this.#store.leases.deadlinesOn(query.wallClock);
    if (nextMs === undefined || query.nowMs < nextMs) return { leases: [], isComplete: true };
    return overdueKeys(this.#store, ranges(), query);
  }

  #visibleOverdue(ranges: () => Iterable<KeyRange>, query: OverdueQuery): Overdue {
    const before = this.#inProgress?.view.state;
    if (before === undefined) return this.findOverdue(ranges, query);
    const isDue = query.nowMs >= (before.leases.nextWallDeadlineMs ?? Number.POSITIVE_INFINITY);
    return overdueKeys(before, isDue ? ranges() : [], query);
  }

  /** Returns the key ranges that a proposed command may read or change. */
  rangesOf(bytes: Uint8Array): Iterable<KeyRange> {
    return rangesOf(decodeProposed(bytes, this.limits));
  }

  /**
   * Returns the keys that a command may create, right after `validate`. Returns none for a command
   * that would have to be decoded for this.
   * @internal
   */
  keysCreatedBy(bytes: Uint8Array): readonly string[] {
    const command = this.#admission.proposed.peek(bytes);
    return command === undefined ? [] : rulesOf(command).keysCreated(command);
  }

  /** Validates a command that will not be applied in this form, and returns it decoded. @internal */
  validated(bytes: Uint8Array): WriteCommand {
    this.validate(bytes);
    return this.#admission.proposed.take(bytes) ?? decodeProposed(bytes, this.limits);
  }

  /**
   * Returns how many entries exchanges like this one could take, once `coming` more have been added.
   * Returns `undefined` if one of its conditions fails.
   * @internal
   */
  takeable(exchange: ExchangeCommand, coming: number): number | undefined {
    const { records } = this.#inProgress?.view.state ?? this.#store;
    return exchange.take && takeable(records, exchange, exchange.take, coming);
  }

  /** Whether the lease with this ID has a wall-clock deadline, or no longer exists. */
  mayExpireByWallClock(lease: number): boolean {
    if (lease < OWN_LEASE_IDS_FROM) return false;
    const found = this.#store.leases.get(lease);
    return found === undefined || found.wallClock === true;
  }

  /**
   * If the history exceeds `historyEventsMax` or `historyBytesMax`, returns the compaction revision
   * that would free a quarter of the limit.
   */
  compactionDue(): number | undefined {
    return compactionDue(this.#store.history, this.limits);
  }

  /**
   * Whether the newest revision alone exceeds `historyBytesMax` on a full disk, as after the deletion
   * of a large prefix. It cannot be compacted before another write, which the disk refuses.
   * @internal
   */
  get needsRevision(): boolean {
    if (!this.paged.disk?.isFull || this.oldestRevision < this.revision) return false;
    return this.historyBytes > this.limits.historyBytesMax;
  }

  /**
   * Frees some unused memory, as each write also does, and returns whether more may be left. Call
   * it periodically, or an idle store keeps the memory of its compacted history.
   */
  reclaim(): boolean {
    try {
      return this.#inProgress === undefined && this.#store.reclaim();
    } catch (error) {
      // A page was intact in the cache, and was evicted in the middle of a change.
      if (error instanceof DamagedPage) this.paged.pager.fail(error);
      throw error;
    }
  }

  /** Returns an immutable view in microseconds. Later writes copy the pages that they change. */
  view(): KvView<IndexedState> {
    return this.#inProgress?.share() ?? new KvView(this.#store.snapshot(), this.lastApplied);
  }

  /** Keeps the current files for a few seconds, as the use of a view does. @internal */
  keepFiles(): void {
    this.#store.forest.space.pin.idleTicks = 0;
  }

  /** Calls `KvView.hold` for all views in use, for a reader that does not know its own. @internal */
  holdViews(): () => void {
    this.keepFiles();
    return this.paged.pager.pins.hold();
  }

  /** Returns the current state as snapshot records in `KV_NAMESPACE`. */
  snapshot(): StateSnapshot {
    return this.#store.forest.space.withOwnPin(() => new KvSnapshot(this.view()));
  }

  /** Like `snapshot`, but only for comparing members: stored refusals have no message. */
  comparableState(): StateSnapshot {
    return this.#store.forest.space.withOwnPin(() => {
      const { state, lastApplied } = this.view();
      return new KvSnapshot(new KvView(comparableState(state), lastApplied));
    });
  }

  /** Estimates a snapshot's record count: one per key and at least one per retained revision. */
  get snapshotRecords(): number {
    return this.keys + this.revision + 1 - this.oldestEventRevision;
  }

  /** Starts restoring a snapshot. Views and snapshots taken before it finishes are unaffected. */
  restore(): StateRestoration {
    return new KvRestoration(this.paged.pager, this.#install);
  }

  /** Like `restore`, for the root of a checkpoint. @internal */
  restoreCheckpoint(): StateRestoration {
    return new CheckpointRestoration(this.paged.pager, this.#install);
  }

  readonly #install = (store: KvStore, lastApplied: LogIndex): void => {
    this.#inProgress?.release();
    this.#store.forest.space.close();
    this.#store = store;
    this.#inProgress = undefined;
    this.#lastApplied = lastApplied;
    this.onReplaced?.();
  };

  /** Hashes the whole store. Nodes with the same `lastApplied` return the same hash. */
  stateHash(): StateHash {
    return this.#inProgress?.view.stateHash() ?? stateHash(this.#store.present());
  }

  /** The records that reads see, which exclude the changes of a partly applied command. */
  get #records(): RecordSource {
    return this.#inProgress === undefined
      ? this.#store.records
      : this.#inProgress.view.state.records;
  }

  /** Returns a command's outcome, or `undefined` if it has steps left. */
  #execute(bytes: Uint8Array, index: LogIndex): WriteOutcome | undefined {
    if (this.#inProgress === undefined) {
      if (!this.#store.auth.enabled) {
        const mark = readMarkedPut(bytes, this.#plainPut);
        if (mark !== undefined) return executeMarkedPut(this.#store, bytes, this.#plainPut, mark);
        if (this.#plainLock.read(bytes)) return this.#plainLock.apply(this.#store, bytes);
      }
      const command = this.#admission.proposed.take(bytes) ?? decodeLogged(bytes, index);
      if (!this.appliesInParts || !rulesOf(command).isLarge(command, this.#store)) {
        return execute(this.#store, command, index);
      }
      this.#inProgress = new CommandInParts(this.#store, command, this.#lastApplied);
    }
    const outcome = this.#inProgress.next();
    if (outcome === undefined) return undefined;
    this.#inProgress.release();
    this.#inProgress = undefined;
    return outcome;
  }

  /** If `bytes` is an allowed put without options, parses it into `#plainPut` and returns it. */
  #allowedPut(bytes: Uint8Array, auth: AuthState): Uint8Array | undefined {
    if (auth.enabled) return this.#namedPut.allowed(bytes, auth);
    return this.#plainPut.read(bytes) ? bytes : undefined;
  }

  #checkNextIndex(index: LogIndex): void {
    if (index === this.#lastApplied + 1) return;
    throw new InvariantViolation(`applying entry ${index} after entry ${this.#lastApplied}`);
  }
}

/** Events to sweep per command: more than a typical command adds, so that sweeping keeps up. */
const sweepSteps = 64;
