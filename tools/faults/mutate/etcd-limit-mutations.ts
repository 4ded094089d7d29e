import type { Mutation } from "./mutation.js";

const testsOf = (name: string) => [`packages/d-engine/test/${name}.test.ts`];

/** Bugs in large responses, etcd's metrics and the clean stop. */
export const etcdLimitMutations: readonly Mutation[] = [
  {
    name: "etcd-page-repeats-last-key",
    breaks: "a large range has each key once",
    file: "packages/etcd/src/kv/range-pages.ts",
    find: "key: Buffer.concat([last, lowestByte])",
    replace: "key: left % 2 === 0 ? last : Buffer.concat([last, lowestByte])",
    tests: testsOf("etcd-limits"),
  },
  {
    name: "etcd-page-reads-live-store",
    breaks: "a large range is read from one revision",
    file: "packages/etcd/src/kv/range-pages.ts",
    find: "records: node.store.view().state.records",
    replace: "records: store.records",
    tests: testsOf("etcd-limits"),
  },
  {
    name: "etcd-health-ignores-alarm",
    breaks: "/health fails during a NOSPACE alarm",
    file: "packages/etcd/src/pages/health.ts",
    find: "!excluded.includes(type)",
    replace: "excluded.includes(type)",
    tests: testsOf("etcd-metrics"),
  },
  {
    name: "stop-closes-engine-first",
    breaks: "a clean stop fails no write",
    file: "packages/d-engine/src/embedded-engine.ts",
    find: "await server.drainClients(",
    replace: "void server.drainClients(",
    tests: testsOf("clean-stop"),
  },
  {
    name: "quota-counts-whole-history",
    breaks: "deleting keys makes room in a full store",
    file: "packages/kv/src/room/store-memory.ts",
    find: "Math.min(bytes, historyBytesMax)",
    replace: "Math.max(bytes, Math.min(0, historyBytesMax))",
    tests: ["packages/kv/src/room/memory-quota.test.ts"],
  },
];
