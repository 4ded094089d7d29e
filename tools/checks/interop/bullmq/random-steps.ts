import type { FlowJob, JobsOptions } from "bullmq";
import { Prng } from "../../../harness/index.ts";
import {
  HOUR_MS,
  type Observation,
  type QueueName,
  type Retention,
  STATES,
  type State,
} from "./application.ts";
import { type Operation, type Step, TOKEN } from "./operations.ts";

const PARENT_POLICIES = [
  "failParentOnFailure",
  "continueParentOnFailure",
  "ignoreDependencyOnFailure",
  "removeDependencyOnFailure",
];
const DEDUPLICATION_IDS = ["d1", "d2"];
const SCHEDULER_IDS = ["s1", "s:2"];

/** The weight of each family of operations. A run leaves out some, to go deeper in the others. */
const OPTIONAL = { bulk: 2, flow: 5, move: 8, edit: 6, remove: 4, sweep: 3, limit: 3, schedule: 4 };
const ALWAYS = { add: 12, claim: 16, finish: 16, read: 5 };

/** Chooses steps from a seed, mostly on jobs whose state allows them. */
export class RandomSteps {
  readonly retention: Retention;
  /** The value of `Date.now()` at `atMs` 0. */
  readonly #startMs: number;
  readonly #random: Prng;
  readonly #weights: typeof OPTIONAL & typeof ALWAYS;
  #seen: Observation | undefined;
  #queue: QueueName = "a";
  #atMs = 0;
  #flowJobs = 0;

  constructor(seed: number, startMs: number) {
    const random = new Prng(seed);
    this.#random = random;
    this.#startMs = startMs;
    this.#weights = { ...OPTIONAL, ...ALWAYS };
    for (const family of Object.keys(OPTIONAL) as (keyof typeof OPTIONAL)[]) {
      if (random.chance(0.35)) this.#weights[family] = 0;
    }
    this.retention = {
      ...this.#maybe(0.2, { removeOnComplete: { count: random.between(0, 3) } }),
      ...this.#maybe(0.2, { removeOnFail: { count: random.between(0, 3) } }),
    };
  }

