import type { Mutation } from "./mutation.js";

const driver = "packages/node/src/driver";
const kv = "packages/kv/src";

/** Bugs in when the driver responds to callers, and with what outcome. */
const drivers: readonly Mutation[] = [
  {
    name: "messages-leave-a-batch-early",
    breaks: "a message waits until the state that it depends on is durable",
    file: `${driver}/held-messages.ts`,
    find: "if (next.batch > persisted) return;",
    replace: "if (next.batch > persisted + 1) return;",
    tests: [`${driver}/held-messages.test.ts`],
  },
  {
    name: "applies-beyond-known-commit",
    breaks: "recovery applies only committed entries",
    file: `${driver}/recovery/recovery.ts`,
    find: "Math.max(storage.log.recovered.commitIndex, held) as LogIndex;",
    replace: "last.index;",
    tests: [driver],
  },
  {
    name: "write-acknowledged-at-append",
    breaks: "a write is acknowledged only after it commits",
    file: `${driver}/writes/proposal-queue.ts`,
    find: "const { waiters, earliestMs, sinceMs } = batch;",
    replace:
      "const { waiters, earliestMs, sinceMs } = batch;\n" +
      "    const early = { succeeded: true, revision: 0, existed: false } as Result;\n" +
      "    for (const waiter of waiters) waiter.complete(early);",
    tests: [`${driver}/writes/proposal-queue.test.ts`],
  },
  {
    name: "timeout-in-log-says-rejected",
    breaks: "a timeout after the append is reported as an unknown outcome",
    file: `${driver}/writes/proposal-queue.ts`,
    find: '"OUTCOME_UNKNOWN",\n    "timed out after',
    replace: '"CLUSTER_UNAVAILABLE",\n    "timed out after',
    tests: [`${driver}/driver-writes.test.ts`, `${driver}/driver-cluster.test.ts`],
  },
  {
    name: "another-terms-entry-acknowledges",
    breaks: "an overwritten proposal is not acknowledged",
    file: `${driver}/writes/proposal-queue.ts`,
    find: "while (batch !== undefined && isOverwritten(batch, entry)) {",
    replace: "while (batch !== undefined && entry.index < 0) {",
    tests: [`${driver}/writes/proposal-queue.test.ts`],
  },
  {
    name: "failed-node-says-rejected",
    breaks: "a node failure is reported as an unknown outcome",
    file: `${driver}/driver-errors.ts`,
    find: "    { cause },\n",
    replace: '    { cause, outcome: "rejected" },\n',
    tests: [`${driver}/driver-lifecycle.test.ts`, `${driver}/driver-writes.test.ts`],
  },
  {
    name: "lease-checked-before-the-value",
    breaks: "a lease read checks the lease after it reads the value",
    file: `${driver}/reads/reads.ts`,
    find: 'const value = serve();\n    if (level === "eventual") {\n      counters.readsEventual += 1;\n    } else {\n      if (!this.#leaseHolds()) return undefined;',
    replace:
      'const holds = this.#leaseHolds();\n    const value = serve();\n    if (level === "eventual") {\n      counters.readsEventual += 1;\n    } else {\n      if (!holds) return undefined;',
    tests: [`${driver}/driver-reads.test.ts`],
  },
  {
    name: "read-served-before-applied",
    breaks: "a read waits until its read index is applied",
    file: `${driver}/reads/read-queue.ts`,
    find: "if (index <= applied) {",
    replace: "if (index >= 0) {",
    tests: [`${driver}/reads/read-queue.test.ts`],
  },
  {
    name: "read-joins-asked-batch",
    breaks: "a read never uses an index requested before it arrived",
    file: `${driver}/reads/read-queue.ts`,
    find: "this.#asked.set(requestId, this.#open);\n    this.#open = newBatch();",
    replace:
      "this.#asked.set(requestId, this.#open);\n" +
      "    const open = this.#open;\n" +
      "    queueMicrotask(() => {\n" +
      "      if (this.#open === open) this.#open = newBatch();\n    });",
    tests: [`${driver}/reads/read-queue.test.ts`],
  },
  {
    name: "rejected-write-proposed",
    breaks: "a write that timed out in the queue is never applied",
    file: `${driver}/writes/proposal-queue.ts`,
    find: "const wanted = batch.waiters.every(isOpen) ? batch : withoutClosed(batch);",
    replace: "const wanted = batch;",
    tests: [`${driver}/writes/proposal-queue.test.ts`],
  },
  {
    name: "closing-node-says-rejected",
    breaks: "shutdown reports proposed writes as an unknown outcome",
    file: `${driver}/requests.ts`,
    find: "this.#proposals.failAll(closed, unknown);",
    replace: "this.#proposals.failAll(closed, closed);",
    tests: [`${driver}/driver-lifecycle.test.ts`, `${driver}/driver-writes.test.ts`],
  },
  {
    name: "value-shared-with-caller",
    breaks: "modifying a returned value does not change the store",
    file: "packages/node/src/clients/node-backend.ts",
    find: "return value === undefined ? undefined : this.#copies.copy(value);",
    replace: "return value;",
    tests: ["packages/d-engine/test/embedded-client.test.ts"],
  },
];

