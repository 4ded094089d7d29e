import { authSnapshotRecords } from "./auth/auth-snapshot.ts";
import { comparableState } from "./comparable-state.ts";
import { leaseSnapshotRecords } from "./leases/lease-snapshot.ts";
import { prefixRange } from "./prefix-range.ts";
import { type KvRecord, recordValue } from "./records/record.ts";
import type { StoreState } from "./store-state.ts";

/** A non-cryptographic state hash (16 hex digits) that detects accidental differences. */
export type StateHash = string & { readonly brand: "StateHash" };

/**
 * Hashes the whole state: the revision, the history and its bounds, every key and record, the state
 * machine's time, leases, sessions, users and roles. Nodes at the same applied index return the
 * same hash, however much compacted history they still hold in memory. It reads every byte, at a
 * few nanoseconds each, so it is meant for tests, the simulator and consistency checks.
 */
export function stateHash(state: StoreState): StateHash {
  const hash = new TwoLaneHash();
  hash.number(state.revision);
  hash.number(state.records.size);
  state.records.walk(prefixRange(""), (key, record) => {
    addRecord(hash, key, record);
    return true;
  });
  addHistory(hash, state);
  const { leases, sessions } = comparableState(state);
  for (const { key, value } of leaseSnapshotRecords(leases, sessions)) {
    hash.bytes(key);
    hash.bytes(value);
  }
  for (const { key, value } of authSnapshotRecords(state.auth)) {
    hash.bytes(key);
    hash.bytes(value);
  }
  return hash.digest();
}

function addHistory(hash: TwoLaneHash, { history, revision }: StoreState): void {
  const { oldestRevision, oldestEventRevision } = history;
  hash.number(oldestRevision);
  hash.number(oldestEventRevision);
  history.visit(oldestEventRevision, revision + 1, (event) => {
    const { key, record, previous } = event;
    hash.number(event.revision);
    hash.number(event.revision);
    for (const version of [record, previous]) {
      hash.number(version === undefined ? 0 : 1);
      if (version !== undefined) addRecord(hash, key, version);
    }
    return true;
  });
}

function addRecord(hash: TwoLaneHash, key: string, record: KvRecord): void {
  hash.text(key);
  hash.bytes(recordValue(record));
  hash.number(record.createRevision);
  hash.number(record.modRevision);
  hash.number(record.version);
  hash.number(record.lease);
}

/**
 * Two different 32-bit multiply-and-xor hashes, combined into 64 bits. Variable-length fields are
 * length-prefixed, so that no two states produce the same input.
 */
class TwoLaneHash {
  #left = 0x811c9dc5;
  #right = 0x9e3779b9;

  number(value: number): void {
    this.#word(value | 0);
    this.#word(Math.floor(value / 2 ** 32));
  }

  text(value: string): void {
    this.number(value.length);
    for (let i = 0; i < value.length; i++) this.#word(value.charCodeAt(i));
  }

  bytes(value: Uint8Array): void {
    this.number(value.length);
    // This is `#word` inlined with local variables, which is several times faster.
    let left = this.#left;
    let right = this.#right;
    for (let i = 0; i < value.length; i++) {
      left = leftAfter(left, value[i]!);
      right = rightAfter(right, value[i]!);
    }
    this.#left = left;
    this.#right = right;
  }

  digest(): StateHash {
    return (hex(scrambled(this.#left)) + hex(scrambled(this.#right))) as StateHash;
  }

  #word(word: number): void {
    this.#left = leftAfter(this.#left, word);
    this.#right = rightAfter(this.#right, word);
  }
}

function leftAfter(lane: number, word: number): number {
  return Math.imul(lane ^ word, 0x01000193);
}

function rightAfter(lane: number, word: number): number {
  const product = Math.imul(lane + word, 0x85ebca6b);
  return product ^ (product >>> 15);
}

/** Final mix that spreads the last words over all bits. */
function scrambled(lane: number): number {
  const once = Math.imul(lane ^ (lane >>> 16), 0x7feb352d);
  const twice = Math.imul(once ^ (once >>> 15), 0x846ca68b);
  return twice ^ (twice >>> 16);
}

function hex(word: number): string {
  return (word >>> 0).toString(16).padStart(8, "0");
}
