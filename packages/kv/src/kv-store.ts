import { invariant } from "@d-engine/core";
import { AuthState } from "./auth/auth-state.js";
import { History } from "./history/history.js";
import type { LeaseStore } from "./leases/lease-store.js";
import { LeaseTable } from "./leases/lease-table.js";
import { type IndexedRecords, OrderedIndex } from "./records/ordered-index.js";
import { type KvRecord, nextRecord, valueBytes } from "./records/record.js";
import type { Row } from "./records/record-rows.js";
import type { ValueLocation } from "./records/value-slabs.js";
import { SessionTable } from "./sessions/session-table.js";
import type { IndexedState } from "./store-state.js";

/** A store's initial contents. The store takes ownership of them. */
export interface StoreContents {
  readonly index: OrderedIndex;
  readonly revision: number;
  /** Total size of all keys and values. */
  readonly bytes: number;
  /** Total size of the keys. */
  readonly keyBytes: number;
  readonly history: History;
  readonly leases: LeaseTable;
  readonly sessions: SessionTable;
  readonly auth: AuthState;
}

/**
 * The replicated data. A command's handler changes keys with `set` and `remove`, then calls
 * `commit`, which puts all the changes into one revision.
 *
 * Invariant: a lease's key set contains exactly the keys whose records name that lease.
 */
export class KvStore implements LeaseStore {
  readonly history: History;
  readonly leases: LeaseTable;
  readonly sessions: SessionTable;
  /** Users and roles. */
  auth: AuthState;
  readonly #index: OrderedIndex;
  #revision: number;
  #bytes: number;
  #keyBytes: number;
  /** The number of keys that the current command has changed. */
  #changes = 0;

  /** Creates an empty store, or one with a snapshot's contents. */
  constructor(contents: Partial<StoreContents> = {}) {
    this.#index = contents.index ?? new OrderedIndex();
    this.#revision = contents.revision ?? 0;
    this.#bytes = contents.bytes ?? 0;
    this.#keyBytes = contents.keyBytes ?? 0;
    this.history = contents.history ?? new History();
    this.leases = contents.leases ?? new LeaseTable();
    this.sessions = contents.sessions ?? new SessionTable();
    this.auth = contents.auth ?? new AuthState();
  }

  /** Increases by exactly one for each command that changes a key. */
  get revision(): number {
    return this.#revision;
  }

  /** The revision of the current command's changes, or the current revision if it has made none. */
  get nextRevision(): number {
    return this.#changes > 0 ? this.#revision + 1 : this.#revision;
  }

  /** Total size of all keys and values, excluding memory overhead. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Total size of all keys. */
  get keyBytes(): number {
    return this.#keyBytes;
  }

  get records(): IndexedRecords {
    return this.#index;
  }

  /** Returns the row of `key` for the other methods. It is valid until `remove` or `commit`. */
  find(key: string): Row | undefined {
    return this.#index.find(key);
  }

  recordAt(row: Row): KvRecord {
    return this.#index.recordAt(row);
  }

  /**
   * Sets `key` to the slice [`from`, `to`) of `bytes` and attaches it to `lease`, which must exist
   * (0 for none). `row` must come from `find`, and the command may change a key only once. The
   * store may keep `bytes`, so they must not change.
   */
  set(
    key: string,
    row: Row | undefined,
    bytes: Uint8Array,
    from: number,
    to: number,
    lease = 0,
  ): void {
    const revision = this.#revision + 1;
    this.#changes++;
    const previous = row === undefined ? undefined : this.#index.recordAt(row);
    const { values } = this.history;
    values.take(bytes, from, to, revision);
    const record = nextRecord(previous, values.memory, values.from, values.to, revision, lease);
    const previousLease = previous === undefined ? 0 : previous.lease;
    invariant((previous?.modRevision ?? 0) < revision, "a command changes a key twice");
    if (row === undefined || previous === undefined) {
      this.#bytes += key.length + to - from;
      this.#keyBytes += key.length;
      this.#index.insert(key, record);
      this.history.add(revision, key, record, undefined);
    } else {
      this.#bytes += to - from - valueBytes(previous);
      this.#index.replace(row, record);
      this.history.add(revision, this.#index.keyAt(row), record, previous);
    }
    if (previousLease === lease) return;
    if (previousLease !== 0) this.leases.detach(previousLease, key);
    if (lease !== 0) this.leases.attach(lease, row === undefined ? key : this.#index.keyAt(row));
  }

  /** Removes the key in `row`. The command must not have changed it already. */
  remove(row: Row): void {
    const revision = this.#revision + 1;
    const key = this.#index.keyAt(row);
    const record = this.#index.recordAt(row);
    invariant(record.modRevision < revision, "a command changes a key twice");
    this.#changes++;
    this.#bytes -= key.length + valueBytes(record);
    this.#keyBytes -= key.length;
    this.#index.remove(row);
    this.history.add(revision, key, undefined, record);
    if (record.lease !== 0) this.leases.detach(record.lease, key);
  }

  /** Ends a command, advancing the revision if it changed anything. */
  commit(): void {
    const changes = this.#changes;
    if (changes === 0) return;
    this.#revision++;
    this.#changes = 0;
    this.reclaim(changes);
  }

  /**
   * Frees the memory of compacted events, released values and deleted rows, faster than `changes`
   * changed keys can use it up (rule: bounded-value-memory). Returns whether more may be left. Call
   * it only between commands. The replicated state does not change.
   */
  reclaim(changes = reclaimChangesMax): boolean {
    const steps = stepsPerChange * Math.min(changes, reclaimChangesMax);
    const hasEvents = this.history.sweep(steps);
    for (let left = steps; left > 0; ) {
      const moved = this.history.evacuateSlab(this.#moveValue) || this.#index.shrink();
      if (moved === 0) return hasEvents;
      left -= moved;
    }
    return true;
  }

  readonly #moveValue = (row: Row, { memory, from, to }: ValueLocation): void => {
    this.#index.replace(row, { ...this.#index.recordAt(row), memory, from, to });
  };

  /** Moves a store at revision 0 to revision 1, without any events. */
  begin(): void {
    if (this.#revision > 0) return;
    this.#revision = 1;
    this.history.begin();
  }

  /** Moves a store without events forward to `revision`, and compacts everything before that. */
  skipTo(revision: number): void {
    if (revision <= this.#revision || this.history.oldestEventRevision <= this.#revision) return;
    this.#revision = revision;
    this.history.skipTo(revision);
  }

  removeKeys(keys: readonly string[]): void {
    for (const key of keys) {
      const row = this.find(key);
      invariant(row !== undefined, "removing a key that does not exist");
      this.remove(row);
    }
  }

  /** Returns the live state, valid until the next command. */
  present(): IndexedState {
    return {
      revision: this.#revision,
      records: this.#index,
      history: this.history,
      leases: this.leases.view(),
      sessions: this.sessions.view(),
      auth: this.auth,
    };
  }

  /** Returns an immutable copy of the current state. */
  snapshot(): IndexedState {
    return {
      ...this.present(),
      records: this.#index.snapshot(),
      history: this.history.view(),
    };
  }
}

/** Limits one call of `reclaim` to a few milliseconds. */
const reclaimChangesMax = 512;
/** A slab is sparse at one unused byte in six, so winning back one value moves at most five. */
const stepsPerChange = 6;
