import { once } from "node:events";
import {
  type BackendFactory,
  FlowProducer,
  Job,
  Queue,
  QueueEvents,
  QueueEventsProducer,
  type QueueOptions,
  Worker,
  type WorkerOptions,
} from "bullmq";

export const STATES = [
  "waiting",
  "prioritized",
  "delayed",
  "active",
  "waiting-children",
  "completed",
  "failed",
] as const;
export type State = (typeof STATES)[number];

/** Longer than any run, for the timeouts that Redis measures with its own clock. */
export const HOUR_MS = 3_600_000;

/** Where BullMQ keeps its jobs. */
export interface Store {
  readonly backend: BackendFactory;
  readonly connection: QueueOptions["connection"];
}

export type Retention = Pick<WorkerOptions, "removeOnComplete" | "removeOnFail">;

const MARKER = "end-of-step";
const markerTimeoutMs = 10_000;

/** Records every event except the marker, without its stream ID. */
class RecordedEvents extends QueueEvents {
  readonly recorded: unknown[] = [];

  override emit(event: string, ...args: unknown[]): boolean {
    // Each event is emitted a second time as `EVENT:JOB_ID`.
    if (event !== MARKER && !event.includes(":")) {
      this.recorded.push(event === "drained" ? { event } : { event, ...(args[0] as object) });
    }
    return Reflect.apply(super.emit, this, [event, ...args]);
  }
}

/** One queue with a worker that takes jobs only when asked to. */
export class ManualQueue {
  readonly queue;
  readonly worker;
  readonly #events: RecordedEvents;
  readonly #markers;

  constructor({ backend, connection }: Store, name: string, retention: Retention) {
    this.queue = new Queue(name, { connection }, backend);
    const manual = { autorun: false, lockDuration: HOUR_MS, maximumRateLimitDelay: 1 };
    const options = { connection, name: "manual", metrics: { maxDataPoints: 10 }, ...manual };
    this.worker = new Worker(name, null, { ...options, ...retention }, backend);
    this.#events = new RecordedEvents(name, { connection, lastEventId: "0-0" }, backend as never);
    this.#markers = new QueueEventsProducer(name, { connection }, backend);
  }

  /** Loads a job as the worker sees it. */
  job(id: string): Promise<Job | undefined> {
    return Job.fromId(this.worker, id);
  }

  /** Returns the events since the last call. A marker event shows when all have arrived. */
  async events(): Promise<unknown[]> {
    const arrived = once(this.#events, MARKER, { signal: AbortSignal.timeout(markerTimeoutMs) });
    await Promise.all([arrived, this.#markers.publishEvent({ eventName: MARKER }, 10_000)]);
    return this.#events.recorded.splice(0);
  }

  /** Reads all that the getters report about the queue and its jobs. */
  async contents() {
    const { queue } = this;
    const lists = await Promise.all(STATES.map((state) => queue.getRanges([state], 0, -1, true)));
    const jobs = await Promise.all(lists.flat().map(async (id) => [id, await this.#describe(id)]));
    return {
      lists: Object.fromEntries(STATES.map((state, at) => [state, lists[at]!])),
      jobs: Object.fromEntries(jobs),
      counts: await queue.getJobCounts(),
      isPaused: await queue.isPaused(),
      schedulers: await queue.getJobSchedulers(),
    };
  }

  async #describe(id: string): Promise<unknown> {
    const [job, state, logs] = await Promise.all([
      this.queue.getJob(id),
      this.queue.getJobState(id),
      this.queue.getJobLogs(id),
    ]);
    if (job?.name !== "parent") return { ...job?.toJSON(), state, logs };
    const { unprocessed = [], ...finished } = await job.getDependencies();
    // Redis keeps the unprocessed children in a set, which has no order.
    return { ...job.toJSON(), state, logs, ...finished, unprocessed: unprocessed.sort() };
  }

  async close(): Promise<void> {
    const parts = [this.worker, this.#events, this.#markers, this.queue];
    await Promise.all(parts.map((part) => part.waitUntilReady()));
    await Promise.all(parts.map((part) => part.close()));
  }
}

/** A program that uses BullMQ: two queues, and flows that may span both. */
export class Application implements AsyncDisposable {
  readonly queues: Readonly<Record<QueueName, ManualQueue>>;
  readonly flows;

  constructor(store: Store, retention: Retention) {
    this.queues = {
      a: new ManualQueue(store, "a", retention),
      b: new ManualQueue(store, "b", retention),
    };
    this.flows = new FlowProducer({ connection: store.connection }, store.backend);
  }

  /** Returns the new events and the contents of both queues. */
  async observe() {
    const observe = async (queue: ManualQueue) => ({
      events: await queue.events(),
      ...(await queue.contents()),
    });
    const [a, b] = await Promise.all([observe(this.queues.a), observe(this.queues.b)]);
    return { a, b };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.queues.a.close(), this.queues.b.close(), this.flows.close()]);
  }
}

export type QueueName = "a" | "b";
export type Observation = Awaited<ReturnType<Application["observe"]>>;
