import type { Mutation } from "./mutation.js";

const core = "packages/core/src";
const snapshots = "packages/node/src/driver/snapshots";

/** Bugs in membership changes. */
const membership: readonly Mutation[] = [
  {
    name: "new-half-decides-alone",
    breaks: "a joint configuration needs a majority of both halves",
    file: `${core}/quorum/voter-sets.ts`,
    find: "return Math.min(incoming, majorityValue(sets.outgoing, reached));",
    replace: "return incoming;",
    tests: [`${core}/quorum/voter-sets.test.ts`],
  },
  {
    name: "change-before-noop",
    breaks: "a leader commits in its own term before it changes membership",
    file: `${core}/handlers/change-membership.ts`,
    find: "if (node.commitIndex < leader.noopIndex) {",
    replace: "if (node.commitIndex < 0) {",
    tests: [`${core}/handlers/change-membership.test.ts`],
  },
  {
    name: "two-changes-at-once",
    breaks: "at most one membership change is uncommitted",
    file: `${core}/handlers/change-membership.ts`,
    find: "if (node.changeOutstanding) {",
    replace: "if (node.changeOutstanding && node.commitIndex < 0) {",
    tests: [`${core}/handlers/change-membership.test.ts`],
  },
  {
    name: "configuration-not-rolled-back",
    breaks: "truncating a configuration entry restores the previous one",
    file: `${core}/state.ts`,
    find: "this.configurations.truncateFrom(from);",
    replace: "",
    tests: [`${core}/membership/follow-configuration.test.ts`],
  },
  {
    name: "learner-promoted-unready",
    breaks: "an unresponsive learner is not promoted",
    file: `${core}/handlers/change-membership.ts`,
    find: "if (lag === undefined) continue;",
    replace: "if (lag !== null) continue;",
    tests: [`${core}/handlers/change-membership.test.ts`],
  },
];

/** Bugs in snapshots and log purging. */
const states: readonly Mutation[] = [
  {
    name: "matching-tail-dropped",
    breaks: "matching entries after an installed snapshot are kept (§7)",
    file: `${core}/state.ts`,
    find: "if (this.log.termAt(lastIncluded.index) !== lastIncluded.term) {",
    replace: "if (lastIncluded.index > 0) {",
    tests: [`${core}/handlers/install-snapshot.test.ts`],
  },
  {
    name: "conflicting-tail-kept",
    breaks: "conflicting entries after an installed snapshot are discarded (§7)",
    file: `${core}/state.ts`,
    find: "if (this.log.termAt(lastIncluded.index) !== lastIncluded.term) {",
    replace: 'if (this.log.termAt(lastIncluded.index) === "absent") {',
    tests: [`${core}/handlers/install-snapshot.test.ts`],
  },
  {
    name: "chunk-not-checked",
    breaks: "a corrupt snapshot chunk is rejected",
    file: `${snapshots}/incoming-snapshot.ts`,
    find: "if (this.#setup.crc32(data) !== crc32) {",
    replace: "if (data.length < 0) {",
    tests: [`${snapshots}/snapshot-transfer.test.ts`, `${snapshots}/snapshot-receiver.test.ts`],
  },
  {
    name: "purged-beyond-applied",
    breaks: "the log is not purged past the applied index",
    file: `${snapshots}/log-purger.ts`,
    find: "return Math.min(savedIndex(), appliedIndex, durableIndex) as LogIndex;",
    replace: "return savedIndex();",
    tests: [`${snapshots}/log-purger.test.ts`],
  },
  {
    name: "transfer-hold-ignored",
    breaks: "the log is retained while a peer receives a snapshot",
    file: `${snapshots}/log-purger.ts`,
    find: "return Math.min(covered, this.#setup.hold() ?? covered) as LogIndex;",
    replace: "return covered;",
    tests: [`${snapshots}/snapshot-faults.test.ts`],
  },
];

export const growthMutations: readonly Mutation[] = [...membership, ...states];
