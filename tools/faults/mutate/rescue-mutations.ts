import type { Mutation } from "./mutation.js";

const repair = "packages/server/src/repair";

/** Bugs in the ways back after a disaster. */
export const rescueMutations: readonly Mutation[] = [
  {
    name: "late-commit-not-written",
    breaks: "a commit index that arrives after the seal survives a crash",
    file: "packages/storage/src/log/log-writer.ts",
    find: "    this.#parts.queue.committed(index);\n    this.#scheduleCommit();",
    replace: "    this.#parts.queue.committed(index);",
    tests: ["packages/storage/src/log/log-writer.test.ts"],
  },
  {
    name: "rescue-drops-tail",
    breaks: "a rescue keeps the entries whose commit the survivor never learned",
    file: `${repair}/rescue-directory.ts`,
    find: "{ keepsTail: true }",
    replace: "{ keepsTail: false }",
    tests: [`${repair}/rescue-directory.test.ts`],
  },
  {
    name: "force-new-cluster-at-each-start",
    breaks: "a forgotten --force-new-cluster does not split the cluster",
    file: `${repair}/rescue-once.ts`,
    find: '  await writeOrder(dataDir, "");',
    replace: "  await forgetRescueOrder(dataDir);",
    tests: [`${repair}/rescue-directory.test.ts`],
  },
  {
    name: "etcd-backup-without-logins",
    breaks: "authentication stays on after the restore of a file from etcdctl",
    file: "packages/etcd/src/snapshot/logins-bucket.ts",
    find: "{ ...given, tokenKey",
    replace: "{ ...given, enabled: false, tokenKey",
    tests: ["packages/etcd/src/import/etcd-state.test.ts"],
  },
];
