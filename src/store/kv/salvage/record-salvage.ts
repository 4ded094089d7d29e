import { EventCell } from "../history/event-cell.ts";
import { getUint32, numberKey } from "../pages/bytes.ts";
import type { Cursor } from "../pages/cursor.ts";
import type { Tree } from "../pages/tree.ts";
import { aboveEveryByte, lowerBound, lowestByte } from "../prefix-range.ts";
import { RecordParts } from "../records/record-parts.ts";
import { appendRecord, putRecord, TreeRecords } from "../records/tree-records.ts";
import type { Patch } from "./patchwork.ts";
import { cellsOf, type StoredTree } from "./stored-tree.ts";

/** Joins patches into one tree of records, and brings the older ones up to date from the history. */
export class RecordSalvage {
  readonly patches: readonly Patch[];
  readonly #ends: readonly string[];
  readonly #tree: Tree;
  readonly #records: TreeRecords;
  readonly #parts = new RecordParts();
  /** The patches with a key whose newer value is known to be lost. */
  readonly #outdated = new Set<Patch>();
  /** All changes after this revision have been applied. */
  #updatedAfter = Number.POSITIVE_INFINITY;

  constructor(tree: Tree, patches: readonly Patch[]) {
    this.#tree = tree;
    this.#records = new TreeRecords(tree);
    this.patches = patches;
    this.#ends = patches.map(({ to }) => to);
  }

  patchOf(key: string): Patch {
    return this.patches[lowerBound(this.#ends, key + lowestByte)]!;
  }

  /** Only the leaves at the edges of patches are read and copied. All others stay in their files. */
  *join(): Generator<void, void> {
    for (const patch of this.patches) {
      for (const { page, from, to } of patch.tree?.leaves(patch) ?? []) {
        if (page.size === 0) continue;
        if (from >= patch.from && to <= patch.to) this.#tree.appendLeaf(from, page);
        else if (patch.tree!.loadLeaf(page)) {
          for (const cell of cellsOf(page, patch)) {
            appendRecord(this.#tree, cell.key, this.#parts.readCell(cell, page));
          }
        }
        yield;
      }
    }
  }

  /** Applies the readable events to the holes. The history has the revisions [`oldest`, `newest`]. */
  *update(events: StoredTree, oldest: number, newest: number): Generator<void, void> {
    const after = this.patches.reduce((least, { revision }) => Math.min(least, revision), newest);
    const event = new EventCell();
    let wholeAfter: number | undefined = after;
    for (const { page } of events.leaves({ from: numberKey(after + 1), to: aboveEveryByte })) {
      if (!events.loadLeaf(page)) {
        wholeAfter = undefined;
        continue;
      }
      for (const cell of cellsOf(page)) {
        const { key, revision } = event.open({ cell: () => cell, pages: [page] } as Cursor);
        const isFirstOfRevision = getUint32(cell.bytes, cell.keyTo - 4) === 0;
        wholeAfter ??= isFirstOfRevision ? revision - 1 : revision;
        const patch = this.patchOf(key);
        if (revision > patch.revision) this.#apply(event, events, patch);
      }
      yield;
    }
    this.#updatedAfter = Math.max(wholeAfter ?? newest, oldest - 1);
  }

  #apply(event: EventCell, events: StoredTree, patch: Patch): void {
    const tree = this.#tree;
    const held = this.#records.parts(event.key)?.modRevision;
    if (held !== undefined && held >= event.revision) return;
    const exists = tree.seek(event.key);
    const record = event.isLink ? undefined : event.record(this.#parts);
    if (record && (!record.large || events.isIntact(record.large))) putRecord(tree, record);
    else if (exists && event.isDelete) tree.remove();
    else if (exists) this.#outdated.add(patch);
  }

  /** Whether a record of this patch is certain to be the one that the checkpoint had. */
  isCurrent(patch: Patch, modRevision: number): boolean {
    const { hole, revision } = patch;
    if (hole === undefined) return true;
    if (hole.modRevision !== undefined) return modRevision === hole.modRevision;
    return !this.#outdated.has(patch) && Math.max(revision, modRevision) >= this.#updatedAfter;
  }
}
