import type { Mutation } from "./mutation.js";

const tests = ["packages/server/src/repair/page-repair.test.ts"];
const salvageTests = ["packages/kv/src/salvage/store-salvage.test.ts"];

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
    file: "packages/kv/src/salvage/lease-salvage.ts",
    find: "=== undefined) return false;",
    replace: "=== undefined) return true;",
    tests,
  },
  {
    name: "mend-keeps-damaged-checkpoint",
    breaks: "a node starts after a repair that does not need the damaged checkpoint",
    file: "packages/storage/src/repair/directory-repair.ts",
    find: "pages.checkpoint?.isWhole && pages.checkpoint.damages.length === 0",
    replace: "pages.checkpoint?.root !== undefined",
    tests,
  },
  {
    name: "repair-trusts-drifted-revisions",
    breaks: "a repair compares no revision after a delete of a lost key",
    file: "packages/kv/src/salvage/replay-guard.ts",
    find: "index > this.#revisionsKnownTo &&",
    replace: "index < 0 &&",
    tests,
  },
  {
    name: "repair-overlooks-cut-log",
    breaks: "a repair reports the entries that a short segment may have lost",
    file: "packages/storage/src/repair/survey-log.ts",
    find: "log.isEndLost || isEndCut",
    replace: "log.isEndLost && isEndCut",
    tests,
  },
  {
    name: "flush-copies-no-branch",
    breaks: "a damaged branch does not lose the leaves below it",
    file: "packages/kv/src/pages/page-flush.ts",
    find: "page.level > 0 && isWorthCopy",
    replace: "page.level < 0 && isWorthCopy",
    tests,
  },
  {
    name: "repair-trusts-broken-history",
    breaks: "a repair names the keys that may be outdated",
    file: "packages/kv/src/salvage/record-salvage.ts",
    find: "        wholeAfter = undefined;\n",
    replace: "",
    tests: salvageTests,
  },
  {
    name: "repair-brings-back-lock",
    breaks: "an older page brings back no released lock",
    file: "packages/kv/src/salvage/store-salvage.ts",
    find: "visibleLease(lease) === 0",
    replace: "visibleLease(lease) >= 0",
    tests: salvageTests,
  },
];
