import type { CleaningEffort } from "../../../raft/ports/page-store.ts";
import { Cell } from "./cell.ts";
import { isReadable } from "./damage-list.ts";
import { Page } from "./page.ts";
import type { FileUse, PageSpace } from "./page-space.ts";
import { SearchKey } from "./search-key.ts";
import type { Tree } from "./tree.ts";

/**
 * For each effort: the garbage per live byte at which cleaning begins, the live share below which
 * a file is worth rewriting, and the garbage that is always ignored, as a share of a full file.
 * Under load, waiting pays, because more of a file dies by itself.
 */
const thresholds = {
  busy: { garbage: 1, live: 1 / 2, ignored: 2 },
  idle: { garbage: 1 / 2, live: 2 / 3, ignored: 1 / 8 },
  thorough: { garbage: 0, live: 9 / 10, ignored: 0 },
} as const;

/** Files below this share of a full one are folded into one once there are too many of them. */
const smallShare = 1 / 16;
const smallFilesMax = 32;

/** Chooses the files to rewrite: the sparsest first, with at most about `bytesMax` live bytes. */
export function chooseVictims(
  space: PageSpace,
  effort: CleaningEffort,
  bytesMax: number,
  stuck: ReadonlySet<number>,
): ReadonlySet<number> {
  const { changedBytesMax: fileBytes } = space.pager.sizes;
  const limits = thresholds[effort];
  const files = [...space.files]
    .filter(([file]) => !stuck.has(file))
    .sort(([, a], [, b]) => liveShare(a) - liveShare(b));
  let [live, garbage] = [0, 0];
  for (const [, { bytes, liveBytes }] of files) {
    live += Math.min(bytes, liveBytes);
    garbage += Math.max(0, bytes - liveBytes);
  }
  const isSmall = ({ bytes }: FileUse): boolean => bytes < fileBytes * smallShare;
  const foldsSmall = files.filter(([, use]) => isSmall(use)).length > smallFilesMax;
  const isDue = garbage > live * limits.garbage + fileBytes * limits.ignored;
  // A pass reads every branch, so a large store cleans many files in one.
  let left = Math.min(bytesMax, Math.max(4 * fileBytes, live / 8));
  let unwanted = isDue ? garbage - (live * limits.garbage * 3) / 4 : 0;
  const victims = new Set<number>();
  for (const [file, use] of files) {
    const isSparse = unwanted > 0 && liveShare(use) < limits.live;
    if (!(isSparse || (foldsSmall && isSmall(use))) || use.liveBytes > left) continue;
    victims.add(file);
    left -= use.liveBytes;
    unwanted -= use.bytes - use.liveBytes;
  }
  return victims;
}

function liveShare({ bytes, liveBytes }: FileUse): number {
  return liveBytes / bytes;
}

/**
 * Marks the pages and large values that lie in some files as changed, so that the next flushes
 * leave those files unused. The trees may change between steps. Damaged pages stay where they are,
 * and the files that they may keep in use are added to `stuck`.
 */
export function* relocate(
  trees: readonly Tree[],
  victims: ReadonlySet<number>,
  stuck: Set<number>,
): Generator<void> {
  for (const tree of trees) {
    const relocation = new Relocation(tree, victims);
    while (relocation.step()) yield;
    if (relocation.hasSkipped) for (const file of victims) stuck.add(file);
  }
}

class Relocation {
  hasSkipped = false;
  readonly #tree: Tree;
  readonly #space: PageSpace;
  readonly #victims: ReadonlySet<number>;
  readonly #first: number;
  readonly #last: number;
  readonly #cell = new Cell();
  /** The key at which the next step begins. */
  #from: string | undefined = "";
  #bytesLeft = 0;

  constructor(tree: Tree, victims: ReadonlySet<number>) {
    this.#tree = tree;
    this.#space = tree.space;
    this.#victims = victims;
    const files = [...victims].sort((a, b) => a - b);
    this.#first = files[0]!;
    this.#last = files.at(-1)!;
  }

  /** Returns whether more steps are needed. */
  step(): boolean {
    const key = new SearchKey().set(this.#from!);
    const { root } = this.#tree;
    this.#from = undefined;
    this.#bytesLeft = this.#space.pager.sizes.pageBytes * pagesPerStep;
    if (this.#mayReach(root)) this.#tree.setRoot(this.#visit(root, key));
    return this.#from !== undefined;
  }

  /** A page refers only to files from `oldestFile` to its own. */
  #mayReach({ isStored, level, hasLargeValues, file, oldestFile }: Page): boolean {
    if (!isStored) return level > 0 || hasLargeValues;
    if (level === 0 && !hasLargeValues) return this.#victims.has(file);
    return oldestFile <= this.#last && file >= this.#first;
  }

  /** Returns the page, or the copy that replaces it. `key` is set on the path to the start. */
  #visit(given: Page, key: SearchKey | undefined): Page {
    const space = this.#space;
    const { pager } = space;
    if (!this.#tryRead(() => pager.loadCold(given))) return given;
    this.#bytesLeft -= given.end;
    let page = given.isStored && this.#victims.has(given.file) ? space.writable(given) : given;
    if (page.level === 0) return this.#moveValues(page);
    const first = key === undefined ? 0 : page.search(key);
    for (let at = first; at < page.count && this.#from === undefined; at++) {
      pager.loadCold(page);
      if (at > first && this.#bytesLeft <= 0) {
        this.#from = this.#cell.open(page.bytes, page.offsets[at]!).key;
        break;
      }
      const listed = page.children[at] ?? Page.at(page.bytes, page.pointerAt(at), page.level - 1);
      if (!this.#mayReach(listed)) continue;
      const child = page.child(at);
      const moved = this.#visit(child, at === first ? key : undefined);
      if (moved === child) continue;
      page = space.writable(page);
      page.children[at] = moved;
    }
    return page;
  }

  /** An error would lose the copies that this step has made, and the node would have to stop. */
  #tryRead(read: () => unknown): boolean {
    const isIntact = isReadable(read);
    this.hasSkipped ||= !isIntact;
    return isIntact;
  }

  #moveValues(given: Page): Page {
    const space = this.#space;
    let page = given;
    let hasMoved = false;
    for (let index = 0; index < page.count && page.hasLargeValues; index++) {
      for (const at of page.largeValueOffsets(index, index + 1)) {
        const value = page.largeValue(at);
        if (value.bytes !== undefined || !this.#victims.has(value.file)) continue;
        if (hasMoved && this.#bytesLeft <= 0) {
          this.#from = this.#cell.open(page.bytes, page.offsets[index]!).key;
          return page;
        }
        let bytes: Uint8Array;
        if (
          !this.#tryRead(() => {
            bytes = space.pager.readValue(value);
          })
        )
          continue;
        page = space.writable(page);
        space.putValue(page, at, space.newValue(bytes!));
        this.#bytesLeft -= value.length;
        hasMoved = true;
      }
    }
    return page;
  }
}

/** About half a millisecond of work while the files are in the kernel's cache. */
const pagesPerStep = 32;
