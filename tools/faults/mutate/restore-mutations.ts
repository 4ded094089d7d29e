import type { Mutation } from "./mutation.js";

const restoredCluster = "packages/node/src/kv-node/restored-cluster.test.ts";

/** Bugs in what a restored store contains, and in the revisions that it issues. */
export const restoreMutations: readonly Mutation[] = [
  {
    name: "restored-ttl-ignores-backup-age",
    breaks: "a restored key with a TTL ends when it would have ended in the original store",
    file: "packages/kv/src/snapshot/restore-backup.ts",
    find: "if (part.lease.wallClock || this.#createdAtMs === 0) return record;",
    replace: "if (part.lease.wallClock || this.#createdAtMs >= 0) return record;",
    tests: ["packages/kv/test/snapshot.test.ts"],
  },
  {
    name: "restored-revision-ignores-other-stores",
    breaks: "a restored store continues above every known revision",
    file: "packages/backup/src/restore/restored-revision.ts",
    find: "const floor = Math.max(revision, origin?.highestRevision ?? 0);",
    replace: "const floor = Math.max(revision, origin ? 0 : 1);",
    tests: ["packages/backup/src/restore/restored-revision.test.ts"],
  },
  {
    name: "every-leader-raises-revision",
    breaks: "a restored cluster raises its revision once",
    file: "packages/kv/src/handlers/begin.ts",
    find: "store.revision === (command.fromRevision ?? 0)",
    replace: "store.revision >= (command.fromRevision ?? 0)",
    tests: [restoredCluster],
  },
  {
    name: "watch-waits-for-skipped-revision",
    breaks: "a watch that resumes from another store's revision ends with an error",
    file: "packages/node/src/watch/watch-hub.ts",
    find: "if (watch.phase.next > had + 1) this.#compacted(watch);",
    replace: "if (watch.phase.next < had) this.#compacted(watch);",
    tests: [restoredCluster],
  },
];
