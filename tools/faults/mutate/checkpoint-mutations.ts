import type { Mutation } from "./mutation.js";

const checkpoints = "packages/node/src/driver/checkpoints";
const pages = "packages/storage/src/pages";
const watch = "packages/node/src/watch";
const tests = ["packages/simulator/src/scenarios/checkpoints.test.ts"];

/** Bugs in writing checkpoints and deleting page files. */
export const checkpointMutations: readonly Mutation[] = [
  {
    name: "page-file-deleted-under-view",
    breaks: "a page file stays while a view needs it",
    file: `${checkpoints}/checkpointer.ts`,
    find: "pages.sweep((file) => this.#setup.state.needs(file))",
    replace: "pages.sweep(() => false)",
    tests,
  },
  {
    name: "purge-before-checkpoint",
    breaks: "the log is purged only once its checkpoint is durable",
    file: `${checkpoints}/checkpoints.ts`,
    find: "return this.#setup.pages.newest?.index ?? (0 as LogIndex);",
    replace: "return this.#setup.stateMachine.lastApplied;",
    tests,
  },
  {
    name: "page-file-not-synced",
    breaks: "a page file is durable before a root lists it",
    file: `${pages}/page-writer.ts`,
    find: "      await this.#handle.sync();\n",
    replace: "",
    tests: [`${pages}/file-page-store.test.ts`],
  },
  {
    name: "flushes-use-up-a-full-disk",
    breaks: "on a full disk, a checkpoint follows each long entry",
    file: `${checkpoints}/checkpointer.ts`,
    find: "return this.#hasLoosePages &&",
    replace: "return false &&",
    tests: [`${checkpoints}/disk-pressure.test.ts`],
  },
  {
    name: "failed-checkpoint-ends-the-wait",
    breaks: "changes do not pile up while space is about to be freed",
    file: `${checkpoints}/checkpointer.ts`,
    find: "if (pressure.awaitsUnusedFiles &&",
    replace: "if (!this.#failure && pressure.awaitsUnusedFiles &&",
    tests: [`${checkpoints}/disk-pressure.test.ts`],
  },
  {
    name: "format-raised-before-checkpoint",
    breaks: "a converted directory has a checkpoint",
    file: `${checkpoints}/checkpointer.ts`,
    find: "if (hasState) await this.#writer.checkpoint();",
    replace: "if (hasState && pages.isConverted) await this.#writer.checkpoint();",
    tests,
  },
  {
    name: "full-disk-stops-unconverted-store",
    breaks: "a store of format 1 serves although its pages do not fit on the disk",
    file: `${checkpoints}/checkpointer.ts`,
    find: 'return !this.#setup.pages.isConverted && isEngineError(this.#failure, "DISK_FULL");',
    replace: "return false;",
    tests: ["tools/checks/compatibility/stored-data/interrupted-conversion.test.ts"],
  },
  {
    name: "failed-flush-not-undone",
    breaks: "pages that did not fit on the disk are written by the next checkpoint",
    file: `${checkpoints}/flush-pages.ts`,
    find: "      flush.abort();\n",
    replace: "",
    tests,
  },
  {
    name: "old-roots-kept",
    breaks: "a root is deleted once a later one is durable",
    file: `${pages}/file-page-store.ts`,
    find: "    if (this.#root !== undefined) this.#leftovers.add(rootName(this.#root));\n",
    replace: "",
    tests,
  },
  {
    name: "page-failure-escapes-watch",
    breaks: "a failed page read ends the watches instead of the process",
    file: `${watch}/watch-hub.ts`,
    find: "    if (!isUnreadableState(error)) throw error;\n",
    replace: "    throw error;\n",
    tests,
  },
  {
    name: "page-failure-escapes-wake-queue",
    breaks: "a failed read of a large revision ends the watches instead of the process",
    file: `${watch}/watch-hub.ts`,
    find: "(watch) => this.#notify(watch)",
    replace: "(watch) => watch.notify()",
    tests: [`${watch}/unreadable-page.test.ts`],
  },
  {
    name: "page-failure-escapes-expiry",
    breaks: "a failed read of the deadlines stops the node instead of the process",
    file: "packages/node/src/kv-node/expiry.ts",
    find: "      if (!isUnreadableState(error)) throw error;\n",
    replace: "      throw error;\n",
    tests: ["packages/node/src/kv-node/expiry.test.ts"],
  },
  {
    name: "large-revision-shared-without-files",
    breaks: "a watch reuses a large revision only while its files are held",
    file: `${watch}/unread-events.ts`,
    find: "        this.#unshare(revision);\n        revision.dropSource();\n",
    replace: "        releaseFiles?.();\n",
    tests,
  },
];
