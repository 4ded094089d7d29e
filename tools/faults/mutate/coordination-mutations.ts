import type { Mutation } from "./mutation.js";

const recipes = "packages/coordination";
const kv = "packages/kv";
const node = "packages/node/src";
const client = "packages/client";

/** Bugs in watches, leases and the recipes built on them. */
export const coordinationMutations: readonly Mutation[] = [
  {
    name: "watch-resumes-with-a-gap",
    breaks: "a resumed watch misses no event",
    file: `${client}/src/remote/watch/remote-watch.ts`,
    find: "this.#received + 1,",
    replace: "this.#received + 2,",
    tests: [`${client}/test/watch.test.ts`],
  },
  {
    name: "watch-from-a-revision-repeats",
    breaks: "a watch delivers each event once",
    file: `${node}/watch/watch-hub.ts`,
    find: 'phase.kind !== "live" || revision < phase.next',
    replace: 'phase.kind !== "live"',
    tests: [`${node}/watch/watch-hub.test.ts`, `${node}/watch/watch-hub.property.test.ts`],
  },
  {
    name: "watch-stays-at-a-deaf-node",
    breaks: "a watch on an isolated node ends, so that it can move",
    file: `${node}/watch/watch-hub.ts`,
    find: 'for (const watch of [...this.#needingLeader]) this.#end(watch, error, "kept");',
    replace: "",
    tests: [`${node}/watch/watch-hub.test.ts`],
  },
  {
    name: "lease-ends-early",
    breaks: "a lease never expires early",
    file: `${kv}/src/leases/lease-table.ts`,
    find: "const deadlineMs = this.#nowMs + ttlMs;",
    replace: "const deadlineMs = this.#nowMs + Math.floor(ttlMs / 2);",
    tests: [`${kv}/test/leases-model.test.ts`],
  },
  {
    name: "keep-alive-keeps-nothing",
    breaks: "a keep-alive extends the lease",
    file: `${kv}/src/leases/lease-table.ts`,
    find: "const renewed = { ...lease, deadlineMs: this.#deadline(lease.ttlMs) };",
    replace: "const renewed = { ...lease };",
    tests: [`${kv}/test/leases-model.test.ts`],
  },
  {
    name: "put-keeps-the-old-lease",
    breaks: "an overwritten key is detached from its old lease",
    file: `${kv}/src/kv-store.ts`,
    find: "if (previousLease !== 0) this.leases.detach(previousLease, key);",
    replace: "",
    tests: [`${kv}/src/kv-commands.test.ts`],
  },
  {
    name: "snapshot-misses-what-was-replaced",
    breaks: "a snapshot is a consistent point-in-time state",
    file: `${kv}/src/records/record-rows.ts`,
    find: "if (page?.epoch === this.#epoch) return page;",
    replace: "if (page !== undefined) return page;",
    tests: [`${kv}/src/records/ordered-index.test.ts`],
  },
  {
    name: "schedule-claims-what-was-run",
    breaks: "each scheduled time runs once in the cluster",
    file: `${recipes}/src/schedule/run-keys.ts`,
    find: "          .if({ key: this.record, modRevision })\n",
    replace: "",
    tests: [`${recipes}/test/schedule.test.ts`],
  },
  {
    name: "schedule-ends-the-run-of-another",
    breaks: "a runner that lost its claim cannot finish the run",
    file: `${recipes}/src/schedule/run-keys.ts`,
    find: "            .if({ key: this.run, createRevision: token })\n",
    replace: "",
    tests: [`${recipes}/test/schedule.test.ts`],
  },
  {
    name: "registration-fights-its-successor",
    breaks: "of two registrations with one id, the later one wins",
    file: `${recipes}/src/registry/registration.ts`,
    find: "if (this.#leases.has(lease)) return false;",
    replace: "if (this.#leases.size > 0) return false;",
    tests: [`${recipes}/test/registry.test.ts`],
  },
  {
    name: "counter-adds-to-what-it-once-saw",
    breaks: "concurrent additions to a counter are not lost",
    file: `${recipes}/src/counter/counter.ts`,
    find: "        .if({ key: this.#key, modRevision: known.modRevision })\n",
    replace: "",
    tests: [`${recipes}/test/counter.test.ts`],
  },
  {
    name: "barrier-counts-who-has-left",
    breaks: "a barrier counts only parties that are still waiting",
    file: `${recipes}/src/barrier/parties.ts`,
    find: "...waiting.map(({ key }) => ({ key, exists: true }))",
    replace: "...waiting.map(({ key }) => ({ key, version: { greater: -1 } }))",
    tests: [`${recipes}/test/barrier.test.ts`],
  },
  {
    name: "once-runs-what-was-run",
    breaks: "once reuses the stored result",
    file: `${recipes}/src/once/once.ts`,
    find: "      if (found !== undefined) return decode(found);\n",
    replace: "",
    tests: [`${recipes}/test/once.test.ts`],
  },
];
