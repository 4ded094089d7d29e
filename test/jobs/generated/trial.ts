import assert from "node:assert/strict";
import { isEngineError } from "../../../src/base/errors.ts";
import { type Job, type JobInfo, queue } from "../../../src/jobs/index.ts";
import { QueueStore } from "../../../src/jobs/store/queue-store.ts";
import { readHeads } from "../../../src/jobs/store/read-jobs.ts";
import { Prng } from "../../../src/simulator/prng.ts";
import type { SimulatedCluster } from "../../../src/testing/index.ts";
import { gate } from "../engine-bed.ts";
import { forever, numbers, skewedClient } from "../queue-bed.ts";
import { Evaluation, type JobData, named, STEP_TIMEOUT_MS, type Surroundings } from "./evaluate.ts";
import { Interpreter } from "./interpret.ts";
import { drawProgram } from "./program.ts";
import { type Delivery, type Effect, Story } from "./story.ts";

const faultsMs = 8_000;
const endsWithinMs = 240_000;

interface Process {
  isKilled: boolean;
  audits: boolean;
  skewMs: number;
  /** Ends the process at this very moment. */
  kill(): void;
}

/** Runs some generated handlers under kills, deploys, retries, cancellations and skewed clocks. */
export class Trial {
  readonly #stories = new Map<string, Story>();
  readonly #random: Prng;
  readonly #client;
  readonly #jobs;
  readonly #checkReplay: boolean;
  #isCalm = false;

  constructor(readonly cluster: SimulatedCluster) {
    this.#random = new Prng(cluster.seed, 7);
    this.#client = skewedClient(cluster, this.#drawSkew());
    this.#jobs = queue<JobData>(this.#client, "q");
    this.#checkReplay = this.#random.chance(0.1);
  }

