import { isEngineError } from "../../../base/errors.ts";
import type { KvStateMachine } from "../../../store/kv/kv-state-machine.ts";
import { recordValue } from "../../../store/kv/records/record.ts";
import { ABSENT, type CacheMessage, EVICTED } from "./thread-messages.ts";

export interface CacheLimits {
  /** The cache's memory in both threads together. At the limit, the oldest entries are evicted. */
  readonly cacheBytesMax: number;
  /** Data that the other thread has not read. At the limit, changed keys are evicted, not sent. */
  readonly unackedBytesMax: number;
  /** The changes examined for one message. If there are more, the cache is cleared instead. */
  readonly eventsMax: number;
}

export const CACHE_LIMITS: CacheLimits = Object.freeze({
  cacheBytesMax: 16 * 1024 * 1024,
  unackedBytesMax: 8 * 1024 * 1024,
  eventsMax: 32_768,
});

/** The overhead of one entry: a typed array, its buffer, and a string and map slot per thread. */
export const ENTRY_BYTES = 512;
/** The overhead of one message, and of each key in it. */
const messageBytes = 256;
const changeBytes = 64;
/** An entry that needs more than this share of the cache is not cached. */
const entryShareMax = 1 / 4;
/** The share freed at once. Evicting singly would rescan the map's deleted slots each time. */
const evictedShare = 1 / 16;

/**
 * Runs in the engine's thread, and decides what the other thread's `ReadCache` holds. It adds the
 * keys that the other thread has missed, and follows the history to keep them current.
 *
 * Invariant: after each message, every cached entry equals the store at the message's revision.
 */
export class CacheFeed {
  readonly #store: KvStateMachine;
  readonly #limits: CacheLimits;
  /** The size of each cached entry by key, oldest first. */
  readonly #sizes = new Map<string, number>();
  /** The keys to send next. Each is cached, or has a response waiting in the same batch. */
  readonly #due = new Set<string>();
  #cachedBytes = 0;
  #unackedBytes = 0;
  /** The revision of the last message. */
  #revision = 0;

  constructor(store: KvStateMachine, limits: CacheLimits = CACHE_LIMITS) {
    this.#store = store;
    this.#limits = limits;
  }

  /** Whether the cache is behind the store, and the other thread has capacity for an update. */
  get hasMore(): boolean {
    return this.#isBehind && this.#unackedBytes < this.#limits.unackedBytesMax;
  }

  /** Adds a key, with one character per byte, to the cache with the next message. */
  request(key: string): void {
    if (!this.#sizes.has(key)) this.#due.add(key);
  }

  /** Records that the other thread has consumed `bytes`. */
  taken(bytes: number): void {
    this.#unackedBytes -= bytes;
  }

  /**
   * Returns the next update for the other thread's cache. Send it before any response, so that no
   * response is newer than the cache.
   */
  take(): CacheMessage | undefined {
    if (!this.#isBehind && this.#due.size === 0) return undefined;
    let update = new Update();
    try {
      if (this.#isBehind && !this.#findChanges()) update = this.#clear();
      for (const key of this.#due) this.#refresh(key, update);
    } catch (error) {
      // The state has reported the failed read, and the batch's responses must still be sent.
      if (!isEngineError(error)) throw error;
      update = this.#clear();
    }
    this.#due.clear();
    this.#revision = this.#store.revision;
    this.#unackedBytes += update.bytes;
    return update.message(this.#revision);
  }

  get #isBehind(): boolean {
    return this.#sizes.size > 0 && this.#revision !== this.#store.revision;
  }

  /** Marks the cached keys that have changed. Returns false if it could not see all changes. */
  #findChanges(): boolean {
    const from = this.#revision + 1;
    if (from < this.#store.oldestEventRevision) return false;
    let eventsLeft = this.#limits.eventsMax;
    this.#store.events(from, undefined, ({ key }) => {
      if (this.#sizes.has(key)) this.#due.add(key);
      eventsLeft -= 1;
      return eventsLeft >= 0;
    });
    return eventsLeft >= 0;
  }

  /** Sends the key's current value, or evicts the key if that cannot be cached. */
  #refresh(key: string, update: Update): void {
    const store = this.#store;
    const { cacheBytesMax, unackedBytesMax } = this.#limits;
    // During a partly applied command, the store already has a view of the state that reads see.
    const record = (store.records ?? store.view().state.records).get(key);
    const size =
      ENTRY_BYTES + 2 * key.length + (record === undefined ? 0 : record.to - record.from);
    if (
      size > cacheBytesMax * entryShareMax ||
      this.#unackedBytes + update.bytes >= unackedBytesMax ||
      // The cache may lag, so only the engine can tell whether such a key has expired.
      (record !== undefined && store.mayExpireByWallClock(record.lease))
    ) {
      this.#evict(key, update);
      return;
    }
    if (this.#cachedBytes + size - (this.#sizes.get(key) ?? 0) > cacheBytesMax) {
      this.#shrinkTo(cacheBytesMax * (1 - evictedShare) - size, update);
    }
    update.set(key, record && recordValue(record));
    this.#cachedBytes += size - (this.#sizes.get(key) ?? 0);
    this.#sizes.set(key, size);
  }

  #shrinkTo(bytes: number, update: Update): void {
    for (const key of this.#sizes.keys()) {
      if (this.#cachedBytes <= bytes) return;
      this.#evict(key, update);
    }
  }

  #evict(key: string, update: Update): void {
    const size = this.#sizes.get(key);
    if (size === undefined) return;
    this.#sizes.delete(key);
    this.#cachedBytes -= size;
    update.evict(key);
  }

  #clear(): Update {
    this.#sizes.clear();
    this.#due.clear();
    this.#cachedBytes = 0;
    return new Update({ clears: true });
  }
}

/** Changes to the cache, in order. All values share one array, which is much cheaper to send. */
class Update {
  readonly #clears: boolean;
  readonly #keys: string[] = [];
  readonly #lengths: number[] = [];
  #values = new Uint8Array(0);
  #valueBytes = 0;
  bytes = messageBytes;

  constructor({ clears } = { clears: false }) {
    this.#clears = clears;
  }

  set(key: string, value: Uint8Array | undefined): void {
    this.#add(key, value?.length ?? ABSENT);
    if (value === undefined) return;
    const end = this.#valueBytes + value.length;
    if (end > this.#values.length) {
      const grown = new Uint8Array(Math.max(end, 2 * this.#values.length));
      grown.set(this.#values);
      this.#values = grown;
    }
    // Copy now, because the value is only a view into the store.
    this.#values.set(value, this.#valueBytes);
    this.#valueBytes = end;
    this.bytes += value.length;
  }

  evict(key: string): void {
    this.#add(key, EVICTED);
  }

  message(revision: number): CacheMessage {
    // `postMessage` would copy the unused capacity too.
    const values = this.#values.slice(0, this.#valueBytes);
    const changes = { clears: this.#clears, keys: this.#keys, lengths: this.#lengths, values };
    return { kind: "cache", ...changes, bytes: this.bytes, revision };
  }

  #add(key: string, length: number): void {
    this.#keys.push(key);
    this.#lengths.push(length);
    this.bytes += changeBytes + key.length;
  }
}
