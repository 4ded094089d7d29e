import type { Mutation } from "./mutation.js";

const tests = ["packages/storage/src/pages/file-page-store.test.ts"];

/** Bugs in the writing and opening of page files and roots. */
export const pageStoreMutations: readonly Mutation[] = [
  {
    name: "page-commit-ignores-failed-sync",
    breaks: "a failed background sync fails the commit of its file",
    file: "packages/storage/src/pages/page-writer.ts",
    find: "      await this.#syncing;\n      await this.#handle.sync();",
    replace: "      await this.#handle.sync();",
    tests,
  },
  {
    name: "page-sync-hides-failed-sync",
    breaks: "a later sync does not hide a failed one",
    file: "packages/storage/src/pages/page-writer.ts",
    find: "      await this.#syncing;\n      this.#syncedBytes",
    replace: "      this.#syncedBytes",
    tests,
  },
  {
    name: "doubtful-root-loses-files",
    breaks: "a root that may be durable keeps its files",
    file: "packages/storage/src/pages/file-page-store.ts",
    find: "      sizes.set(file, bytes);\n      this.#rooted.add(file);",
    replace: "      sizes.set(file, bytes);",
    tests,
  },
  {
    name: "start-trusts-unsynced-root",
    breaks: "a checkpoint that a start has seen survives a power loss",
    file: "packages/storage/src/pages/file-page-store.ts",
    find: '  await naming("syncing", directory, () => fileSystem.syncDirectory(directory));\n  const found',
    replace: "  const found",
    tests,
  },
  {
    name: "root-copy-not-synced",
    breaks: "a page file has its listed size after a power loss",
    file: "packages/storage/src/pages/page-writer.ts",
    find: "      await handle.sync();\n",
    replace: "",
    tests,
  },
  {
    name: "root-copy-not-repeated",
    breaks: "a page file has its listed size after a failed append",
    file: "packages/storage/src/pages/file-page-store.ts",
    find: "if (sizes.has(this.#unwritten?.file ?? 0))",
    replace: "if (sizes.has(0))",
    tests,
  },
  {
    name: "start-ignores-newer-pages",
    breaks: "a start never serves an older log in place of newer pages",
    file: "packages/storage/src/pages/finish-checkpoint.ts",
    find: "return index <= last.index && run.term === term;",
    replace: "return index > last.index || run.term === term;",
    tests,
  },
];
