import { invariant } from "../../../base/invariant.ts";
import type {
  ChangedPages,
  CleaningEffort,
  CleaningPass,
  PageFlush,
} from "../../../raft/ports/page-store.ts";
import type { Reader } from "../../../wire/codec/reader.ts";
import { Writer } from "../../../wire/codec/writer.ts";
import { chooseVictims, relocate } from "./cleaner.ts";
import { Page, POINTER_BYTES } from "./page.ts";
import { PageCheck } from "./page-check.ts";
import { TreeFlush } from "./page-flush.ts";
import { type FileUse, PageSpace } from "./page-space.ts";
import type { Pager } from "./pager.ts";
import { Tree } from "./tree.ts";

/** The trees of a store, in the order in which a checkpoint lists them. */
export const TREE_NAMES = [
  "records",
  "events",
  "leases",
  "deadlines",
  "wallDeadlines",
  "leaseKeys",
  "aliases",
] as const;

export type TreeName = (typeof TREE_NAMES)[number];

/** All trees of one store, which are flushed together. */
export class Forest implements ChangedPages {
  readonly space: PageSpace;
  readonly trees: Readonly<Record<TreeName, Tree>>;
  /** The roots of the last committed flush, if there has been one. */
  storedRoots: readonly Page[] = [];

  readonly #all: readonly Tree[];
  /** The files that cleaning could not empty, because of damage. */
  readonly #stuckFiles = new Set<number>();

  constructor(pager?: Pager) {
    this.space = new PageSpace(pager);
    const entries = TREE_NAMES.map((name) => [name, new Tree(this.space)] as const);
    this.trees = Object.fromEntries(entries) as Record<TreeName, Tree>;
    this.#all = entries.map(([, tree]) => tree);
  }

  get changedBytes(): number {
    return this.space.changedBytes;
  }

  get changedBytesMax(): number {
    return this.space.pager.sizes.changedBytesMax;
  }

  flush(file: number): PageFlush {
    const trees = this.#all.map((tree) => ({
      root: tree.root,
      isCold: tree === this.trees.events,
    }));
    return new TreeFlush(this.space, file, trees, () => {
      this.storedRoots = trees.map(({ root }) => root);
    });
  }

  /** See `PagedState.clean`. */
  clean(effort: CleaningEffort, bytesMax: number): CleaningPass | undefined {
    if (this.space.pager.damage.count === 0) this.#stuckFiles.clear();
    const victims = chooseVictims(this.space, effort, bytesMax, this.#stuckFiles);
    if (victims.size === 0) return undefined;
    const steps = relocate(this.#all, victims, this.#stuckFiles);
    return { next: () => steps.next(), bytesLeft: () => this.space.usedBytesOf(victims) };
  }

  /** See `PagedState.scrub`. Each step reads the newest stored roots, so it holds no files. */
  *scrub(): Generator<void> {
    const { pager } = this.space;
    const check = new PageCheck(pager.source!, {
      damaged: ({ address, error }) => pager.report(address, error),
    });
    const endPass = pager.damage.beginPass();
    for (let at = 0; at < this.storedRoots.length; at++) {
      for (let from: string | undefined = ""; from !== undefined;) {
        from = check.step(this.storedRoots[at]!, from, pager.sizes.pageBytes * pagesPerScrubStep);
        yield;
      }
    }
    endPass();
  }

  /**
   * Encodes the last committed flush with varints: the number of files; the number, size and live
   * bytes of each; and for each tree, the level of its root and a pointer with its length.
   */
  encode(): Uint8Array {
    invariant(this.storedRoots.length > 0, "encoding trees that were never flushed");
    const { files } = this.space;
    const writer = new Writer(new Uint8Array(32 * (files.size + 2 * TREE_NAMES.length)));
    writer.varint(files.size);
    for (const [file, { bytes, liveBytes }] of files) {
      for (const number of [file, bytes, liveBytes]) writer.varint(number);
    }
    const pointer = new Uint8Array(POINTER_BYTES);
    for (const root of this.storedRoots) {
      root.putPointer(pointer, 0);
      writer.varint(root.level);
      writer.varint(pointer.length);
      writer.raw(pointer);
    }
    return writer.finish();
  }

  /** Adopts what `encode` returned. The trees must be new. @throws CodecError */
  decode(reader: Reader): void {
    const files: [number, FileUse][] = [];
    for (let left = reader.uint64("files"); left > 0; left--) {
      const file = reader.uint64("file");
      files.push([file, { bytes: reader.uint64("bytes"), liveBytes: reader.uint64("live bytes") }]);
    }
    this.space.open(files);
    this.storedRoots = this.#all.map((tree) => {
      const level = reader.uint64("level");
      const pointer = reader.byteField("root");
      if (pointer.length !== POINTER_BYTES) reader.fail("root", "not a pointer");
      const root = Page.at(pointer, 0, level);
      if (!this.space.files.has(root.file)) reader.fail("root", "its file is not listed");
      tree.setRoot(root);
      return root;
    });
  }
}

const pagesPerScrubStep = 16;
