import type { Mutation } from "./mutation.js";

const waiting = "packages/node/src/kv-node/waiting-exchanges";
const workerTests = ["packages/jobs/test/exchanges.test.ts"];
const storeTests = ["packages/kv/src/exchange/exchange.test.ts"];
const modelTests = ["packages/simulator/src/twin/twin-exchange.test.ts"];

/** Bugs in the command with which workers end and claim jobs, and in waiting for jobs. */
export const exchangeMutations: readonly Mutation[] = [
  {
    name: "exchange-ends-job-of-other-attempt",
    breaks: "only the attempt that owns a job can end it",
    file: "packages/jobs/src/worker/queue-exchange.ts",
    find: "changes.push({ conditions, writes,",
    replace: "changes.push({ conditions: conditions.slice(1), writes,",
    tests: ["packages/jobs/test/races.test.ts"],
  },
  {
    name: "exchange-takes-last-first",
    breaks: "jobs are claimed in strict order",
    file: "packages/kv/src/exchange/candidates.ts",
    find: "records.walk({ from, to }, visit)",
    replace: "records.walkBack({ from, to }, visit)",
    tests: workerTests,
  },
  {
    name: "exchange-changes-key-twice",
    breaks: "an exchange changes a key at most once",
    file: "packages/kv/src/exchange/entry-mover.ts",
    find: 'if (this.#changed.has(target)) return "more";',
    replace: "",
    tests: modelTests,
  },
  {
    name: "exchange-result-unbounded",
    breaks: "the work and the result of an exchange are bounded",
    file: "packages/kv/src/exchange/apply-exchange.ts",
    find: "taken.length === take.count || mover.bytes >= walkBytesMax",
    replace: "taken.length === take.count",
    tests: storeTests,
  },
  {
    name: "exchange-reads-without-permission",
    breaks: "an exchange needs the right to read all that it may touch",
    file: "packages/kv/src/commands.ts",
    find: "const range = spanRange(spanOfExchange(exchange));",
    replace: 'const range = spanRange(spanOfExchange({ ...exchange, prefix: "b/" }));',
    tests: storeTests,
  },
  {
    name: "exchange-session-keeps-payloads",
    breaks: "a session stores the ids of claimed jobs, not their payloads",
    file: "packages/kv/src/exchange/apply-exchange.ts",
    find: "return { ...result, taken };",
    replace: "return result;",
    tests: storeTests,
  },
  {
    name: "waiting-exchange-misses-earlier-add",
    breaks: "a job that is added between an empty claim and the wait is claimed",
    file: `${waiting}.ts`,
    find: "last found none.\n      this.#serve(line, 0);",
    replace: "last found none.",
    tests: workerTests,
  },
  {
    name: "waiting-exchange-misses-add-in-flight",
    breaks: "a job that is proposed before the wait and applied after it is claimed",
    file: `${waiting}.ts`,
    find: "if (line !== undefined) this.#serveSoon(line);",
    replace: "",
    tests: [`${waiting}.test.ts`],
  },
  {
    name: "waiting-exchange-outlives-caller",
    breaks: "a waiting exchange is dropped with its connection",
    file: `${waiting}.ts`,
    find: 'signal?.addEventListener("abort", waiter.onAbort);',
    replace: "",
    tests: [`${waiting}.test.ts`],
  },
  {
    name: "frozen-worker-is-given-jobs",
    breaks: "a frozen worker is given no job that another could run",
    file: "packages/jobs/src/worker/queue-exchange.ts",
    find: "atMost(WORKERS, 1)",
    replace: "atMost(WORKERS, 2)",
    tests: workerTests,
  },
  {
    name: "worker-forgets-unanswered-claim",
    breaks: "a job whose claim got no response is run",
    file: "packages/jobs/src/worker/intake.ts",
    find: "claimer.reset();\n      onClaims(claims, 0);",
    replace: "claimer.reset();\n      onClaims(claims.slice(1), 0);",
    tests: workerTests,
  },
  {
    name: "worker-keeps-late-claim-alive",
    breaks: "a request that a worker has given up on claims no job",
    file: "packages/jobs/src/worker/claims.ts",
    find: '[{ kind: "put", key, value, keepLease: true }]',
    replace: '[{ kind: "range", keys: key }]',
    tests: workerTests,
  },
];
