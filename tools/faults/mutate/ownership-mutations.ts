import type { Mutation } from "./mutation.js";

const local = "packages/server/src/local";
const storage = "packages/storage/src/node";
const writes = ["packages/d-engine/test/shared-writes.test.ts"];
const guests = ["packages/server/test/local/dead-guests.test.ts"];
const lock = ["packages/storage/test/directory-lock.test.ts"];
const owned = [`${storage}/owned-directory.test.ts`];

/** Bugs in what processes that share a directory promise, and in how an engine keeps its directory. */
export const ownershipMutations: readonly Mutation[] = [
  {
    name: "guest-writes-without-a-session",
    breaks: "by default, a host that dies leaves no write of a guest unknown",
    file: "packages/d-engine/src/shared/host-election.ts",
    find: "config.exactlyOnce ?? true",
    replace: "config.exactlyOnce ?? false",
    tests: writes,
  },
  {
    name: "host-repeats-an-unknown-write",
    breaks: "C2: a host's own write is passed to the next host only if it had no effect",
    file: `${local}/shared-client.ts`,
    find: 'isEngineError(error, "CLOSED") && error.outcome === "rejected"',
    replace: 'isEngineError(error, "CLOSED")',
    tests: writes,
  },
  {
    name: "any-socket-error-is-death",
    breaks: "only proof counts as a guest's death",
    file: `${storage}/probe-socket.ts`,
    find: 'if (!isRefusal(error)) return "unknown";',
    replace: 'if (!isRefusal(error)) return "dead";',
    tests: guests,
  },
  {
    name: "torn-lease-line-believed",
    breaks: "a line of a lease list counts only when it is complete",
    file: `${local}/lease-list.ts`,
    find: '.split("\\n").slice(0, -1)',
    replace: '.split("\\n")',
    tests: guests,
  },
  {
    name: "lease-of-another-ends-with-guest",
    breaks: "a lease whose id the guest did not get from the store is not revoked with it",
    file: `${local}/shared-client.ts`,
    find: "if (isOwn && options.keepAlive !== false)",
    replace: "if (options.keepAlive !== false)",
    tests: writes,
  },
  {
    name: "unrenewed-lease-ends-with-guest",
    breaks: "a lease that the guest does not keep alive is not revoked with it",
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
    breaks: "on macOS and the BSDs a refused connection is no proof of death",
    file: `${storage}/socket-path.ts`,
    find: 'return platformOf(system) === "linux";',
    replace: "return true;",
    tests: lock,
  },
  {
    name: "silent-close-is-death",
    breaks: "S1: a holder that is out of descriptors keeps the lock",
    file: `${storage}/lock-inquiry.ts`,
    find: "  return silent;",
    replace: '  return { kind: "absent" };',
    tests: lock,
  },
  {
    name: "kernel-lock-not-taken",
    breaks: "S1: the lock outlives its files",
    file: `${storage}/owned-directory.ts`,
    find: "takeKernelLock: () => takeKernelLock(directory)",
    replace: "takeKernelLock: undefined",
    tests: owned,
  },
  {
    name: "deleted-log-acknowledged",
    breaks: "I7: no write is acknowledged once its file has been deleted",
    file: `${storage}/node-file-system.ts`,
    find: "this.#guard === undefined ? durable : durable.then(this.#guard.assertLinked)",
    replace: "durable",
    tests: owned,
  },
  {
    name: "files-found-by-path",
    breaks: "no file is created in a directory that has taken the place of ours",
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
    breaks: "a command never compacts the store by its own defaults",
    file: "packages/node/src/kv-node/kv-node.ts",
    find: "if (driver.skipsMaintenance) return false;",
    replace: "",
    tests: ["packages/d-engine/test/temporary-host.test.ts"],
  },
];
