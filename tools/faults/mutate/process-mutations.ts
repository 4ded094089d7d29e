import type { Mutation } from "./mutation.js";

/** Bugs in how an engine shares a process with its application. */
export const processMutations: readonly Mutation[] = [
  {
    name: "checkpoints-take-every-thread",
    breaks: "one thread is left to the log",
    file: "packages/platform/src/threads/thread-pool.ts",
    find: "taken === ready.length - 1",
    replace: "taken === ready.length",
    tests: ["packages/platform/src/threads/thread-pool.test.ts"],
  },
  {
    name: "new-thread-forgets-renewals",
    breaks: "standby renewals resume after a thread has failed",
    file: "packages/platform/src/threads/thread-pool.ts",
    find: "if (this.#threads.push(thread) === 1) this.#sendTasks();",
    replace: "this.#threads.push(thread);",
    tests: ["packages/platform/src/threads/thread-pool.test.ts"],
  },
  {
    name: "start-waits-for-the-loop-beside-a-thread",
    breaks: "a start takes a thread's results without the event loop",
    file: "packages/platform/src/threads/file-calls.ts",
    find: "if (waitMs > 0) fileThreads",
    replace: "if (waitMs < 0) fileThreads",
    tests: ["packages/platform/test/files.test.ts"],
  },
  {
    name: "file-closed-during-a-call",
    breaks: "a descriptor stays open until its calls have finished",
    file: "packages/storage/src/node/node-file-system.ts",
    find: "if (this.#calls > 0) {",
    replace: "if (this.#calls < 0) {",
    tests: ["packages/storage/src/node/node-file-system.test.ts"],
  },
  {
    name: "snapshot-fails-without-descriptors",
    breaks: "a shortage of descriptors does not stop a follower",
    file: "packages/node/src/driver/snapshots/incoming-snapshot.ts",
    find: " || isResourceShortage(error)",
    replace: "",
    tests: ["packages/node/src/driver/snapshots/snapshot-faults.test.ts"],
  },
];