  /** Returns the next step. `seen` is the state after the previous one. */
  next(seen: Observation | undefined): Step {
    const random = this.#random;
    this.#seen = seen;
    this.#queue = random.chance(0.85) ? "a" : "b";
    this.#atMs += random.chance(0.1) ? random.between(100, 1_500) : random.between(1, 20);
    return { ...this[random.weighted(this.#weights)](), atMs: this.#atMs };
  }

  add(): Operation {
    return this.#onQueue("add", "job", this.#data(), this.#addOptions(["missing"]));
  }

  bulk(): Operation {
    // Known difference: if a parent is missing, Redis returns the error code as the job's ID and adds
    // the other jobs, while our backend rejects the call.
    const job = () => ({ name: "job", data: this.#data(), opts: this.#addOptions([]) });
    return this.#onQueue("addBulk", Array.from({ length: this.#random.between(1, 4) }, job));
  }

  flow(): Operation {
    return { kind: "flow", queue: this.#queue, flow: this.#flowJob(0) };
  }

  claim(): Operation {
    return { kind: "next", queue: this.#queue };
  }

  finish(): Operation {
    const random = this.#random;
    if (this.#ids("active").length === 0 && random.chance(0.9)) return this.claim();
    const fetch = random.chance(0.3);
    if (random.chance(0.55)) {
      return this.#onJob(["active"], "moveToCompleted", this.#data(), this.#token(), fetch);
    }
    const id = this.#id(["active"]);
    // Known difference: Redis promotes the delayed jobs that are due even if it refuses this call.
    if (!this.#ids("active").includes(id) && this.#ids("delayed").length > 0) return this.claim();
    return { kind: "fail", queue: this.#queue, id, isFinal: random.chance(0.2), fetch };
  }

  move(): Operation {
    const random = this.#random;
    const dueMs = this.#startMs + this.#atMs + this.#delay();
    const order = { priority: random.between(0, 3), lifo: random.chance(0.3) };
    const reset = this.#maybe(0.3, { resetAttemptsMade: true, resetAttemptsStarted: true });
    return random.pick([
      this.#onJob(["active"], "moveToDelayed", dueMs, this.#token()),
      this.#onJob(["active"], "moveToWait", this.#token()),
      this.#onJob(["active"], "moveToWaitingChildren", this.#token()),
      this.#onJob(["delayed"], "promote"),
      this.#onJob(["delayed"], "changeDelay", this.#delay()),
      this.#onJob(["waiting", "prioritized", "delayed"], "changePriority", order),
      this.#onJob(["failed"], "retry", "failed", reset),
      this.#onJob(["completed"], "retry", "completed", reset),
    ]);
  }

  edit(): Operation {
    const random = this.#random;
    return random.pick([
      this.#onJob(STATES, "updateData", this.#data()),
      this.#onJob(STATES, "updateProgress", random.pick([50, { done: 1 }, "half"])),
      this.#onJob(STATES, "log", `line ${this.#atMs}`),
      this.#onQueue("addJobLog", this.#id(STATES), `line ${this.#atMs}`, random.between(1, 2)),
      this.#onJob(STATES, "clearLogs", random.between(0, 1)),
      this.#onJob(["active"], "extendLock", this.#token(), HOUR_MS),
    ]);
  }

  remove(): Operation {
    const random = this.#random;
    return random.pick([
      this.#onJob(STATES, "remove", { removeChildren: random.chance(0.5) }),
      this.#onQueue("remove", this.#id(STATES), { removeChildren: random.chance(0.5) }),
      this.#onJob(STATES, "removeChildDependency"),
      this.#onJob(["waiting-children"], "removeUnprocessedChildren"),
      this.#onJob(STATES, "removeDeduplicationKey"),
      this.#onQueue("removeDeduplicationKey", random.pick(DEDUPLICATION_IDS)),
    ]);
  }

  sweep(): Operation {
    const random = this.#random;
    const state = random.pick(["completed", "failed", "wait", "prioritized", "delayed", "active"]);
    const count = random.pick([1, 2, 1_000]);
    // Known difference: Redis trims the wait list by count, so if a scheduler's job is in it, `drain`
    // can drop that job and keep the ID of a deleted one.
    const mayDrain = !this.#ids("waiting").some((id) => id.startsWith("repeat:"));
    return random.pick([
      ...(mayDrain ? [this.#onQueue("drain", random.chance(0.5))] : []),
      this.#onQueue("clean", random.pick([0, 50, 1_000]), random.between(0, 2), state),
      this.#onQueue("clean", 0, 0, state),
      this.#onQueue("retryJobs", { count, state: random.pick(["failed", "completed"]) }),
      this.#onQueue("promoteJobs", { count }),
    ]);
  }

  limit(): Operation {
    const random = this.#random;
    if (this.#seen?.[this.#queue].isPaused && random.chance(0.7)) return this.#onQueue("resume");
    return random.pick([
      this.#onQueue("pause"),
      this.#onQueue("pause"),
      this.#onQueue("resume"),
      this.#onQueue("setGlobalConcurrency", random.between(1, 3)),
      this.#onQueue("removeGlobalConcurrency"),
      this.#onQueue("setGlobalRateLimit", random.between(1, 4), HOUR_MS),
      this.#onQueue("removeGlobalRateLimit"),
      this.#onQueue("removeRateLimitKey"),
    ]);
  }

  schedule(): Operation {
    const random = this.#random;
    const id = random.pick(SCHEDULER_IDS);
    if (random.chance(0.25)) return this.#onQueue("removeJobScheduler", id);
    const repeat = {
      ...random.pick([{ every: 200 }, { every: 1_000 }, { pattern: "* * * * * *" }]),
      ...this.#maybe(0.3, { limit: random.between(1, 3) }),
    };
    const opts = this.#maybe(0.3, { priority: random.between(1, 3), attempts: 2 });
    return this.#onQueue("upsertJobScheduler", id, repeat, { data: this.#data(), opts });
  }

  read(): Operation {
    const random = this.#random;
    const [start, end] = [random.between(0, 2), random.between(-2, 3)];
    return random.pick<Operation>([
      this.#onQueue("getRanges", [random.pick(STATES)], start, end, random.chance(0.5)),
      this.#onQueue("getCountsPerPriority", [0, 1, 2, 3]),
      this.#onQueue("getDeduplicationJobId", random.pick(DEDUPLICATION_IDS)),
      this.#onQueue("getJobLogs", this.#id(STATES), start, end, random.chance(0.5)),
      this.#onQueue("getJobScheduler", random.pick(SCHEDULER_IDS)),
      this.#onQueue("getJobState", this.#id(STATES)),
      this.#onQueue("getMetrics", random.pick(["completed", "failed"])),
      this.#onQueue(
        random.pick(["count", "isMaxed", "getGlobalConcurrency", "getGlobalRateLimit"]),
      ),
      this.#onJob(["waiting-children"], "getDependenciesCount"),
      { kind: "tree", queue: this.#queue, id: this.#id(["waiting-children"]) },
    ]);
  }

  #onQueue(method: string, ...args: unknown[]): Operation {
    return { kind: "queue", queue: this.#queue, method, args };
  }

  #onJob(states: readonly State[], method: string, ...args: unknown[]): Operation {
    return { kind: "job", queue: this.#queue, id: this.#id(states), method, args };
  }

  #ids(...states: State[]): string[] {
    return states.flatMap((state) => this.#seen?.[this.#queue].lists[state] ?? []);
  }

  /** Usually picks a job in one of `states`, but sometimes any job or one that does not exist. */
  #id(states: readonly State[]): string {
    const fitting = this.#ids(...states);
    const isFitting = fitting.length > 0 && this.#random.chance(0.9);
    return this.#random.pick(isFitting ? fitting : [...this.#ids(...STATES), "missing"]);
  }

  #token(): string {
    return this.#random.chance(0.95) ? TOKEN : "wrong token";
  }

  #delay(): number {
    return this.#random.pick([10, 50, 50, 500, HOUR_MS]);
  }

  #data(): unknown {
    return this.#random.pick([{ n: this.#atMs }, { text: "ü/\u0000:" }, "text", 0, [1, null]]);
  }

  #maybe<Fields extends object>(probability: number, fields: Fields): Partial<Fields> {
    return this.#random.chance(probability) ? fields : {};
  }

  #jobOptions(): JobsOptions {
    const random = this.#random;
    const keep = () => random.pick([true, false, 1, 2, { age: 1 }, { age: 1, count: 2 }]);
    const backoff = { type: random.pick(["fixed", "exponential"]), delay: 30 };
    return {
      ...this.#maybe(0.2, { delay: this.#delay() }),
      ...this.#maybe(0.25, { priority: random.between(1, 3) }),
      ...this.#maybe(0.15, { lifo: true }),
      ...this.#maybe(0.3, { attempts: random.between(2, 3), ...this.#maybe(0.5, { backoff }) }),
      ...this.#maybe(0.15, { removeOnComplete: keep() }),
      ...this.#maybe(0.15, { removeOnFail: keep() }),
      ...this.#maybe(0.1, { keepLogs: 1 }),
    };
  }

  #addOptions(missingParents: readonly string[]): JobsOptions {
    const random = this.#random;
    const mode = random.pick([
      {},
      { ttl: HOUR_MS },
      { ttl: HOUR_MS, extend: true, replace: true },
      { replace: true },
      { keepLastIfActive: true },
    ]);
    const deduplication = { id: random.pick(DEDUPLICATION_IDS), ...mode };
    const parents = this.#ids("waiting-children", "active").filter((id) => id.startsWith("flow-"));
    const parent = {
      id: random.pick([...parents, ...missingParents]),
      queue: `bull:${this.#queue}`,
    };
    return {
      ...this.#jobOptions(),
      ...this.#maybe(0.15, { jobId: random.pick(["x", "y/z", "é"]) }),
      ...(random.chance(0.2) ? { deduplication } : this.#maybe(0.15 * parents.length, { parent })),
    };
  }

  /** Every job has an ID, because BullMQ would otherwise choose a random one. */
  #flowJob(depth: number): FlowJob {
    const random = this.#random;
    const policy = this.#maybe(depth === 0 ? 0 : 0.6, { [random.pick(PARENT_POLICIES)]: true });
    const opts = { ...this.#jobOptions(), ...policy, jobId: `flow-${++this.#flowJobs}` };
    const job = { queueName: random.chance(0.85) ? "a" : "b", data: this.#data(), opts };
    if (depth === 2 || (depth === 1 && random.chance(0.75))) return { name: "child", ...job };
    const children = Array.from({ length: random.between(1, 2) }, () => this.#flowJob(depth + 1));
    return { name: "parent", ...job, children };
  }
}
