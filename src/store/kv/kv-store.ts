import { invariant } from "../../base/invariant.ts";
import { AuthState } from "./auth/auth-state.ts";
import { History } from "./history/history.ts";
import type { LeaseStore } from "./leases/lease-store.ts";
import { LeaseTable } from "./leases/lease-table.ts";
import { NO_BYTES } from "./pages/bytes.ts";
import { Forest } from "./pages/forest.ts";
import type { Tree } from "./pages/tree.ts";
import { RecordParts } from "./records/record-parts.ts";
import { putRecord, TreeRecords } from "./records/tree-records.ts";
import { SessionTable } from "./sessions/session-table.ts";
import type { IndexedState } from "./store-state.ts";

/** A store's initial contents. The store takes ownership of them. */
export interface StoreContents {
  /** The trees, which the history and the leases must use too. */
  readonly forest: Forest;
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
  readonly forest: Forest;
  readonly records: TreeRecords;
  readonly history: History;
  readonly leases: LeaseTable;
  readonly sessions: SessionTable;
  /** Users and roles. */
  auth: AuthState;
  /** The last jump of `skipTo` in this process. It is neither stored nor replicated. */
  skipped: { readonly after: number; readonly upTo: number } | undefined;
  readonly #tree: Tree;
  readonly #next = new RecordParts();
  readonly #previous = new RecordParts();
  #revision: number;
  #bytes: number;
  #keyBytes: number;
  /** The number of keys that the current command has changed. */
  #changes = 0;

  /** Creates an empty store, or one with a snapshot's contents. */
  constructor(contents: Partial<StoreContents> = {}) {
    this.forest = contents.forest ?? new Forest();
    this.#tree = this.forest.trees.records;
    this.records = new TreeRecords(this.#tree);
    this.#revision = contents.revision ?? 0;
    this.#bytes = contents.bytes ?? 0;
    this.#keyBytes = contents.keyBytes ?? 0;
    this.history = contents.history ?? new History(this.forest);
    this.leases = contents.leases ?? new LeaseTable(this.forest);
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

  has(key: string): boolean {
    return this.#tree.find(key) !== undefined;
  }

  /**
   * Sets `key` to the slice [`from`, `to`) of `bytes` and attaches it to `lease`, which must exist
   * (0 for none). Returns whether the key existed. A command may change a key only once. The store
   * may keep `bytes`, so they must not change.
   */
  set(key: string, bytes: Uint8Array, from: number, to: number, lease = 0): boolean {
    const tree = this.#tree;
    const revision = this.#revision + 1;
    const previous = tree.seek(key) ? this.#readPrevious() : undefined;
    const record = this.#next.setValue(tree.space, bytes, from, to, true);
    record.modRevision = revision;
    record.createRevision = previous === undefined ? revision : previous.createRevision;
    record.version = previous === undefined ? 1 : previous.version + 1;
    record.lease = lease;
    this.#changes++;
    this.#bytes += to - from + (previous === undefined ? key.length : -previous.valueBytes);
    if (previous === undefined) this.#keyBytes += key.length;
    this.history.recordChange(revision, key, record, previous);
    putRecord(tree, record);
    // The command's buffer must not stay in memory.
    record.bytes = NO_BYTES;
    const previousLease = previous === undefined ? 0 : previous.lease;
    if (previousLease !== lease) {
      if (previousLease !== 0) this.leases.detach(previousLease, key);
      if (lease !== 0) this.leases.attach(lease, key);
    }
    return previous !== undefined;
  }

  /** Removes a key and returns whether it existed. The command must not have changed it already. */
  remove(key: string): boolean {
    const tree = this.#tree;
    if (!tree.seek(key)) return false;
    const record = this.#readPrevious();
    this.#changes++;
    this.#bytes -= key.length + record.valueBytes;
    this.#keyBytes -= key.length;
    this.history.recordChange(this.#revision + 1, key, undefined, record);
    tree.remove();
    if (record.lease !== 0) this.leases.detach(record.lease, key);
    return true;
  }

  /** Reads the record that a change is about to replace. Its leaf stays in memory until then. */
  #readPrevious(): RecordParts {
    const leaf = this.#tree.own();
    const previous = this.#previous.readCell(this.#tree.cursor.cell(), leaf);
    invariant(previous.modRevision <= this.#revision, "a command changes a key twice");
    return previous;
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
   * Drops compacted events, faster than `changes` changed keys can add new ones. Returns whether
   * more are left. Call it only between commands. The replicated state does not change.
   */
  reclaim(changes = reclaimChangesMax): boolean {
    return this.history.sweep(stepsPerChange * Math.min(changes, reclaimChangesMax));
  }

  /** Moves a store at revision 0 to revision 1, without any events. */
  begin(): void {
    if (this.#revision > 0) return;
    this.#revision = 1;
    this.history.begin();
  }

  /** Moves a store without events forward to `revision`, and compacts everything before that. */
  skipTo(revision: number): void {
    if (revision <= this.#revision || this.history.oldestEventRevision <= this.#revision) return;
    this.skipped = { after: this.#revision, upTo: revision };
    this.#revision = revision;
    this.history.skipTo(revision);
  }

  removeKeys(keys: readonly string[]): void {
    for (const key of keys) invariant(this.remove(key), "removing a key that does not exist");
  }

  /** Returns the live state, valid until the next command. */
  present(): IndexedState {
    return {
      revision: this.#revision,
      records: this.records,
      history: this.history,
      leases: this.leases.view(),
      sessions: this.sessions.view(),
      auth: this.auth,
    };
  }

  /** Returns an immutable copy of the current state. */
  snapshot(): IndexedState {
    const { pin } = this.forest.space;
    return {
      ...this.present(),
      records: new TreeRecords(this.#tree.frozen()),
      pin,
      history: this.history.view(),
    };
  }
}

/** Limits one call of `reclaim` to a few milliseconds. */
const reclaimChangesMax = 512;
const stepsPerChange = 6;
