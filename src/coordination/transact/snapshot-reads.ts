import { EngineError, isEngineError } from "../../base/errors.ts";
import type { CallOptions } from "../../client/api/client-types.ts";
import type { KeySelection } from "../../client/api/key-selection.ts";
import type { KeyRange, RangeOptions } from "../../client/api/kv/range.ts";
import type { TxnCondition } from "../../client/api/kv/txn-steps.ts";
import type { KeyRecord } from "../../client/api/watch-types.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { hasReplica, readReplica } from "../internal/local-reads.ts";
import { after, beyond, bytesOf, contains, nameOf, type Span, selectionOf } from "./key-spans.ts";

type Page = Pick<KeyRange, "entries" | "count" | "more">;

const emptyPage: Page = { entries: [], count: 0, more: false };
/** A confirmation checks this many keys or spans at a time. */
const checksAtOnceMax = 64;

/**
 * Reads keys at one revision, that of the first read, and turns them into the conditions under which
 * a commit is serializable. The function therefore never sees an inconsistent state.
 *
 * A member of a cluster reads its own copy, and may take a stale snapshot. The commit's conditions
 * notice that. An attempt that commits nothing must call `confirm` instead.
 */
export class SnapshotReads {
  /** Set when the snapshot can no longer be read. The attempt must start over. */
  isStale = false;
  /** Set if the snapshot may be older than the attempt. */
  isUnconfirmed = false;
  readonly #client: CoordinationClient;
  readonly #hasReplica: boolean;
  readonly #oldestRevision: number;
  readonly #bounds: () => CallOptions;
  readonly #keys = new Map<string, KeyRecord | undefined>();
  readonly #spans: { readonly span: Span; readonly count: number }[] = [];
  #first: Promise<KeyRange> | undefined;
  #revision = 0;

  /** A local snapshot that is older than `oldestRevision` is replaced by a confirmed one. */
  constructor(client: CoordinationClient, bounds: () => CallOptions, oldestRevision: number) {
    this.#client = client;
    this.#hasReplica = hasReplica(client);
    this.#oldestRevision = oldestRevision;
    this.#bounds = bounds;
  }

  async get(name: string): Promise<KeyRecord | undefined> {
    // Only a missing key is remembered. One that existed may have expired since the last read.
    const isMissing = this.#keys.has(name) && this.#keys.get(name) === undefined;
    if (!isMissing) this.#keys.set(name, (await this.#read(bytesOf(name))).entries[0]);
    return this.#keys.get(name);
  }