  /** Resolves to what has gone wrong, with the program of each job. */
  async run(handlers: number): Promise<string[]> {
    const { cluster } = this;
    const programs = numbers(handlers).map(() => drawProgram(this.#random));
    cluster.clock.setTimer(faultsMs, () => {
      this.#isCalm = true;
      cluster.heal();
    });
    for (const _ of numbers(2)) void this.#supervise();
    await Promise.all(programs.map((program, at) => this.#operate({ name: `j${at}`, program })));
    cluster.heal();
    const stories = [...this.#stories.values()];
    for (const story of stories)
      await this.#compare(story).catch(({ message }) => story.problems.push(`model: ${message}`));
    const keys = stories.flatMap(({ effects }) => [...effects.values()].map(([one]) => one!.key));
    assert.equal(new Set(keys).size, keys.length, "two steps have the same idempotency key");
    return stories.flatMap(({ problems, data }) =>
      problems.length === 0 ? [] : `${problems[0]}\n${JSON.stringify(data)}`,
    );
  }

  #drawSkew(): number {
    return this.#random.chance(0.5) ? 0 : this.#random.between(-3_000, 3_000);
  }

  /** Keeps a worker going, which is killed or deployed from time to time. */
  async #supervise(): Promise<void> {
    const random = this.#random;
    for (;;) {
      const audits = this.#checkReplay || random.chance(0.5);
      const killed = gate();
      const kill = () => {
        process.isKilled = true;
        killed.open();
      };
      const process: Process = { isKilled: false, audits, skewMs: this.#drawSkew(), kill };
      const client = skewedClient(this.cluster, process.skewMs);
      const worker = queue<JobData>(client, "q").work((job) => this.#handle(job, process), {
        ...{ concurrency: random.between(1, 4), ttlMs: 2_000, checkReplay: this.#checkReplay },
        onError: () => undefined,
      });
      await Promise.race([this.cluster.advance(50 + 3_000 * random.next() ** 2), killed.opened]);
      if (this.#isCalm && !process.isKilled) return;
      if (!process.isKilled && random.chance(0.5)) await worker.close({ timeoutMs: 3_500 });
      else process.isKilled = true;
      await client.close();
    }
  }

  /** Adds a job, and retries it until it completes or `retry` refuses. */
  async #operate(data: JobData): Promise<void> {
    const [random, jobs, id] = [this.#random, this.#jobs, data.name];
    const story = new Story(id, data);
    const options = { id, attempts: random.pick([1, 3, 50]), backoff: { firstMs: 50, maxMs: 400 } };
    this.#stories.set(id, story);
    await this.#persist(() => jobs.add(data, options));
    const isCanceled = random.chance(0.1) && !JSON.stringify(data).includes("audit");
    if (isCanceled) {
      await this.cluster.advance(random.between(0, 2_000));
      await this.#persist(() => jobs.cancel(id, { graceful: true }));
    }
    for (let retries = 0; ; retries++) {
      const job = await this.#persist(() => this.#ending(id));
      if (job === undefined ? isCanceled : job.state === "completed") return;
      if (job?.state !== "failed")
        return void story.problems.push(`no end: ${job?.reason?.message}`);
      const { name, message } = job.error!;
      if (!/planned|lost the job|did not finish|may have undone/.test(message))
        return void story.problems.push(`failed: ${message}`);
      // A child that has undone its work stays failed.
      if (
        retries > 20 &&
        name === "JobFailedError" &&
        JSON.stringify(data).includes('"rethrows":true')
      )
        return;
      if (retries > 100)
        return void story.problems.push(`no end: it keeps failing with ${message}`);
      await this.cluster.advance(random.pick([0, 30, 500]));
      // After an error outside of steps, a step that a deploy has added looks like another path.
      const isGuarded =
        /failed outside of steps/.test(message) && /audit/.test(JSON.stringify(data));
      try {
        await this.#persist(() => jobs.retry(id, isGuarded ? { fromStep: [] } : {}));
      } catch (error) {
        if (!isEngineError(error, "INVALID_REQUEST")) throw error;
        return;
      }
    }
  }

  async #ending(id: string): Promise<JobInfo | undefined> {
    await this.#jobs.result(id, { timeoutMs: endsWithinMs }).catch((error) => {
      const isEnd = ["KEY_NOT_FOUND", "WAIT_TIMEOUT"].includes(error.code) || !isEngineError(error);
      if (!isEnd) throw error;
    });
    return await this.#jobs.inspect(id);
  }

  /** Repeats a call that the cluster's faults have interrupted. */
  async #persist<T>(call: () => Promise<T>): Promise<T> {
    for (let tries = 1; ; tries++) {
      try {
        return await call();
      } catch (error) {
        const isFinal = !isEngineError(error) || error.code === "INVALID_REQUEST";
        if (isFinal || this.cluster.nodes.length === 1 || tries === 20) throw error;
        await this.cluster.advance(500);
      }
    }
  }

  async #handle(job: Job<JobData>, process: Process): Promise<unknown> {
    const story = this.#stories.get(job.data.name) ?? new Story(job.id, job.data);
    this.#stories.set(job.data.name, story);
    if (story.id !== job.id) story.problems.push("identity: the child has a second id");
    const got: Delivery[] = [];
    try {
      const result = await new Evaluation(
        observed(job, got),
        this.#surroundings(job, story, process, got),
      ).run();
      if (!job.signal.aborted) story.returned = result;
      return result;
    } finally {
      if (!job.signal.aborted) story.ending = got;
    }
  }

