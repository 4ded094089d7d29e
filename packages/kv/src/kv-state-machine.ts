import type { ExpireCommand, KvQuery, KvQueryResult, LeaseDeadline } from "@d-engine/codec";
import {
  APPLY_AGAIN,
  EngineError,
  InvariantViolation,
  invariant,
  type LogIndex,
  type StateMachine,
  type StateRestoration,
  type StateSnapshot,
} from "@d-engine/core";
import type { Access } from "./auth/access.js";
import type { AuthState } from "./auth/auth-state.js";
import { denialOf, queryDenialOf } from "./auth/authorize.js";
import { NamedPut } from "./auth/named-put.js";
import { CommandAdmission } from "./check/command-admission.js";
import { decodeLogged, decodeProposed } from "./check/decode-command.js";
import type { CommandDemands } from "./check/demands.js";
import { CommandInParts, isLarge } from "./command-in-parts.js";
import { execute } from "./execute.js";
import { applyPlainPut } from "./handlers/put.js";
import { compactionDue } from "./history/compaction-due.js";
import type { EventVisitor } from "./history/kv-event.js";
import type { RevisionEvents } from "./history/revision-events.js";
import { compacted } from "./history/revision-refusals.js";
import { type KvReader, type KvScan, readMulti, readPrefix, readValue } from "./kv-reader.js";
import { KvStore } from "./kv-store.js";
import { KvView } from "./kv-view.js";
import { type KvLimits, resolveKvLimits } from "./limits.js";
import type { InParts } from "./parts.js";
import { PlainPut } from "./plain-put.js";
import { spanRange } from "./prefix-range.js";
import { answerQuery, recordsAt } from "./query/answer-query.js";
import { QUERY_PART_KEYS } from "./query/select-in-parts.js";
import { leaseListInParts, type RangeSource, rangeInParts } from "./query-in-parts.js";
import type { RecordSource } from "./records/ordered-index.js";
import { recordValue } from "./records/record.js";
import type { RoomReading } from "./room/store-room.js";
import { KvRestoration } from "./snapshot/kv-restoration.js";
import { KvSnapshot } from "./snapshot/kv-snapshot.js";
import { type StateHash, stateHash } from "./state-hash.js";
import type { IndexedState, LeaseNames, ReadSource } from "./store-state.js";
import type { WriteOutcome, WriteRefusal } from "./write-outcome.js";

/**
 * The replicated key-value store: `d_engine.client.WriteCommand` bytes in, the same state and the
 * same outcomes out on every node. It knows no clock, no chance and no locale, and its limits
 * steer `validate` alone: nodes that are configured differently still apply alike.
 *
 * The revision grows by exactly one for each command that changed a key. A put always does; a
 * compare-and-swap that does not match, a delete of nothing, a lease grant and every skipped entry
 * do not. What a revision did is remembered until it is compacted.
 *
 * It knows the time of the cluster by the stamps of commands alone, and ends no lease by itself:
 * the leader asks for `expiredAt` and proposes that, and `compactionDue` likewise.
 *
 * The bytes of applied commands are kept, not copied: values are views of them. So a command must
 * lie in memory of about its own size (a slab of a few KiB), or a small value would hold on to a
 * whole received message.
 *
 * @example
 * const store = new KvStateMachine();
 * store.validate(command);
 * const { revision } = store.apply(logIndex(1), command);
 */
export class KvStateMachine implements StateMachine<WriteOutcome>, KvReader {
  readonly limits: KvLimits;
  /**
   * Called within `apply` once for each command that changed keys, with all its events; they are
   * of one revision, and can be asked for until the listener returns. It must not apply anything,
   * and must not throw.
   */
  onEvents: ((events: RevisionEvents) => void) | undefined;
  /** Called within `apply` when who may do what has changed, likewise. */
  onAuthChanged: (() => void) | undefined;
  /** Called within `apply` when the history begins later than before, likewise. */
  onCompacted: (() => void) | undefined;
  /** Called when the whole state was replaced by that of a snapshot, likewise. */
  onReplaced: (() => void) | undefined;
  /**
   * Whether `apply` may return `APPLY_AGAIN` for a command that changes many keys, so that the event
   * loop does not wait for all of them. For a driver that knows this; whoever else applies commands
   * wants their outcomes.
   */
  appliesInParts = false;
  #store = new KvStore();
  #underWay: CommandInParts | undefined;
  readonly #plainPut = new PlainPut();
  readonly #namedPut = new NamedPut(this.#plainPut);
  readonly #admission: CommandAdmission;
  #lastApplied = 0 as LogIndex;

  /** Throws `INVALID_REQUEST` naming every bad limit. */
  constructor(limits?: Partial<KvLimits>) {
    this.limits = resolveKvLimits(limits);
    this.#admission = new CommandAdmission(this.limits);
  }

  get lastApplied(): LogIndex {
    return this.#lastApplied;
  }

  get revision(): number {
    return this.#store.revision;
  }

  /** How many keys there are. */
  get keys(): number {
    return this.#records.size;
  }

