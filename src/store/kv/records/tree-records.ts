import { countWork } from "../../../base/work.ts";
import type { Cursor } from "../pages/cursor.ts";
import type { Tree } from "../pages/tree.ts";
import type { TreeReader } from "../pages/tree-reader.ts";
import { isSingleKey, type KeyRange } from "../prefix-range.ts";
import type { KvRecord } from "./record.ts";
import { RecordParts } from "./record-parts.ts";
import type { IndexedRecords, RecordVisitor } from "./record-reader.ts";

/** Reads a tree whose cells map each key to its record. */
export class TreeRecords implements IndexedRecords {
  readonly #tree: TreeReader;

  constructor(tree: TreeReader) {
    this.#tree = tree;
  }

  get size(): number {
    return this.#tree.size;
  }

  get(key: string): KvRecord | undefined {
    return this.parts(key)?.record(this.#tree.pager, false);
  }

  /** Like `get`, for the value alone. */
  value(key: string): Uint8Array | undefined {
    return this.parts(key)?.value(this.#tree.pager, false);
  }

  modRevision(key: string): number {
    // It is the first field of a record.
    return this.#tree.find(key)?.varint() ?? 0;
  }

  /** Like `get`, without copying the value. The result is valid until any tree is used again. */
  parts(key: string): RecordParts | undefined {
    const tree = this.#tree;
    const cell = tree.find(key);
    return cell === undefined ? undefined : parts.readCell(cell, tree.found);
  }

  /** Returns the key that has `rank` keys before it, and its record. */
  at(rank: number): readonly [string, KvRecord] {
    const cursor = this.#tree.cursorAtRank(rank);
    const cell = cursor.cell();
    return [cell.key, parts.readCell(cell, cursor.pages[0]!).record(this.#tree.pager, true)];
  }

  count(range: KeyRange): number {
    return this.#tree.count(range);
  }

  walk({ from, to }: KeyRange, visit: RecordVisitor): void {
    const cursor = this.#tree.cursorAt(from);
    let visited = 0;
    // The next leaf may be damaged, and a single key does not need it.
    const isOneKey = isSingleKey({ from, to });
    for (
      let has = isOneKey ? cursor.isValid : cursor.settle();
      has;
      has = !isOneKey && cursor.next()
    ) {
      visited++;
      if (!this.#visit(cursor, visit, "", to)) break;
    }
    countWork("reading keys", visited);
  }

  walkBack({ from, to }: KeyRange, visit: RecordVisitor): void {
    const cursor = this.#tree.cursorAt(to);
    let visited = 0;
    while (cursor.previous()) {
      visited++;
      if (!this.#visit(cursor, visit, from, undefined)) break;
    }
    countWork("reading keys", visited);
  }

  #visit(cursor: Cursor, visit: RecordVisitor, from: string, to: string | undefined): boolean {
    const cell = cursor.cell();
    const { key } = cell;
    if (to === undefined ? key < from : key >= to) return false;
    return visit(key, parts.readCell(cell, cursor.pages[0]!).record(this.#tree.pager, true));
  }
}

/** Writes a record to the key that the tree has just sought. */
export function putRecord(tree: Tree, record: RecordParts): void {
  const { large } = record;
  const from = tree.reserve(record.encodedBytes, large === undefined ? 0 : 1);
  const leaf = tree.cursor.pages[0]!;
  const to = record.write(leaf.bytes, from);
  if (large !== undefined) tree.space.putValue(leaf, to, large);
  tree.finish();
}

/** Adds a record whose key is after all others. */
export function appendRecord(tree: Tree, key: string, record: RecordParts): void {
  tree.seekEnd();
  tree.key.set(key);
  putRecord(tree, record);
}

const parts = new RecordParts();
