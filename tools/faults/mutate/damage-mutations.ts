import type { Mutation } from "./mutation.js";

const model = "packages/kv/test/damage-model.test.ts";
const pager = "packages/kv/src/pages/pager.test.ts";
const engines = "packages/d-engine/test/damage.test.ts";
const paths = "packages/d-engine/test/typed-paths.test.ts";

/** Bugs in running with damaged pages, and other ways to hide stored data. */
export const damageMutations: readonly Mutation[] = [
  {
    name: "hint-after-eviction",
    breaks: "a get returns the latest value",
    file: "packages/kv/src/pages/tree-reader.ts",
    find: "if (pager.reads === reads) hints",
    replace: "if (pager.reads >= reads) hints",
    tests: ["packages/kv/src/pages/leaf-hints.test.ts"],
  },
  {
    name: "damaged-write-admitted",
    breaks: "a write that needs known damage stays out of the log",
    file: "packages/kv/src/kv-state-machine.ts",
    find: "this.#guard?.check(decodeProposed(bytes, this.limits));",
    replace: "",
    tests: [model],
  },
  {
    name: "damaged-lease-expired",
    breaks: "expiry passes over damage",
    file: "packages/kv/src/kv-state-machine.ts",
    find: "this.#guard?.expirable(due) ?? due",
    replace: "due",
    tests: [model],
  },
  {
    name: "damaged-link-unchecked",
    breaks: "a write checks the event that links to its key",
    file: "packages/kv/src/check/damage-guard.ts",
    find: "version === 1 &&",
    replace: "version === 0 &&",
    tests: [model],
  },
  {
    name: "damaged-page-cleaned",
    breaks: "cleaning passes over damage",
    file: "packages/kv/src/pages/cleaner.ts",
    find: "if (!this.#tryRead(() => pager.loadCold(given))) return given;",
    replace: "pager.loadCold(given);",
    tests: [model],
  },
  {
    name: "repaired-damage-recalled",
    breaks: "a report ends with the damaged bytes",
    file: "packages/kv/src/pages/damage-list.ts",
    find: "if (this.#checksum(address) !== crc) continue;",
    replace: "",
    tests: [pager],
  },
  {
    name: "damage-not-saved",
    breaks: "a report survives a takeover",
    file: "packages/node/src/driver/condition/damage-monitor.ts",
    find: "mark?.({ damage })",
    replace: "mark?.({})",
    tests: [engines],
  },
  {
    name: "damaged-store-reopened",
    breaks: "damage does not restart the engine",
    file: "packages/d-engine/src/shared/host-election.ts",
    find: ' || code === "DATA_CORRUPTION"',
    replace: "",
    tests: [engines],
  },
  {
    name: "damaged-store-purged",
    breaks: "the log stays for a repair",
    file: "packages/node/src/driver/snapshots/snapshots.ts",
    find: "holds.push(this.#repairHold);",
    replace: "",
    tests: [engines],
  },
  {
    name: "odd-path-with-data-refused",
    breaks: "data under a mistyped path stays in use",
    file: "packages/platform/src/user-files/typed-path.ts",
    find: "=> !existsSync(path))",
    replace: '=> path !== "")',
    tests: [paths],
  },
];