  /** Bytes of all keys and values, without what it costs to hold them in memory. */
  get bytes(): number {
    return this.#underWay?.bytes ?? this.#store.bytes;
  }

  /** How much memory the store takes, and may take; `undefined` where it has no limit. */
  get room(): RoomReading | undefined {
    return this.limits.room?.look(this.#store);
  }

  /** The latest stamp that was applied: the time of the cluster is this or later (rule R15). */
  get lastStampMs(): number {
    return this.#store.leases.nowMs;
  }

  /** How many leases there are, those of single puts among them. */
  get leaseCount(): number {
    return this.#underWay?.leases ?? this.#store.leases.size;
  }

  /** When the next lease ends, by the time of the cluster; `undefined`: there is none. */
  get nextDeadlineMs(): number | undefined {
    return this.#store.leases.nextDeadlineMs;
  }

  /** The oldest revision that can be read; 0 while none was compacted. */
  get oldestRevision(): number {
    return this.#store.history.oldestRevision;
  }

  /** From here on events can be visited. Behind a state without its past: `oldestRevision` + 1. */
  get oldestEventRevision(): number {
    return this.#store.history.wholeSince;
  }

  /** Who may do what, as it is now. */
  get auth(): AuthState {
    return this.#store.auth;
  }

  /**
   * Why a command, of a client, would be refused to whoever has this access if it were applied now;
   * `undefined`: it would not. Looked at again when it is applied.
   */
  denialOf(bytes: Uint8Array, access: Access): WriteRefusal | undefined {
    return access.root
      ? undefined
      : denialOf(this.#store, decodeProposed(bytes, this.limits), access);
  }

  /**
   * Why a query would be refused to whoever has this access, by the present state; `undefined`: it
   * would not.
   */
  queryDenialOf(query: KvQuery, access: Access): WriteRefusal | undefined {
    return queryDenialOf(this.#store, query, access);
  }

  /**
   * Throws `INVALID_REQUEST` for what only a leader may propose: a stamp, an expiry, a time entry, a change of
   * users, or the writer's identity (rule R14). Call it for every command of a client, before `validate`.
   */
  validateClient(bytes: Uint8Array): void {
    this.admitClient(bytes);
  }

  /** Does `validateClient`, `denialOf` (given `access`, and throwing) and `demandsOf` with one decoding. */
  admitClient(bytes: Uint8Array, access?: Access): CommandDemands {
    return this.#admission.checkClient(bytes, this.#store, access);
  }

  /** Whether a command has to carry the leader's stamp (`appendStamp`) when it is proposed. */
  needsStamp(bytes: Uint8Array): boolean {
    return this.demandsOf(bytes).stamp;
  }

  /** What a command takes to be proposed: the leader's stamp, or newer members than others do. */
  demandsOf(bytes: Uint8Array): CommandDemands {
    return this.#admission.demandsOf(bytes);
  }

  /**
   * Throws `INVALID_REQUEST` for what must not enter the log (rule R14): bytes that are no
   * command, no operation, what is outside the limits, what needs a stamp and has none. Throws
   * `RATE_LIMITED` for a new key or lease when the store is full. Reads the state, never changes it.
   */
  validate(bytes: Uint8Array): void {
    this.#admission.check(bytes, this.#store);
  }

  /**
   * Executes a committed command. What the state does not allow (a lease that is not there, say) is
   * a `refusal` in the outcome. What cannot be executed stops the node, with the state unchanged:
   * `InvariantViolation` for an index out of turn, which is our bug; `DATA_CORRUPTION` for bytes
   * that no validated command can have, which disk or network must have altered.
   */
  apply(index: LogIndex, bytes: Uint8Array): WriteOutcome {
    this.#checkTurn(index);
    const store = this.#store;
    const before = store.revision;
    const { auth } = store;
    const { oldestEventRevision } = this;
    const put = this.#underWay === undefined ? this.#allowedPut(bytes, auth) : undefined;
    const outcome =
      put === undefined ? this.#execute(bytes, index) : applyPlainPut(store, put, this.#plainPut);
    // Whoever has set `appliesInParts` knows it for what it is, and nobody else gets it.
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
    this.#checkTurn(index);
    this.#lastApplied = index;
  }

  get(key: Uint8Array): Uint8Array | undefined {
    return readValue(this.#records, key);
  }

  /**
   * Like `get`, for a key given as a string whose characters, U+0000 to U+00FF, are its bytes. An
   * ASCII string is its own UTF-8 form, so callers with such strings save the encoding.
   */
  getByString(key: string): Uint8Array | undefined {
    const record = this.#records.get(key);
    return record === undefined ? undefined : recordValue(record);
  }

  getMulti(keys: readonly Uint8Array[]): (Uint8Array | undefined)[] {
    return readMulti(this.#records, keys);
  }

  scanPrefix(prefix: Uint8Array, limit?: number, after?: Uint8Array): KvScan {
    return readPrefix(this.#records, this.revision, prefix, limit, after);
  }

  /** What clients of etcd call the leases that records and events name. */
  get leaseNames(): LeaseNames {
    return this.#store.leases;
  }

  /** For `answerRange` and `planTxn`; good until the next command. Not between the parts of one. */
  get readSource(): ReadSource {
    invariant(this.#underWay === undefined, "a read between the parts of a command");
    return this.#store;
  }

  /**
   * Answers a query: ranges, also of a past revision, and what there is to know of leases. Goes on
   * after a cut (`more`) with the next key at the `revision` of the answer. Of a range the entries
   * take about `bytesMax` bytes, but at least one is given. `nowMs` is the time of the cluster, for
   * what is left of a lease. Not to be asked between the parts of a command (`appliesInParts`).
   *
   * @throws EngineError `COMPACTED` for a revision before `oldestRevision`, which the message names;
   *   `INVALID_REQUEST` for one that is still to come, and for an empty key
   */
  query(query: KvQuery, bytesMax: number, nowMs: number = this.lastStampMs): KvQueryResult {
    invariant(this.#underWay === undefined, "a query between the parts of a command");
    return answerQuery(this.#store, query, bytesMax, nowMs);
  }

  /**
   * As `query`, but what takes long goes on in parts, between which commands may be applied: the answer
   * is of the state as it is now. Where a past revision is read, its history may be compacted in
   * between, and the next part throws `COMPACTED`.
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
      past: (revision: number) => recordsAt(this.readSource, revision),
      count: (span) => this.#store.records.count(spanRange(span)),
      answer: (part: KvQuery, left: number) => this.query(part, left, nowMs),
    };
    return rangeInParts(source, query, bytesMax);
  }

  /**
   * Visits the events of the revisions [`from`, `to`) in their order until `visit` answers `false`;
   * without `to`, up to the present one. Nothing may be applied meanwhile.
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

  /**
   * The command that ends leases whose time has come at `nowMs`, those behind `after` in the order
   * of (deadline, id); `undefined`: there are none.
   */
  expiredAt(nowMs: number, after?: LeaseDeadline): ExpireCommand | undefined {
    return this.#store.leases.expiredAt(nowMs, undefined, undefined, after);
  }

  /**
   * The revision to compact at when the history has outgrown `historyEventsMax` or
   * `historyBytesMax`: with it a quarter of the allowance is free again.
   */
  compactionDue(): number | undefined {
    return compactionDue(this.#store.history, this.limits);
  }

  /** The state as it is now, for ever. Costs microseconds; see `OrderedIndex` for what follows. */
  view(): KvView<IndexedState> {
    return this.#underWay?.view ?? new KvView(this.#store.snapshot(), this.lastApplied);
  }

  /** As `view`, in the records of a snapshot: those of `KV_NAMESPACE`. */
  snapshot(): StateSnapshot {
    return new KvSnapshot(this.view());
  }

  /** One for each key, and at least one for each revision that is remembered. */
  get snapshotRecords(): number {
    return this.keys + this.revision + 1 - this.oldestEventRevision;
  }

  /** Views and snapshots that were taken before it is finished stay what they are. */
  restore(): StateRestoration {
    return new KvRestoration((store, lastApplied) => {
      this.#store = store;
      this.#underWay = undefined;
      this.#lastApplied = lastApplied;
      this.onReplaced?.();
    });
  }

  /** Equal for nodes with an equal `lastApplied` (invariant I12). Reads the whole store. */
  stateHash(): StateHash {
    return this.#underWay?.view.stateHash() ?? stateHash(this.#store.present());
  }

  /** What is read: between the parts of a command, the state before it. */
  get #records(): RecordSource {
    return this.#underWay === undefined ? this.#store.records : this.#underWay.view.state.records;
  }

  /** The outcome of a command, or `undefined` while there are parts of it to be done. */
  #execute(bytes: Uint8Array, index: LogIndex): WriteOutcome | undefined {
    if (this.#underWay === undefined) {
      const command = decodeLogged(bytes, index);
      if (!this.appliesInParts || !isLarge(this.#store, command)) {
        return execute(this.#store, command, index);
      }
      this.#underWay = new CommandInParts(this.#store, command, this.#lastApplied);
    }
    const outcome = this.#underWay.next();
    if (outcome !== undefined) this.#underWay = undefined;
    return outcome;
  }

  /** The plain put that the bytes are, if it needs no further look; `#plainPut` has read it. */
  #allowedPut(bytes: Uint8Array, auth: AuthState): Uint8Array | undefined {
    if (auth.enabled) return this.#namedPut.allowed(bytes, auth);
    return this.#plainPut.read(bytes) ? bytes : undefined;
  }

  #checkTurn(index: LogIndex): void {
    if (index === this.#lastApplied + 1) return;
    throw new InvariantViolation(`applying entry ${index} after entry ${this.#lastApplied}`);
  }
}

/** More than a command adds to the history, as a rule: memory is given back as fast as it is taken. */
const sweepSteps = 64;
