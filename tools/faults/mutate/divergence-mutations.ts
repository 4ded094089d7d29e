import type { Mutation } from "./mutation.js";

const members = "packages/node/src/members";
const copies = ["packages/simulator/src/scenarios/copies.test.ts"];
const divergence = ["packages/simulator/src/scenarios/divergence.test.ts"];

/** Bugs in the handling of copied directories, and in the comparison of the members' data. */
export const divergenceMutations: readonly Mutation[] = [
  {
    name: "copy-goes-unnoticed",
    breaks: "a node can tell that its files were copied",
    file: "packages/storage/src/directory/start-file.ts",
    find: "isCopied(content, status)",
    replace: "content.origin === String(status.bytes)",
    tests: copies,
  },
  {
    name: "copy-forgets-the-log-floor",
    breaks: "a copy elects no one who lacks entries that it may have acknowledged",
    file: "packages/core/src/raft-node.ts",
    find: "node.logFloor = input.logFloor ?? node.logFloor;",
    replace: "",
    tests: copies,
  },
  {
    name: "copy-is-confirmed-at-once",
    breaks: "a copy stays marked until it has caught up",
    file: `${members}/copy-recovery.ts`,
    find: "if (compareLogIds(last, this.#floor) >= 0) reached ??= last.index;",
    replace: "reached ??= last.index;",
    tests: copies,
  },
  {
    name: "copy-ignores-newer-members",
    breaks: "a copy from before a membership change gets a new directory",
    file: `${members}/copy-recovery.ts`,
    find: "response.from.isCopy !== true",
    replace: "response.from.isCopy === true",
    tests: copies,
  },
  {
    name: "clone-counts-objections",
    breaks: "a copy stays out while its original is running",
    file: `${members}/cluster-bootstrap.ts`,
    find: 'reason: start.kind === "contended" ? start.reason : ""',
    replace: 'reason: ""',
    tests: copies,
  },
  {
    name: "copies-refuse-each-other",
    breaks: "cold copies that were made one at a time can be restored together",
    file: `${members}/incarnation-tracker.ts`,
    find: "isCopy === true && this.isCopy;",
    replace: "isCopy === false && this.isCopy;",
    tests: copies,
  },
  {
    name: "term-markers-not-compared",
    breaks: "two logs that differ at the same index and term are noticed",
    file: `${members}/divergence/log-summary.ts`,
    find: "other.nonce !== nonce || other.index !== index",
    replace: "other.nonce < 0 * nonce * index",
    tests: divergence,
  },
  {
    name: "term-markers-not-saved",
    breaks: "term markers outlive the purged log",
    file: `${members}/divergence/term-markers.ts`,
    find: "void this.#records?.mark?.({ terms });",
    replace: "void terms;",
    tests: divergence,
  },
  {
    name: "old-handshake-trusted",
    breaks: "a new leader's log is compared, even on an open connection",
    file: `${members}/divergence/leader-check.ts`,
    find: "leader !== undefined && !coversTerm(leader, term, own)",
    replace: "leader !== undefined && term < 0 && !coversTerm(leader, term, own)",
    tests: divergence,
  },
  {
    name: "values-not-hashed",
    breaks: "a member with a different value is found",
    file: `${members}/divergence/state-hasher.ts`,
    find: "digest.add(crc32(key), crc32(value))",
    replace: "digest.add(crc32(key), value.length)",
    tests: divergence,
  },
  {
    name: "dispute-is-served",
    breaks: "no member serves while no majority shows which data is right",
    file: "packages/node/src/driver/driver-parts.ts",
    find: "return this.refusal ?? this.takingPart.dispute;",
    replace: "return this.refusal;",
    tests: divergence,
  },
  {
    name: "idle-cluster-is-checked",
    breaks: "state checks cost nothing while nothing is written",
    file: `${members}/divergence/data-checks.ts`,
    find: "lastApplied() === this.#checkedIndex",
    replace: "lastApplied() < this.#checkedIndex",
    tests: divergence,
  },
];