  #surroundings(job: Job<JobData>, story: Story, process: Process, got: Delivery[]): Surroundings {
    const { cluster } = this;
    // The start of a step is where the journal must be complete, and most of all after a failure.
    const mayKill = () =>
      !this.#isCalm && this.#random.chance(got.at(-1)?.error ? 0.3 : 0.03) && process.kill();
    const now = () => Math.floor(cluster.clock.wallMs() + process.skewMs);
    const sleep = (ms: number) =>
      cluster.advance(ms).then(() => (process.isKilled ? forever() : undefined));
    const mayBeLost = () => process.isKilled || (cluster.nodes.length > 1 && job.signal.aborted);
    return {
      audits: process.audits,
      now,
      async effect(name, { ms, failures, hangs }, path, { idempotencyKey: key }) {
        const effect: Effect = { path, key, mayBeLost };
        const before = story.ran(name, effect);
        story.commit(got);
        mayKill();
        if (before >= failures) effect.value = `${name}#${before}`;
        await sleep(before < failures && hangs ? 2 * STEP_TIMEOUT_MS : ms);
        if (before < failures) throw named("Declined");
        return effect.value;
      },
      request: (kind, name, afterMs) => void this.#send(story, kind, name, afterMs),
      date: (name, inMs) =>
        story.numbers.set(name, story.numbers.get(name) ?? now() + inMs).get(name)!,
      work: (ms) => sleep(0.01 + ms * this.#random.pick([0.05, 1, 3])),
      mayThrow(name, times) {
        const thrown = story.numbers.get(name) ?? 0;
        story.numbers.set(name, thrown + 1);
        if (thrown < times) throw named("Outage");
      },
      // A run that has lost its job can no longer act on what it sees.
      saw: (name, json) => job.signal.aborted || story.saw(name, json),
      decided: () => undefined,
    };
  }

  async #send(story: Story, kind: string, name: string, afterMs: number): Promise<void> {
    const [jobs, { id }] = [this.#jobs, story];
    if (story.requests.has(name)) return;
    story.requests.add(name);
    await this.cluster.advance(afterMs);
    // A job takes nothing while it is failed or suspended, so the sender tries again.
    const deliver = async (send: () => Promise<boolean>, isStored: () => Promise<unknown>) => {
      for (
        let delayMs = 200;
        !(await this.#persist(send));
        delayMs = Math.min(5_000, 2 * delayMs)
      ) {
        if (await this.#persist(isStored)) return false;
        await this.cluster.advance(delayMs);
      }
      return true;
    };
    const { keys } = new QueueStore(this.#client, "q");
    if (kind === "signal") {
      const hasEnded = async () =>
        (await this.#client.getString(keys.step(id, `signal/${name}`)))?.includes('"at"');
      if (await deliver(() => jobs.send(id, name, `signal ${name}`), hasEnded))
        story.signals.add(name);
      return;
    }
    story.posted = story.posted.then(async (count) => {
      const post = () => jobs.post(id, `message ${count}`, { id: name });
      await deliver(post, () => this.#client.get(keys.message(id, count)));
      return count + 1;
    });
  }

  async #compare(story: Story): Promise<void> {
    const store = new QueueStore(this.#client, "q");
    const [job] = await this.#persist(() => readHeads(store, [story.id]));
    // Other errors leave no outcome, so a straight run would not get them.
    const end = job?.record.result ?? (job?.record.failedStep && job.record.error?.name);
    if (job?.record.finishedAt === undefined || !end) return;
    const straight = new Interpreter(story, this.#stories);
    assert.equal(end, await straight.run());
    for (const [name, effects] of story.effects)
      for (const { path } of effects)
        assert.deepEqual({ name, path }, { name, path: straight.effects.get(name) });
  }
}

/** Returns a job that logs the outcomes of its calls. A `then` would change how the job sees them used. */
function observed(job: Job<JobData>, got: Delivery[]): Job<JobData> {
  const methods = ["step", "sleep", "sleepUntil", "waitFor", "receive", "child", "children"];
  const logging = methods.map((method) => [
    method,
    (name: string, ...rest: unknown[]) => {
      const promise = job[method](name, ...rest);
      const { fulfill, fail } = promise;
      let isLogged = false;
      const log = (delivery: Delivery) => {
        if (!isLogged) got.push(delivery);
        isLogged = true;
      };
      promise.fulfill = (value: unknown) => {
        log({ name, value });
        fulfill.call(promise, value);
      };
      promise.fail = (error: Error) => {
        if (!isEngineError(error)) log({ name, error: error.name });
        fail.call(promise, error);
      };
      return promise;
    },
  ]);
  return { data: job.data, ...Object.fromEntries(logging) };
}
