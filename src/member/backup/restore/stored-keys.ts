import { EngineError } from "../../../base/errors.ts";
import { invariant } from "../../../base/invariant.ts";
import type { KvView } from "../../../store/kv/kv-view.ts";
import { visibleLease } from "../../../store/kv/leases/lease.ts";
import { prefixRange } from "../../../store/kv/prefix-range.ts";
import { type KvRecord, recordValue } from "../../../store/kv/records/record.ts";
import { openScratchPages } from "../../../store/storage/node/open-file-storage.ts";
import { loadForExport } from "../format/load-for-export.ts";

export interface StoredKey {
  /** One character per byte. */
  readonly key: string;
  readonly value: Buffer;
  readonly modRevision: number;
  /** Whether the key is attached to a granted lease, and so belongs to a running process. */
  readonly isLeased: boolean;
  /** When its `ttlMs` or `expiresAt` ends, in Unix milliseconds. */
  readonly expiresAtMs: number | undefined;
}

/** A page that `withPrefix` reads ends at the first of these limits. */
const pageKeysMax = 256;
const pageBytesMax = 64 * 1024;

/**
 * The keys of a snapshot with their end times, in temporary files. They cannot be read straight
 * from the snapshot, because it has the end times after all keys.
 */
export class StoredKeys implements AsyncDisposable {
  readonly revision: number;
  /** When the store had this state, in Unix milliseconds. */
  readonly atMs: number;
  readonly #view: KvView;
  readonly #close: () => Promise<void>;

  private constructor(view: KvView, atMs: number, close: () => Promise<void>) {
    this.revision = view.revision;
    this.atMs = atMs;
    this.#view = view;
    this.#close = close;
  }

  /**
   * Loads the keys with `prefix` into `directory`, which is removed at disposal. `nowMs` is used for
   * a snapshot that has no date.
   *
   * @throws EngineError `DATA_CORRUPTION`, `VERSION_MISMATCH`
   */
  static async load(
    pieces: AsyncIterable<Uint8Array>,
    options: { readonly directory: string; readonly prefix: string; readonly nowMs: number },
  ): Promise<StoredKeys> {
    const scratch = await openScratchPages(options.directory);
    try {
      const { view, meta } = await loadForExport(pieces, scratch.store, options.prefix);
      return new StoredKeys(view, meta.createdAtMs || options.nowMs, () => scratch.close());
    } catch (error) {
      await scratch.close();
      throw error;
    }
  }

  /** Yields keys in byte order. */
  *withPrefix(prefix: string): Generator<StoredKey> {
    for (let after: string | undefined; ;) {
      const page: StoredKey[] = [];
      let bytes = 0;
      this.#view.state.records.walk(prefixRange(prefix, after), (key, record) => {
        bytes += key.length + record.to - record.from;
        return page.push(this.#keyOf(key, record)) < pageKeysMax && bytes < pageBytesMax;
      });
      after = page.at(-1)?.key;
      if (after === undefined) return;
      yield* page;
    }
  }

  /** Reads a key that `withPrefix` has yielded. */
  get(key: string): StoredKey {
    const record = this.#view.state.records.get(key);
    invariant(record !== undefined, "a listed key is missing");
    return this.#keyOf(key, record);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#close();
  }

  #keyOf(key: string, record: KvRecord): StoredKey {
    const { modRevision, lease } = record;
    const isLeased = visibleLease(lease) !== 0;
    const expiresAtMs = lease === 0 || isLeased ? undefined : this.#endOf(lease);
    return { key, value: Buffer.from(recordValue(record)), modRevision, isLeased, expiresAtMs };
  }

  /** Turns a TTL into a date as a restore does (rule: restore-as-new-cluster). */
  #endOf(id: number): number {
    const { leases } = this.#view.state;
    const lease = leases.get?.(id);
    if (lease === undefined)
      throw new EngineError("DATA_CORRUPTION", `the snapshot lacks the end time ${id} of a key`);
    if (lease.wallClock) return lease.deadlineMs;
    return Math.ceil(this.atMs + Math.max(0, lease.deadlineMs - leases.clock.nowMs));
  }
}
