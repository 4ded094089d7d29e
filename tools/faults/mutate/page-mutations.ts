import type { Mutation } from "./mutation.js";

const pages = "packages/kv/src/pages";
const tests = [`${pages}/pager.test.ts`, "packages/kv/test/pages-model.test.ts"];

/** Bugs in the paged trees, their cache and their cleaning. */
export const pageMutations: readonly Mutation[] = [
  {
    name: "page-checksum-ignored",
    breaks: "a damaged page is never served",
    file: `${pages}/pager.ts`,
    find: "if ((this.source!.crc32(target) | 0) !== address.crc) {",
    replace: "if (target.length < 0) {",
    tests,
  },
  {
    name: "page-failure-forgotten",
    breaks: "every read after a failed one fails too",
    file: `${pages}/pager.ts`,
    find: "    if (this.#failure !== undefined) throw this.#failure;\n    invariant",
    replace: "    invariant",
    tests,
  },
  {
    name: "view-changed-in-place",
    breaks: "a write copies the pages that a view can reach",
    file: `${pages}/page-space.ts`,
    find: "    this.epoch++;\n    this.pin.idleTicks = 0;",
    replace: "    this.pin.idleTicks = 0;",
    tests,
  },
  {
    name: "view-misses-later-file",
    breaks: "a view keeps the file to which its changed pages are written",
    file: `${pages}/page-space.ts`,
    find: "      pin.files.add(file);\n      pin.flushesLeft--;",
    replace: "      pin.flushesLeft--;",
    tests,
  },
  {
    name: "held-view-expires",
    breaks: "a view that is held keeps its files while it is unused",
    file: `${pages}/file-pins.ts`,
    find: "return this.holders > 0 || this.idleTicks < idleTicksMax;",
    replace: "return this.holders === 1 || this.idleTicks < idleTicksMax;",
    tests,
  },
  {
    name: "page-replaced-in-flush-leaks",
    breaks: "a page that is replaced while it is written stops counting as alive",
    file: `${pages}/page-space.ts`,
    find: "      this.#released.addPage(page);\n      page.drop",
    replace: "      page.drop",
    tests,
  },
  {
    name: "aborted-flush-keeps-addresses",
    breaks: "the values of a failed flush are written again",
    file: `${pages}/page-flush.ts`,
    find: "    for (const value of this.#values) value.file = 0;\n",
    replace: "",
    tests,
  },
  {
    name: "merge-keeps-old-count",
    breaks: "a branch knows the number of keys below each child",
    file: `${pages}/tree.ts`,
    find: "    parent.sizes[at] = left.size;\n    parent.remove",
    replace: "    parent.remove",
    tests,
  },
  {
    name: "separator-too-short",
    breaks: "a separator lies after all keys of the page before it",
    file: `${pages}/tree.ts`,
    find: "keyFrom + shared + 1",
    replace: "keyFrom + shared",
    tests,
  },
  {
    name: "cleaning-skips-large-values",
    breaks: "cleaning frees a file that holds only large values",
    file: `${pages}/cleaner.ts`,
    find: "if (page.level === 0) return this.#moveValues(page);",
    replace: "if (page.level === 0) return page;",
    tests,
  },
  {
    name: "scan-flushes-cache",
    breaks: "a scan does not evict the keys in use",
    file: `${pages}/page-cache.ts`,
    find: "const takesCold = this.#cold.bytes * coldPart > this.#bytesMax || this.#warm.bytes === 0;",
    replace: "const takesCold = this.#warm.bytes === 0;",
    tests,
  },
  {
    name: "paused-response-loses-files",
    breaks: "a streamed response keeps its page files while the client pauses",
    file: "packages/etcd/src/etcd-node.ts",
    find: "const release = this.node.store.holdViews();",
    replace: "const release = (): void => undefined;",
    tests: ["packages/etcd/test/paused-readers.test.ts"],
  },
];
