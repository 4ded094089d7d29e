import type { Mutation } from "./mutation.js";

const local = "packages/server/src/local";
const storage = "packages/storage/src/node";
const writes = ["packages/d-engine/test/shared-writes.test.ts"];
const guests = ["packages/server/test/local/dead-guests.test.ts"];
const lock = ["packages/storage/test/directory-lock.test.ts"];
const owned = [`${storage}/owned-directory.test.ts`];

/** Bugs in shared directories and directory ownership. */
export const ownershipMutations: readonly Mutation[] = [
  {
    name: "guest-writes-without-a-session",
    breaks: "by default, a guest's writes have a known outcome if the host dies",
    file: "packages/d-engine/src/shared/host-election.ts",
    find: "config.exactlyOnce ?? true",
    replace: "config.exactlyOnce ?? false",
    tests: writes,
  },
  {
    name: "host-repeats-an-unknown-write",
    breaks: "a host's write is retried on the next host only if it had no effect",
    file: `${local}/shared-backend.ts`,
    find: 'isEngineError(error, "CLOSED") && error.outcome === "rejected"',
    replace: 'isEngineError(error, "CLOSED")',
    tests: writes,
  },
  {
    name: "any-socket-error-is-death",
    breaks: "a guest counts as dead only with proof",
    file: `${storage}/probe-socket.ts`,
    find: 'if (!isRefusal(error)) return "unknown";',
    replace: 'if (!isRefusal(error)) return "dead";',
    tests: guests,
  },
  {
    name: "torn-lease-line-believed",
    breaks: "an incomplete line in a lease list is ignored",
    file: `${local}/lease-list.ts`,
    find: '.split("\\n").slice(0, -1)',
    replace: '.split("\\n")',
    tests: guests,
  },
  {
    name: "lease-of-another-ends-with-guest",
    breaks: "a lease with a caller-chosen id survives the guest's death",
    file: `${local}/shared-client.ts`,
    find: "if (isOwn && options.keepAlive !== false)",
    replace: "if (options.keepAlive !== false)",
    tests: writes,
  },
  {
    name: "unrenewed-lease-ends-with-guest",
    breaks: "a lease that the guest does not keep alive survives its death",
    file: `${local}/shared-client.ts`,
    find: "if (isOwn && options.keepAlive !== false)",
    replace: "if (isOwn)",
    tests: writes,
  },
  {
    name: "torn-lease-line-completed",
    breaks: "nothing is appended to a lease list that may end in a torn line",
    file: `${local}/presence.ts`,
    find: "    this.#lines = undefined;\n",
    replace: "",
    tests: guests,
  },
  {
    name: "copy-revokes-leases",
    breaks: "a copy of a member's directory revokes nothing in the cluster",
    file: `${local}/dead-guests.ts`,
    find: "list.origin === own.origin ||",
    replace: "true ||",
    tests: guests,
  },
  {
    name: "refusal-is-death-everywhere",
    breaks: "on macOS and BSD, a refused connection does not prove death",
    file: "packages/platform/src/unix/unix-platforms.ts",
    find: "refusalProvesDeath: false,",
    replace: "refusalProvesDeath: true,",
    tests: lock,
  },
  {
    name: "silent-close-is-death",
    breaks: "a holder that is out of file descriptors keeps the lock",
    file: `${storage}/lock-inquiry.ts`,
    find: "  return silent;",
    replace: '  return { kind: "absent" };',
    tests: lock,
  },
  {
    name: "kernel-lock-not-taken",
    breaks: "the lock survives the deletion of its files",
    file: `${storage}/owned-directory.ts`,
    find: "takeKernelLock: () => directory.lock()",
    replace: "takeKernelLock: undefined",
    tests: owned,
  },
  {
    name: "deleted-log-acknowledged",
    breaks: "no write is acknowledged after its log file was deleted",
    file: `${storage}/node-file-system.ts`,
    find: "this.#guard?.assertLinked();\n    } finally",
    replace: "} finally",
    tests: owned,
  },
  {
    name: "files-found-by-path",
    breaks: "no file is created in a directory that replaced ours",
    file: `${storage}/pinned-directory.ts`,
    find: "(descriptorPath ?? this.realPath)",
    replace: "this.realPath",
    tests: owned,
  },
  {
    name: "takeover-creates-a-store",
    breaks: "a process that has served one store never creates another",
    file: "packages/storage/src/file-storage.ts",
    find: "lock.assertMayCreate?.();",
    replace: "",
    tests: owned,
  },
  {
    name: "command-compacts-history",
    breaks: "a CLI command never compacts the store with its own defaults",
    file: "packages/node/src/kv-node/kv-node.ts",
    find: "if (driver.skipsMaintenance) return false;",
    replace: "",
    tests: ["packages/d-engine/test/temporary-host.test.ts"],
  },
];
