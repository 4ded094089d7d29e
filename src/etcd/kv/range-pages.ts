import { isEngineError } from "../../base/errors.ts";
import { PROGRAM } from "../../member/node/kv-node/caller.ts";
import { revisionRefusal } from "../../store/kv/history/revision-refusals.ts";
import { shortSpan, spanRange } from "../../store/kv/prefix-range.ts";
import { recordsInParts } from "../../store/kv/query-in-parts.ts";
import type { KvPair, SelectiveRangeQuery } from "../../wire/codec/kv-command.ts";
import { refusal } from "../errors.ts";
import type { CallOptions, EtcdNode } from "../etcd-node.ts";
import { PART_PAIRS, PIECE_BYTES } from "../wire/streamed-pairs.ts";
import type { RangeFound } from "./read-range.ts";
import { checkReader } from "./spans.ts";

type ReadPage = (query: SelectiveRangeQuery) => Promise<RangeFound>;

/**
 * Reads a range in key order at one revision, a page at a time, so that its size does not matter.
 * The current revision is read from a frozen view. A past one is read from the history, and fails
 * with `COMPACTED` if that is compacted in the meantime.
 */
export class RangePages {
  /** The store's revision when the read began. */
  readonly revision: number;
  /** The number of keys in the range, and whether the limit left some out. Set by `read`. */
  count = 0;
  more = false;
  readonly #query: SelectiveRangeQuery;
  readonly #readPage: ReadPage;

  private constructor(query: SelectiveRangeQuery, revision: number, readPage: ReadPage) {
    this.#query = query;
    this.revision = revision;
    this.#readPage = readPage;
  }

  /** Waits for the requested consistency, and checks the caller and the revision. */
  static async open(
    etcd: EtcdNode,
    asked: SelectiveRangeQuery,
    isSerializable: boolean,
    call: CallOptions,
  ): Promise<RangePages> {
    const { node } = etcd;
    const query = shortSpan(asked);
    const ranges = () => (query.revision === 0 ? [spanRange(query)] : []);
    return await etcd.read(
      isSerializable,
      call,
      (store) => {
        checkReader(node, call.caller, [query]);
        checkRevision(store, query.revision);
        const { revision } = store;
        if (query.revision !== 0 && query.revision !== revision) {
          return new RangePages(query, revision, (page) => queryRange(etcd, page, pastPage));
        }
        const state = { revision, records: node.store.view().state.records };
        return new RangePages(query, revision, (page) =>
          etcd.inTurns(recordsInParts(state, page, PIECE_BYTES)),
        );
      },
      ranges,
    );
  }

  /** Yields the pairs from the start. A page may be empty. */
  async *read(): AsyncGenerator<readonly KvPair[], void> {
    let query = this.#query;
    let left = query.limit === 0 ? Number.POSITIVE_INFINITY : query.limit;
    for (let isFirst = true; ; isFirst = false) {
      const page = await this.#readPage({ ...query, limit: Math.min(left, PART_PAIRS) });
      if (isFirst) this.count = page.count;
      this.more = page.more;
      yield page.entries;
      left -= page.entries.length;
      const last = page.entries.at(-1)?.key;
      if (!page.more || left === 0 || last === undefined) return;
      query = query.descending
        ? { ...query, rangeEnd: last }
        : { ...query, key: Buffer.concat([last, lowestByte]) };
    }
  }
}

const lowestByte = Uint8Array.of(0);
const pastPage = { caller: PROGRAM, consistency: "eventual", bytesMax: PIECE_BYTES } as const;

/** Runs a range query on the node. */
export async function queryRange(
  { node }: EtcdNode,
  query: SelectiveRangeQuery,
  options: Parameters<EtcdNode["node"]["query"]>[1],
) {
  try {
    const result = await node.query(query, options);
    if (result.kind === "range") return result;
    throw new TypeError(`a range query returned a result of kind ${result.kind}`);
  } catch (error) {
    const isToCome =
      isEngineError(error, "INVALID_REQUEST") && query.revision > node.store.revision;
    throw isToCome ? refusal("futureRevision") : error;
  }
}

/** @throws StatusError for a compacted or future revision */
export function checkRevision(
  store: Parameters<typeof revisionRefusal>[0],
  revision: number,
): void {
  const problem = revisionRefusal(store, revision);
  if (problem === undefined) return;
  throw refusal(problem.code === "COMPACTED" ? "compacted" : "futureRevision");
}
