import { TREE_NAMES, type TreeName } from "../pages/forest.ts";
import type { StoredRoot } from "./stored-root.ts";
import { ALL_KEYS, type DamagedSource, type Hole, StoredTree } from "./stored-tree.ts";

/** The first damaged page or value in a file, and how many there are. */
export interface DamagedFile {
  readonly offset: number;
  count: number;
}

/** Finds out which parts of a checkpoint cannot be read. */
export class CheckpointLosses {
  readonly files = new Map<number, DamagedFile>();
  readonly damagedTrees = new Set<TreeName>();
  /** The holes in key order, for the trees in which their ranges matter. */
  readonly holes = { records: [] as Hole[], leases: [] as Hole[], leaseKeys: [] as Hole[] };

  /**
   * Reads every page and large value, in short steps.
   *
   * @throws EngineError if a file cannot be read for another reason than damage
   */
  *check(source: DamagedSource, root: StoredRoot): Generator<void, void> {
    for (const name of TREE_NAMES) {
      yield* new StoredTree(source, root.top(name)).check(ALL_KEYS, (hole) => {
        const file = this.files.get(hole.file) ?? { offset: hole.offset, count: 0 };
        this.files.set(hole.file, file);
        file.count++;
        if (hole.cells > 0) this.#add(name, hole);
      });
    }
  }

  /** Returns the losses of a checkpoint without a root, whose number of keys is unknown. */
  static total(): CheckpointLosses {
    const losses = new CheckpointLosses();
    const hole = { ...ALL_KEYS, file: Number.POSITIVE_INFINITY, offset: 0, level: 0, cells: 0 };
    for (const name of TREE_NAMES) losses.#add(name, hole);
    return losses;
  }

  #add(name: TreeName, hole: Hole): void {
    this.damagedTrees.add(name);
    if (name in this.holes) this.holes[name as keyof typeof this.holes].push(hole);
  }
}
