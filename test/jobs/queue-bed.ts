import { onTestFinished, vi } from "vitest";
import { type JobAttempt, type JobHandler, queue, type WorkOptions } from "../../src/jobs/index.ts";
import { type SimulatedCluster, simulate } from "../../src/testing/index.ts";

/** A queue on a simulated cluster. Keep it small: the simulator's model scans all keys at each step. */
export class QueueBed {
  readonly client;
  readonly jobs;
  /** What `onError` has reported. */
  readonly failures: { error: unknown; job: JobAttempt<unknown> }[] = [];

  readonly cluster: SimulatedCluster;

  constructor(cluster: SimulatedCluster) {
    this.cluster = cluster;
    this.client = cluster.client();
    this.jobs = queue(this.client, "q");
  }

  get now(): number {
    return this.cluster.clock.nowMs();
  }

  /** Starts a worker with a client of its own, like another process. */
  work(
    handler: JobHandler<unknown, unknown>,
    options: WorkOptions<unknown> & { at?: number } = {},
  ) {
    const { at = 0, ...rest } = options;
    const client = this.cluster.client({ at });
    const onError = (error: unknown, job: JobAttempt<unknown>) =>
      this.failures.push({ error, job });
    return Object.assign(queue(client, "q").work(handler, { onError, ...rest }), { client });
  }

  /** Waits until no job is left to run. */
  async drained(withinMs = 120_000): Promise<void> {
    for (const endMs = this.now + withinMs; ; await this.cluster.advance(250)) {
      const counts = await this.jobs.counts();
      if (counts.waiting + counts.delayed + counts.active === 0) return;
      if (this.now > endMs) throw new Error(`the queue did not drain: ${JSON.stringify(counts)}`);
    }
  }

  /** The queue's keys without their prefix, apart from its history. */
  async keys(): Promise<string[]> {
    const prefix = "_coordination/jobs/q/";
    const { entries } = await this.client.range({ prefix }, { keysOnly: true });
    const keys = entries.map(({ key }) => Buffer.from(key).toString().slice(prefix.length));
    return keys.filter((key) => !key.startsWith("history/"));
  }
}

export function withQueue(test: (bed: QueueBed) => Promise<void>, nodes = 1) {
  const options = { seed: 1, nodes, electionTimeoutMs: 200, segmentBytes: 4 * 1024 * 1024 };
  return async () => void (await simulate(options, (cluster) => test(new QueueBed(cluster))));
}

/** Like `withQueue`, and collects the process warnings. */
export function withWarnings(test: (bed: QueueBed, warnings: string[]) => Promise<void>) {
  return withQueue((bed) => {
    const warnings: string[] = [];
    const spy = vi.spyOn(process, "emitWarning").mockImplementation((warning) => {
      warnings.push(String(warning));
    });
    onTestFinished(() => spy.mockRestore());
    return test(bed, warnings);
  });
}

export const CLUSTER_FAULTS = [
  "crash",
  "clusterCrash",
  "pause",
  "partition",
  "messageLoss",
  "messageDuplication",
  "messageDelay",
  "slowDisk",
] as const;

export const forever = () => new Promise<never>(() => undefined);
export const numbers = (count: number) => Array.from({ length: count }, (_, at) => at);

/** Returns a client whose date is `skewMs` ahead. */
export function skewedClient(cluster: SimulatedCluster, skewMs: number) {
  const { clock } = cluster;
  // A client keeps the clock that the cluster has when it is made.
  Reflect.set(cluster, "clock", {
    // Each clock makes its ids unique by the time at which it first does so.
    nowMs: (
      (offsetMs) => () =>
        clock.nowMs() + offsetMs
    )(cluster.random.between(0, 1e6)),
    wallMs: () => clock.wallMs() + skewMs,
    setTimer: clock.setTimer.bind(clock),
    defer: clock.defer.bind(clock),
  });
  const client = cluster.client();
  Reflect.set(cluster, "clock", clock);
  return client;
}