  /** Reads a span, up to `limit` keys. */
  async range(span: Span, limit: number, isDescending: boolean): Promise<readonly KeyRecord[]> {
    let entries: readonly KeyRecord[] = [];
    let rest = span;
    for (let more = true; more && entries.length < limit && rest.from < rest.to;) {
      const left = limit - entries.length;
      const page = await this.#read(selectionOf(rest), {
        ...(Number.isFinite(left) && { limit: left }),
        ...(isDescending && { order: "descending" }),
      });
      entries = entries.concat(page.entries);
      more = page.more;
      const last = entries.at(-1);
      if (last !== undefined) rest = beyond(span, nameOf(last.key), isDescending);
    }
    const read = isDescending ? { from: rest.to, to: span.to } : { from: span.from, to: rest.from };
    const seen = entries.length < limit ? span : read;
    this.#spans.push({ span: seen, count: entries.length });
    return entries;
  }

  /**
   * The conditions that hold if nothing that was read has changed. A condition on revisions notices
   * new and changed keys in a range, and the count notices deleted ones.
   */
  get conditions(): TxnCondition[] {
    const spans = new Map(this.#spans.map((one) => [JSON.stringify(one.span), one]));
    const ofSpans = [...spans.values()].flatMap(({ span, count }): TxnCondition[] => {
      const key = selectionOf(span);
      return [
        { key, modRevision: { less: this.#revision + 1 } },
        { key, count },
      ];
    });
    const ofKeys = [...this.#keys]
      .filter(([name]) => !this.#spans.some(({ span }) => contains(span, name)))
      .map(([name, record]) => ({ key: bytesOf(name), modRevision: record?.modRevision ?? 0 }));
    return [...ofKeys, ...ofSpans];
  }

  /** The keys that were read, or `undefined` if a range was. */
  get keys(): string[] | undefined {
    return this.#spans.length > 0 ? undefined : [...this.#keys.keys()];
  }

  /** Resolves to whether all that was read was current at one moment since the attempt began. */
  async confirm(): Promise<boolean> {
    if (!this.isUnconfirmed) return true;
    const [keys, spans] = [[...this.#keys], [...this.#spans]];
    const any = keys[0] ? bytesOf(keys[0][0]) : spans[0] && selectionOf(spans[0].span);
    if (any === undefined) return true;
    const { revision } = await this.#confirmed(any, { countOnly: true });
    if (revision === this.#revision) return true;
    const read = (selection: KeySelection, shape: RangeOptions) =>
      readReplica(this.#client, selection, { ...shape, ...this.#bounds(), revision });
    const changes = { keysOnly: true, limit: 1, minModRevision: this.#revision + 1 };
    const checks = [
      ...keys.map(([name, record]) => async () => {
        const page = await read(bytesOf(name), { keysOnly: true });
        return page !== undefined && page.entries[0]?.modRevision === record?.modRevision;
      }),
      ...spans.flatMap(({ span, count }) => [
        async () => (await read(selectionOf(span), { countOnly: true }))?.count === count,
        async () => (await read(selectionOf(span), changes))?.entries.length === 0,
      ]),
    ];
    while (checks.length > 0) {
      const results = await Promise.all(checks.splice(0, checksAtOnceMax).map((check) => check()));
      if (results.includes(false)) return false;
    }
    return true;
  }

  async #read(
    keys: KeySelection,
    shape: Pick<RangeOptions, "limit" | "order"> = {},
  ): Promise<Page> {
    if (this.#first === undefined) {
      this.#first = this.#hasReplica ? this.#begin(keys, shape) : this.#confirmed(keys, shape);
      try {
        const page = await this.#first;
        this.#revision = page.revision;
        return page;
      } catch (error) {
        this.#first = undefined;
        throw error;
      }
    }
    const { revision } = await this.#first;
    // Read the present first: a past revision would show keys that have expired in the meantime.
    const now = await this.#range(keys, shape);
    const [record] = now.entries;
    const isOldKey =
      keys instanceof Uint8Array && record !== undefined && record.modRevision <= revision;
    if (now.revision === revision || isOldKey) return now;
    if (revision === 0) return emptyPage;
    const past = await this.#range(keys, { ...shape, revision }).catch((error: unknown) => {
      throw isEngineError(error, "COMPACTED") ? this.#stale(error) : error;
    });
    if (await this.#hasLostKey(past, now, revision, shape.order === "descending"))
      throw this.#stale(undefined);
    return past;
  }

  /**
   * Whether a key of `past`, a page at `revision`, is gone or was created again. It may have expired,
   * which a client cannot tell from a delete. `now` is the same read without a revision.
   */
  async #hasLostKey(
    past: Page,
    now: Page,
    revision: number,
    isDescending: boolean,
  ): Promise<boolean> {
    if (past.entries.length === 0) return false;
    const ends = [past.entries[0]!, past.entries.at(-1)!].map(({ key }) => nameOf(key)).sort();
    const span = { from: ends[0]!, to: after(ends[1]!) };
    const order = isDescending ? "descending" : "ascending";
    let kept = 0;
    for (let page = now; ;) {
      const names = page.entries.map(({ key }) => nameOf(key));
      kept += page.entries.filter(
        (one, at) => one.createRevision <= revision && contains(span, names[at]!),
      ).length;
      const rest = page.more && names.length > 0 && beyond(span, names.at(-1)!, isDescending);
      if (!rest || rest.from >= rest.to) return kept < past.entries.length;
      // New keys have pushed the rest out of the page.
      page = await this.#range(selectionOf(rest), { keysOnly: true, order });
    }
  }

  async #begin(keys: KeySelection, shape: RangeOptions): Promise<KeyRange> {
    const page = await this.#local(keys, shape, this.#oldestRevision);
    this.isUnconfirmed = page !== undefined;
    return page ?? (await this.#confirmed(keys, shape));
  }

  /** Reads at or after the snapshot. */
  #range(keys: KeySelection, shape: RangeOptions): Promise<KeyRange> {
    if (!this.#hasReplica) return this.#confirmed(keys, shape);
    const local = this.#local(keys, shape, this.#revision);
    return local.then((page) => page ?? this.#confirmed(keys, shape));
  }

  async #local(
    keys: KeySelection,
    shape: RangeOptions,
    oldestRevision: number,
  ): Promise<KeyRange | undefined> {
    if (oldestRevision === Number.POSITIVE_INFINITY) return undefined;
    const page = await readReplica(this.#client, keys, { ...shape, ...this.#bounds() });
    return page !== undefined && page.revision >= oldestRevision ? page : undefined;
  }

  #confirmed(keys: KeySelection, shape: RangeOptions): Promise<KeyRange> {
    return this.#client.range(keys, { ...shape, ...this.#bounds(), consistency: "linearizable" });
  }

  #stale(cause: unknown): EngineError {
    this.isStale = true;
    const message = "the store has changed under this attempt; transact runs the function again";
    return new EngineError("COMPACTED", message, { cause });
  }
}
