import type { LogIndex } from "../../base/ids.ts";
import { invariant } from "../../base/invariant.ts";
import { type KvReader, type KvScan, readMulti, readPrefix, readValue } from "./kv-reader.ts";
import { prefixRange } from "./prefix-range.ts";
import type { KvRecord } from "./records/record.ts";
import type { RecordVisitor } from "./records/record-reader.ts";
import { TreeRecords } from "./records/tree-records.ts";
import { type StateHash, stateHash } from "./state-hash.ts";
import type { StoreState } from "./store-state.ts";

/**
 * An immutable view of the store. It needs no closing, but keeps overwritten data in memory. If the
 * store is on disk, a read may fail with `COMPACTED` once the view has been unused for five seconds.
 */
export class KvView<State extends StoreState = StoreState> implements KvReader {
  readonly revision: number;
  /** Index of the last log entry reflected in the view. */
  readonly lastApplied: LogIndex;
  readonly #state: State;

  constructor(state: State, lastApplied: LogIndex) {
    this.#state = state;
    this.revision = state.revision;
    this.lastApplied = lastApplied;
  }

  /** The underlying state: records, history, leases and sessions. */
  get state(): State {
    return this.#state;
  }

  /** The number of keys. */
  get keys(): number {
    return this.#state.records.size;
  }

  get(key: Uint8Array): Uint8Array | undefined {
    return readValue(this.#state.records, key);
  }

  getMulti(keys: readonly Uint8Array[]): (Uint8Array | undefined)[] {
    return readMulti(this.#state.records, keys);
  }

  scanPrefix(prefix: Uint8Array, limit?: number, after?: Uint8Array): KvScan {
    return readPrefix(this.#state.records, this.revision, prefix, limit, after);
  }

  /**
   * Visits records in key order, starting after the key `after`, until `visit` returns `false`.
   * Keys have one character per byte. Used to write snapshots incrementally.
   */
  walk(visit: RecordVisitor, after?: string): void {
    this.#state.records.walk(prefixRange("", after), visit);
  }

  /** Returns the key that has `rank` keys before it, and its record. @internal */
  at(rank: number): readonly [string, KvRecord] {
    const { records } = this.#state;
    invariant(records instanceof TreeRecords, "only the records of a tree have ranks");
    return records.at(rank);
  }

  /** Keeps the view readable, however long it is unused, until the returned function is called. @internal */
  hold(): () => void {
    return this.#state.pin?.hold() ?? (() => undefined);
  }

  /** See `StateSnapshot.pinnedBytes`. @internal */
  get pinnedBytes(): number {
    return this.#state.pin?.retiredBytes ?? 0;
  }

  stateHash(): StateHash {
    return stateHash(this.#state);
  }
}
