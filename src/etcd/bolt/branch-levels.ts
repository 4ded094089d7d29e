import { ELEMENT_BYTES, PAGE_BYTES, PAGE_HEAD_BYTES } from "./format.ts";
import { type BranchElement, branchPage, FIRST_PAGES, pagesFor } from "./pages.ts";

/** Allocates the file's pages sequentially. */
export class PageSpace {
  next = FIRST_PAGES;

  take(bytes: number): number {
    const page = this.next;
    this.next += pagesFor(bytes);
    return page;
  }
}

/** A branch page that is still being filled. */
interface OpenBranch {
  readonly children: BranchElement[];
  bytes: number;
}

/**
 * Builds the branch pages above a sequence of leaves, holding one unfinished page per level.
 *
 * Invariant: every branch has at least two children. bbolt panics when it rebalances an only child.
 */
export class BranchLevels {
  readonly #space: PageSpace;
  /** From the level above the leaves upward. */
  readonly #levels: OpenBranch[] = [];

  constructor(space: PageSpace) {
    this.#space = space;
  }

  /** Adds the next child of a level, and yields the pages that this completes. */
  *add(child: BranchElement, level = 0): Generator<Uint8Array, void, undefined> {
    this.#levels[level] ??= { children: [], bytes: PAGE_HEAD_BYTES };
    const open = this.#levels[level];
    if (open.children.length > 2 && open.bytes + bytesOf(child) > PAGE_BYTES) {
      // The new child may be the last of its level, so it takes its left sibling along.
      const sibling = open.children.pop()!;
      open.bytes -= bytesOf(sibling);
      yield* this.#end(level);
      yield* this.add(sibling, level);
    }
    open.children.push(child);
    open.bytes += bytesOf(child);
  }

  /** Yields the remaining pages, and returns the ID of the root. Needs at least one leaf. */
  *finish(): Generator<Uint8Array, number, undefined> {
    let level = 0;
    for (; this.#levels[level]!.children.length > 1; level++) yield* this.#end(level);
    return this.#levels[level]!.children[0]!.page;
  }

  *#end(level: number): Generator<Uint8Array, void, undefined> {
    const open = this.#levels[level]!;
    const children = open.children.splice(0);
    const page = this.#space.take(open.bytes);
    open.bytes = PAGE_HEAD_BYTES;
    yield branchPage(page, children);
    yield* this.add({ key: children[0]!.key, page }, level + 1);
  }
}

function bytesOf({ key }: BranchElement): number {
  return ELEMENT_BYTES + key.length;
}
