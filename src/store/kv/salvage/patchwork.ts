import { aboveEveryByte, compareKeys, type KeyRange } from "../prefix-range.ts";
import { type Hole, overlap, type StoredTree } from "./stored-tree.ts";

/** A range of an earlier version of a tree. */
export interface TreeVersion extends KeyRange {
  readonly tree: StoredTree;
  /** The version has at least the changes up to this revision. */
  readonly revision: number;
}

/** A range in which one version of a tree can be read. */
export interface Patch extends KeyRange {
  /** `undefined` if no version can be read. */
  readonly tree: StoredTree | undefined;
  readonly revision: number;
  /** The hole in the newest version that this patch lies in, if any. */
  readonly hole: Hole | undefined;
}

/** A part of a hole that is still open. No file after `file` can fill it. */
interface Gap extends KeyRange, Pick<Hole, "file" | "level"> {
  readonly hole: Hole;
}

/**
 * Covers each range of a damaged tree with its newest readable version. Every flush writes the path
 * from each changed leaf to the top, so an older file leads to its own leaves without any other.
 */
export class Patchwork {
  readonly #patches: Patch[] = [];
  #gaps: Gap[];

  /** `holes` are those of `tree`, in key order. */
  constructor(tree: StoredTree | undefined, revision: number, holes: readonly Hole[]) {
    let from = "";
    for (const next of [...holes, { from: aboveEveryByte, to: aboveEveryByte }]) {
      this.#add({ from, to: next.from, tree, revision, hole: undefined });
      from = next.to;
    }
    this.#gaps = holes.map((hole) => ({ ...hole, hole }));
  }

  /** Whether the version that was written with `file` may fill a gap. */
  wants(file: number): boolean {
    return this.#gaps.some((gap) => gap.file > file) || this.lacksBranchOf(file);
  }

  /** Whether `file` may have branches that only a lost one leads to. */
  lacksBranchOf(file: number): boolean {
    return this.#gaps.some((gap) => gap.file === file && gap.level > 1);
  }

  /** Fills gaps from the version that was written with `file`. Pass the newest version first. */
  *fill(version: TreeVersion, file: number): Generator<void, void> {
    const { tree, revision } = version;
    const left: Gap[] = [];
    for (const gap of this.#gaps) {
      const { hole } = gap;
      const range = overlap(gap, version);
      if (gap.file < file || range.from >= range.to) {
        left.push(gap);
        continue;
      }
      if (gap.from < range.from) left.push({ ...gap, to: range.from });
      let { from } = range;
      yield* tree.check(range, (lost) => {
        this.#add({ from, to: lost.from, tree, revision, hole });
        left.push({ ...lost, hole });
        from = lost.to;
      });
      this.#add({ from, to: range.to, tree, revision, hole });
      if (range.to < gap.to) left.push({ ...gap, from: range.to });
    }
    this.#gaps = left;
  }

  /** Returns patches for all keys, in key order. */
  finish(): readonly Patch[] {
    for (const { from, to, hole } of this.#gaps.splice(0)) {
      this.#add({ from, to, hole, tree: undefined, revision: 0 });
    }
    return this.#patches.sort((a, b) => compareKeys(a.from, b.from));
  }

  #add(patch: Patch): void {
    if (patch.from < patch.to) this.#patches.push(patch);
  }
}
