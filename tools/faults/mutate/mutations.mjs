import { backupMutations } from "./backup-mutations.mjs";
import { jobsMutations } from "./jobs-mutations.mjs";
import { networkMutations } from "./network-mutations.mjs";
import { nodeMutations } from "./node-mutations.mjs";
import { raftMutations } from "./raft-mutations.mjs";
import { serverMutations } from "./server-mutations.mjs";
import { storageMutations } from "./storage-mutations.mjs";
import { storeMutations } from "./store-mutations.mjs";

/**
 * A deliberate bug, defined as a text replacement in one source file. List only those that
 * `npm run faults -- mutants` does not generate.
 * @typedef {object} Mutation
 * @property {string} name a stable, unique name for `--only`
 * @property {string} breaks the guarantee that the bug breaks
 * @property {string} file relative to the root of the checkout
 * @property {string} find must occur exactly once, so that changing the code forces an update here
 * @property {string} replace
 * @property {readonly string[]} tests vitest path filters; at least one of these tests must fail
 */

export const MUTATIONS = [
  ...raftMutations,
  ...storageMutations,
  ...storeMutations,
  ...nodeMutations,
  ...networkMutations,
  ...serverMutations,
  ...jobsMutations,
  ...backupMutations,
];

/**
 * Returns `source` with the bug applied. Throws unless `find` occurs exactly once.
 * @param {string} source @param {Mutation} mutation
 */
export function applyMutation(source, { name, file, find, replace }) {
  const parts = source.split(find);
  if (parts.length !== 2) {
    throw new Error(
      `${name}: the text to replace occurs ${parts.length - 1} times in ${file}, expected ` +
        "once; update the mutation in tools/faults/mutate",
    );
  }
  return parts.join(replace);
}
