import type { Mutation } from "./mutation.js";

const src = "packages/jobs/src";
const testsOf = (...names: string[]) => names.map((name) => `packages/jobs/test/${name}.test.ts`);

/** Bugs in job queues. */
export const jobMutations: readonly Mutation[] = [
  {
    name: "job-claim-unchecked",
    breaks: "one attempt owns a job at a time",
    file: `${src}/worker/claim-by-txn.ts`,
    find: "txnParts([{ key, modRevision }], steps)",
    replace: "txnParts([{ key, modRevision: { less: modRevision + 1 } }], steps)",
    tests: testsOf("exchanges"),
  },
  {
    name: "job-concurrency-unchecked",
    breaks: "the concurrency limit holds across processes",
    file: `${src}/worker/queue-exchange.ts`,
    find: "atMost(keys.actives, concurrency)",
    replace: "atMost(keys.actives, concurrency + 9)",
    tests: testsOf("sharing"),
  },
  {
    name: "job-rate-unchecked",
    breaks: "the rate limit holds across processes",
    file: `${src}/worker/queue-exchange.ts`,
    find: "atMost(keys.permits, rate.max)",
    replace: "atMost(keys.permits, rate.max + 9)",
    tests: testsOf("sharing"),
  },
  {
    name: "job-group-strands-an-arrival",
    breaks: "a job that is added while its group's last job ends still runs",
    file: `${src}/store/group-change.ts`,
    find: "draft.require({ key: standby, count: this.#withdrawn.size })",
    replace: "draft.require()",
    tests: testsOf("races"),
  },
  {
    name: "job-ended-by-former-owner",
    breaks: "only the attempt that owns a job can end it",
    file: `${src}/worker/end-attempt.ts`,
    find: "loaded?.claim?.token !== claim.job.claim.token",
    replace: "loaded?.claim === undefined",
    tests: testsOf("races"),
  },
  {
    name: "job-id-added-twice",
    breaks: "an id is added once",
    file: `${src}/store/add-jobs.ts`,
    find: "if (id !== undefined) takeId(change, id, free.get(id));",
    replace: "",
    tests: testsOf("adding"),
  },
  {
    name: "job-crash-fails-its-neighbors",
    breaks: "a job that kills its worker does not fail the jobs beside it",
    file: `${src}/store/job-record.ts`,
    find: "crashes >= 2 || (crashes === 1 &&",
    replace: "crashes >= 99 || (crashes === 1 &&",
    tests: testsOf("sharing"),
  },
];
