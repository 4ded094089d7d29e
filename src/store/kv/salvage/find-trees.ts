import { getUint32, getUint40, NUMBER_KEY_BYTES, numberAt } from "../pages/bytes.ts";
import { Cell } from "../pages/cell.ts";
import { Page, POINTER_BYTES } from "../pages/page.ts";
import { lowestByte } from "../prefix-range.ts";
import type { TreeVersion } from "./patchwork.ts";
import { ALL_KEYS, cellsOf, type DamagedSource, StoredTree } from "./stored-tree.ts";

/** The parts of an earlier state that cannot be derived from others. */
export interface StoreVersion {
  /** The state has at least the changes up to this revision. */
  readonly revision: number;
  readonly records: readonly TreeVersion[];
  readonly leases: readonly TreeVersion[];
}

/** Returns the version whose trees have these stored tops. */
export function storeVersion(
  source: DamagedSource,
  revision: number,
  top: (name: "records" | "leases") => Page,
): StoreVersion {
  const whole = (page: Page) => [{ ...ALL_KEYS, revision, tree: new StoredTree(source, page) }];
  return { revision, records: whole(top("records")), leases: whole(top("leases")) };
}

/**
 * Finds the trees in a page file without a root. Their tops have no checksum then, but every leaf
 * is verified by its pointer. A tree that is a single leaf is therefore not found.
 */
export function findTrees(source: DamagedSource, file: number, bytes: Uint8Array): StoreVersion {
  const { tops, starts } = findTops(source, file, bytes);
  const found = tops.flatMap((top) => describe(new StoredTree(source, top)) ?? []);
  // The top of a tree is followed by the next tree, by the copies of branches, or by nothing.
  const endsTree = ({ offset, length }: Page, end = offset + length): boolean =>
    end === bytes.length ||
    starts.has(end) ||
    (getUint32(bytes, end) === 0 && starts.has(getUint40(bytes, end + 4)));
  // A flush without a root may happen in the middle of the last revision.
  const revision = found.reduce((most, one) => Math.max(most, one.revision - 1), 0);
  const versions = (kind: TreeKind) => {
    const parts = found.filter((one) => one.kind === kind);
    // Otherwise the real top may be damaged or cut off, and these are only its children.
    const isWhole = parts.length === 1 && endsTree(parts[0]!.tree.top);
    return parts.map((part) => ({ ...part, ...(isWhole && ALL_KEYS), revision }));
  };
  return { revision, records: versions("records"), leases: versions("leases") };
}

/** The byte before each pointer in a branch: the length of the cell's payload. */
const pointerMark = POINTER_BYTES * 4;

/**
 * Returns the branches without a parent, and the offsets of all pages that were found. A branch
 * follows the last child that was written with it.
 */
function findTops(source: DamagedSource, file: number, bytes: Uint8Array) {
  const starts = new Set<number>();
  const tops = new Map<number, Page>();
  for (let at = 0; at + POINTER_BYTES < bytes.length; at++) {
    if (bytes[at] !== pointerMark || getUint32(bytes, at + 1) !== file) continue;
    const { offset, length, crc } = Page.at(bytes, at + 1, 0);
    const end = offset + length;
    if (end >= at || bytes[end] !== bytes[offset]! + 1 || tops.has(end)) continue;
    if ((source.crc32(bytes.subarray(offset, end)) | 0) !== crc) continue;
    const { page, children } = branchAt(file, bytes, end);
    if (end + page.length <= at) continue;
    page.crc = source.crc32(bytes.subarray(end, end + page.length)) | 0;
    starts.add(end);
    for (const child of children) {
      if (child.file === file) starts.add(child.offset);
      if (child.file === file && tops.get(child.offset)?.crc === child.crc)
        tops.delete(child.offset);
    }
    tops.set(end, page);
  }
  return { tops: [...tops.values()], starts };
}

/** Reads cells for as long as they have ascending keys and point to earlier bytes. */
function branchAt(file: number, bytes: Uint8Array, offset: number) {
  const page = Object.assign(new Page(bytes[offset]!, -1), { file, offset, length: 1 });
  const children: Page[] = [];
  const cell = new Cell();
  for (let last = ""; ; page.length = cell.end - offset) {
    const { at, end, largeValues } = cell.open(bytes, offset + page.length);
    if (!(end <= bytes.length) || end - at !== POINTER_BYTES || largeValues > 0) break;
    const child = Page.at(bytes, at, page.level - 1);
    const isEarlier = child.file < file || (child.file === file && child.offset < offset);
    if (!isEarlier || child.size === 0 || (children.length > 0 && cell.key <= last)) break;
    if (children.push(child) > 1) last = cell.key;
    page.size += child.size;
  }
  return { page, children };
}

type TreeKind = "records" | "events" | "leases" | "index";

/** Finds the kind of a tree, its readable range and a revision that it has, from its outer leaves. */
function describe(tree: StoredTree) {
  const [first, last] = [tree.outerLeaf("first"), tree.outerLeaf("last")];
  if (first === undefined || last === undefined) return undefined;
  const kinds = new Set<TreeKind>();
  const keys: string[] = [];
  let revision = 0;
  for (const leaf of [first, last]) {
    for (const cell of cellsOf(leaf)) {
      const one = describeCell(cell);
      kinds.add(one.kind);
      keys.push(cell.key);
      revision = Math.max(revision, one.revision);
    }
  }
  const kind = kinds.size === 1 ? [...kinds][0] : undefined;
  return kind && { tree, kind, revision, from: keys[0]!, to: keys.at(-1) + lowestByte };
}

/** See `RecordParts`, `appendEvent` and `putLease` for the numbers that each payload begins with. */
function describeCell(cell: Cell): { kind: TreeKind; revision: number } {
  const { bytes, keyFrom, keyTo, to } = cell;
  const [first, second, third] = [cell.varint(), cell.varint(), cell.varint()];
  const keyBytes = keyTo - keyFrom;
  if (!(cell.at < to)) return { kind: "index", revision: 0 };
  const isEventKey =
    keyBytes === NUMBER_KEY_BYTES + 4 && bytes[keyFrom]! < 0x20 && bytes[keyTo - 4] === 0;
  if (isEventKey && first < 64 && cell.at + third < to) {
    return { kind: "events", revision: numberAt(bytes, keyFrom) };
  }
  const isLease = keyBytes === NUMBER_KEY_BYTES && bytes[keyFrom]! < 0x20 && first < 8;
  // A key gets at most one version per revision, but a deadline lies beyond its TTL.
  if (second < first && third >= 1 && third <= second + 1)
    return { kind: "records", revision: first };
  return { kind: isLease ? "leases" : "index", revision: 0 };
}
