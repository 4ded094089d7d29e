import { isNativeError } from "node:util/types";
import type { Clock, Timer } from "../../base/ports/clock.ts";
import type { BatchHandler, BatchJob } from "../api/handler-types.ts";
import { PermanentFailure } from "../api/job-errors.ts";
import type { BatchOptions } from "../api/worker-types.ts";
import type { Handlers } from "./handlers.ts";
import type { AttemptPort } from "./steps/attempt-port.ts";
import { runHandler } from "./steps/run-handler.ts";

interface Member<Data> {
  readonly attempt: AttemptPort<Data>;
  readonly job: BatchJob<Data>;
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: unknown) => void;
}

const waitMsDefault = 10;

/** Collects a worker's jobs into batches. Each job is still claimed and ended as any other is. */
export class Batches<Data> implements Handlers<Data> {
  readonly slots: number;
  readonly #clock: Clock;
  readonly #handler: BatchHandler<Data, unknown>;
  readonly #size: number;
  readonly #concurrency: number;
  readonly #running = new Set<readonly Member<Data>[]>();
  #waitMs: number;
  #next: Member<Data>[] = [];
  #timer: Timer | undefined;

  constructor(clock: Clock, handler: BatchHandler<Data, unknown>, options: BatchOptions<Data>) {
    this.#clock = clock;
    this.#handler = handler;
    this.#size = options.size;
    this.#concurrency = options.concurrency ?? 1;
    this.#waitMs = options.waitMs ?? waitMsDefault;
    this.slots = this.#size * this.#concurrency;
  }

  room(): number {
    // A batch whose jobs have all timed out loses its place, as a single handler does.
    for (const batch of this.#running)
      if (batch.every(({ attempt }) => attempt.isOver)) this.#leave(batch);
    return Math.max(0, (this.#concurrency - this.#running.size) * this.#size - this.#next.length);
  }

  run(attempt: AttemptPort<Data>): Promise<unknown> {
    if (attempt.isUndoing)
      throw new PermanentFailure(
        "the job has steps to undo, which workInBatches cannot do; use work",
      );
    return runHandler(attempt, (whole) => {
      const { step, sleep, sleepUntil, waitFor, receive, child, children, ...job } = whole;
      return new Promise((resolve, reject) => {
        if (this.#next.push({ attempt, job, resolve, reject }) >= this.#size) this.#start();
        else this.#timer ??= this.#clock.setTimer(this.#waitMs, () => this.#start());
      });
    });
  }

  onDrain(): void {
    this.#waitMs = 0;
    this.#start();
  }

  #start(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    for (const { job, reject } of this.#next) if (job.signal.aborted) reject(job.signal.reason);
    this.#next = this.#next.filter(({ job }) => !job.signal.aborted);
    // A claim may have been in flight when the last free batch started.
    while (this.#next.length > 0 && this.#running.size < this.#concurrency)
      void this.#runBatch(this.#next.splice(0, this.#size));
  }

  async #runBatch(batch: readonly Member<Data>[]): Promise<void> {
    this.#running.add(batch);
    try {
      const results = await batch
        .at(-1)!
        .attempt.inContext(() => this.#handler(batch.map(({ job }) => job)));
      if (results !== undefined && !(Array.isArray(results) && results.length === batch.length)) {
        const what = Array.isArray(results)
          ? `${results.length} results`
          : "something other than an array";
        const advice = "return one result for each job, or nothing";
        throw new PermanentFailure(
          `the handler returned ${what} for ${batch.length} jobs; ${advice}`,
        );
      }
      for (const [at, { resolve, reject }] of batch.entries()) {
        const outcome = outcomeOf(results?.[at]);
        if (outcome.status === "rejected") reject(outcome.reason);
        else resolve(outcome.value);
      }
    } catch (error) {
      for (const { reject } of batch) reject(error);
    }
    this.#leave(batch);
  }

  #leave(batch: readonly Member<Data>[]): void {
    this.#running.delete(batch);
    // Without a timer, the jobs that are left have waited long enough.
    if (this.#timer === undefined) this.#start();
  }
}

function outcomeOf(result: unknown): PromiseSettledResult<unknown> {
  if (result instanceof Error || isNativeError(result))
    return { status: "rejected", reason: result };
  const fields = typeof result === "object" && result !== null ? Object.keys(result).join() : "";
  const { status } = Object(result) as { status?: unknown };
  const isSettled =
    status === "rejected"
      ? fields === "status,reason"
      : status === "fulfilled" && fields === "status,value";
  return isSettled
    ? (result as PromiseSettledResult<unknown>)
    : { status: "fulfilled", value: result };
}
