import type { Mutation } from "./mutation.js";

const tests = ["packages/server/src/repair/page-repair.test.ts"];

/** Bugs in the repair of damaged pages. */
export const pageRepairMutations: readonly Mutation[] = [
  {
    name: "repair-guesses-lost-compare",
    breaks: "a repair never applies a transaction as if a lost key were absent",
    file: "packages/kv/src/salvage/replay-guard.ts",
    find: "losses.mayHaveKeyIn(spanRange(compare))",
    replace: "losses.mayHaveKeyIn(spanRange(compare)) && false",
    tests,
  },
  {
    name: "repair-keeps-key-without-lease",
    breaks: "a key whose lease is lost does not become permanent",
    file: "packages/kv/src/salvage/store-salvage.ts",
    find: "      const { lease, large, bytes, from, to } = parts.readCell(cell, leaf);",
    replace:
      "      if (this.#losses.isLeaseLost(parts.readCell(cell, leaf).lease)) parts.lease = 0;\n" +
      "      const { lease, large, bytes, from, to } = parts;",
    tests,
  },
  {
    name: "mend-keeps-damaged-checkpoint",
    breaks: "a node starts after a repair that does not need the damaged checkpoint",
    file: "packages/storage/src/repair/directory-repair.ts",
    find: "    if (pages.checkpoint?.damages.length) {",
    replace: "    if (pages.checkpoint?.root === undefined) {",
    tests,
  },
];
