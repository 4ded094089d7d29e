import { setTimeout as sleep } from "node:timers/promises";
import type { EngineClient } from "d-engine";
import type * as Jobs from "d-engine/jobs";
import { assertNever } from "../../../../../src/base/invariant.ts";
import { type Event, Journal } from "../journal.ts";
import type { SetbackPlan } from "./setback-plan.ts";

/** The data of a job, which says what its handler does. */
export type Task =
  | { readonly kind: "returns" | "kills"; readonly afterMs: number }
  | { readonly kind: "fails" | "hangs" }
  | ({ readonly kind: "steps" } & Pick<SetbackPlan["steps"], "count" | "stepBytes" | "sleepMs">);

export type SetbackEvent =
  | Extract<Event, { kind: "reported" | "violation" }>
  /** After `fatal`, the process runs no more code until it is killed. */
  | {
      readonly kind: "started" | "returned" | "fatal";
      readonly id: string;
      readonly task: Task["kind"];
    };

/** The work of one child process in the rounds `crashes` and `steps`. */
export class SetbackActor {
  readonly #client: EngineClient;
  readonly #jobs: typeof Jobs;
  readonly #journal: Journal<SetbackEvent>;
  #runningSteps = 0;

  constructor(client: EngineClient, folder: string, load: (specifier: string) => unknown) {
    this.#client = client;
    this.#jobs = load("d-engine/jobs") as typeof Jobs;
    this.#journal = new Journal(folder);
  }

  dropCompleted(queue: string): Promise<void> {
    return this.#queue(queue).configure({ keep: { completed: { count: 0 } } });
  }

  async add(queue: string, tasks: readonly Task[], attempts: number): Promise<void> {
    const backoff = { firstMs: 10, maxMs: 10 };
    for (let from = 0; from < tasks.length; from += 300) {
      const batch = tasks.slice(from, from + 300);
      await this.#queue(queue).addMany(batch.map((data) => ({ data, attempts, backoff })));
    }
  }

  /** In a worker that `isDoomed`, all jobs run until the process is killed. */
  work(queue: string, slots: number, isDoomed = false): void {
    const handle = async (job: Jobs.Job<Task>): Promise<void> => {
      const about = { id: job.id, task: job.data.kind };
      this.#journal.write({ kind: "started", ...about });
      await this.#perform(job, isDoomed ? { kind: "hangs" } : job.data, slots);
      this.#journal.write({ kind: "returned", ...about });
    };
    const onError = (error: unknown): void => {
      const { code = "", message } = Object(error);
      if (!(error instanceof this.#jobs.PermanentFailure))
        this.#journal.write({ kind: "reported", code, message });
    };
    this.#queue(queue).work(handle, { concurrency: slots, onError });
  }

  counts(queue: string) {
    return this.#queue(queue).counts();
  }

  /** Writes other data until the store refuses it. */
  async fill(): Promise<void> {
    for (const bytes of [500_000, 10_000]) {
      try {
        for (let at = 0; ; at++) await this.#client.put(`filler/${bytes}/${at}`, "f".repeat(bytes));
      } catch (error) {
        if (Object(error).code !== "DISK_FULL") throw error;
      }
    }
  }

  async unfill(): Promise<void> {
    await this.#client.deleteRange({ prefix: "filler/" });
  }

  #queue(name: string) {
    return this.#jobs.queue<Task, void>(this.#client, name);
  }

  async #perform(job: Jobs.Job<Task>, task: Task, slots: number): Promise<void> {
    switch (task.kind) {
      case "returns":
        return await sleep(task.afterMs);
      case "hangs":
        return await new Promise(() => undefined);
      case "fails":
        throw new this.#jobs.PermanentFailure("waits for a repair");
      case "kills":
        if (task.afterMs > 0) await sleep(task.afterMs);
        this.#journal.write({ kind: "fatal", id: job.id, task: task.kind });
        return void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
      case "steps":
        for (let at = 0; at < task.count; at++) {
          if (at > 0 && task.sleepMs > 0) await job.sleep(`sleep ${at}`, task.sleepMs);
          const text = `${job.id} ${at}`.padEnd(task.stepBytes, ".");
          const got = await job.step(`step ${at}`, () => this.#occupy(slots).then(() => text));
          if (got !== text) this.#broken("a step returns its result", `step ${at} of ${job.id}`);
          // No write comes before this code, so jobs that resume together would overlap here.
          await this.#occupy(slots);
        }
        return;
      default:
        assertNever(task);
    }
  }

  async #occupy(slots: number): Promise<void> {
    if (++this.#runningSteps > slots)
      this.#broken("concurrency holds", `${this.#runningSteps} jobs ran in ${slots} slots`);
    await sleep(2);
    this.#runningSteps -= 1;
  }

  #broken(rule: string, message: string): void {
    this.#journal.write({ kind: "violation", rule, message });
  }
}