/** Bugs in the key-value state machine. */
const stores: readonly Mutation[] = [
  {
    name: "failed-swap-takes-a-revision",
    breaks: "only a change increases the revision",
    file: `${kv}/handlers/compare-and-swap.ts`,
    find: "if (succeeded) store.set(key, command.value, 0, command.value.length);",
    replace:
      "const value = succeeded ? command.value : record && recordValue(record);\n" +
      "  if (value !== undefined) store.set(key, value, 0, value.length);",
    tests: [`${kv}/kv-state-machine.test.ts`, `${kv}/kv-state-machine.contract.test.ts`],
  },
  {
    name: "absent-equals-empty",
    breaks: "compare-and-swap distinguishes a missing key from an empty value",
    file: `${kv}/handlers/compare-and-swap.ts`,
    find: "if (record === undefined || expected === undefined) return record === expected;",
    replace:
      "if (record === undefined || expected === undefined) {\n" +
      "    const actual = record === undefined ? 0 : recordValue(record).length;\n" +
      "    return actual === (expected?.length ?? 0);\n  }",
    tests: [`${kv}/kv-state-machine.test.ts`, `${kv}/kv-state-machine.contract.test.ts`],
  },
  {
    name: "scan-stops-before-0xff",
    breaks: "a prefix scan returns every matching key",
    file: `${kv}/prefix-range.ts`,
    find: '"\\u0100"',
    replace: '"\\u00ff"',
    tests: [`${kv}/prefix-range.test.ts`],
  },
  {
    name: "scan-page-repeats-a-key",
    breaks: "no key appears in two pages of a scan",
    file: `${kv}/prefix-range.ts`,
    find: "{ from: after + lowestByte, to }",
    replace: "{ from: after, to }",
    tests: [`${kv}/prefix-range.test.ts`, `${kv}/kv-reader.test.ts`],
  },
];

/** Bugs in verifying a peer's identity. */
const identities: readonly Mutation[] = [
  {
    name: "replaced-directory-is-believed",
    breaks: "a replaced directory is refused",
    file: "packages/node/src/members/handshake.ts",
    find: "if (directory.instanceOf(id) !== instanceId) return own;",
    replace: "",
    tests: ["packages/node/src/members/handshake.test.ts"],
  },
  {
    name: "returned-member-stays-a-stranger",
    breaks: "a re-added member is accepted with its new directory",
    file: "packages/node/src/members/handshake.ts",
    find: "recordedAt > lastApplied",
    replace: "recordedAt < lastApplied",
    tests: ["packages/node/src/members/handshake.test.ts"],
  },
];

/** Bugs in client retries and reported outcomes. */
const clients: readonly Mutation[] = [
  {
    name: "unknown-write-tried-again",
    breaks: "a write of unknown outcome is not retried",
    file: "packages/client/src/api/retry.ts",
    find: '(class_ === "readsOnly" || error.outcome === "unknown")',
    replace: 'class_ === "never"',
    tests: ["packages/client/src/api/retry.test.ts"],
  },
  {
    name: "lost-answer-says-rejected",
    breaks: "a lost response is reported as an unknown outcome",
    file: "packages/client/src/routing/retrying-caller.ts",
    find: 'if (operation === "read") return new EngineError("CLUSTER_UNAVAILABLE", message);',
    replace: 'if (operation !== undefined) return new EngineError("CLUSTER_UNAVAILABLE", message);',
    tests: ["packages/client/test/remote-client.test.ts"],
  },
];

export const nodeMutations: readonly Mutation[] = [
  ...drivers,
  ...stores,
  ...identities,
  ...clients,
];
