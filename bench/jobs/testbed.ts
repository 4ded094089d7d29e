import { chmodSync, mkdtempSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { startPostgres } from "../peers/postgres-server.ts";
import { startValkey } from "../peers/valkey-server.ts";
import type { WorkSettings } from "./bench-queue.ts";
import type { Store } from "./job-calls.ts";
import { JobChild } from "./job-child.ts";
import type { JobContext } from "./job-rows.ts";
import type { Subject } from "./subjects.ts";

const pollMs = 50;
/** Long enough for BullMQ on Valkey to find a stalled job. */
const waitMsMax = 120_000;

/** One subject's store and the processes that use it. Disposing of it ends them all. */
export class Testbed implements AsyncDisposable {
  readonly subject: Subject;
  readonly #context: JobContext;
  readonly #label: string;
  readonly #folder: string;
  readonly #processes: JobChild[] = [];
  #server: AsyncDisposable | undefined;
  #store: Store;

  /** `label` starts the names of the processes and of their CPU profiles. */
  constructor(context: JobContext, subject: Subject, label: string) {
    this.subject = subject;
    this.#context = context;
    this.#label = `${label} ${subject}`;
    this.#folder = mkdtempSync(join(context.folder, "store-"));
    const checkout = subject === "baseline" ? context.baseline : undefined;
    this.#store = { kind: "directory", dataDir: this.#folder, mayHost: false, checkout };
  }

  /** Whether the store is d-engine. Valid once it has started. */
  get isOurs(): boolean {
    return this.#store.kind === "directory";
  }

  /** Starts the store in a process of its own. Returns the host, or a client of a peer. */
  async startStore(): Promise<JobChild> {
    const { subject } = this;
    if (subject === "BullMQ on Valkey" || subject === "BullMQ on Valkey, everysec") {
      const appendfsync = subject === "BullMQ on Valkey" ? "always" : "everysec";
      const valkey = await startValkey(this.#folder, { appendfsync, hz: 100 });
      this.#server = valkey;
      this.#store = { kind: "valkey", port: valkey.port };
    } else if (subject === "pg-boss" || subject === "OpenWorkflow") {
      // Postgres may run as another user.
      chmodSync(this.#folder, 0o755);
      const postgres = await startPostgres(join(this.#folder, "postgres"));
      this.#server = postgres;
      this.#store = { kind: "postgres", url: postgres.defaultUrl };
    } else if (subject === "plainjob on SQLite")
      this.#store = { kind: "sqlite", folder: this.#folder };
    return await this.start("host", { mayHost: true });
  }

  /** Starts a process that has the queue open. */
  async start(role: string, { mayHost = false } = {}): Promise<JobChild> {
    const child = this.#fork(role);
    const store = this.#store;
    await child.call("join", store.kind === "directory" ? { ...store, mayHost } : store);
    await child.call("open", this.subject, this.#context.load ?? "plain");
    return child;
  }

  startWorkers(count: number): Promise<JobChild[]> {
    return Promise.all(Array.from({ length: count }, (_, at) => this.start(`worker ${at + 1}`)));
  }

  #fork(role: string): JobChild {
    const child = new JobChild(`${this.#label} ${role}`, this.#context.profileDir);
    this.#processes.push(child);
    return child;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // The store ends last, so that no other process reports its loss.
    for (const child of this.#processes.reverse()) await child.end();
    await this.#server?.[Symbol.asyncDispose]();
  }
}

/** Runs `measure` with one testbed per subject, and ends them afterwards. */
export async function withTestbeds<Result>(
  context: JobContext,
  subjects: readonly Subject[],
  label: string,
  measure: (testbeds: readonly Testbed[]) => Promise<Result>,
): Promise<Result> {
  const testbeds = subjects.map((subject) => new Testbed(context, subject, label));
  try {
    return await measure(testbeds);
  } finally {
    await Promise.all(testbeds.map((testbed) => testbed[Symbol.asyncDispose]()));
  }
}

/** Waits until the workers have started `count` jobs in total. */
export async function untilRun(workers: readonly JobChild[], count: number): Promise<void> {
  const untilMs = performance.now() + waitMsMax;
  for (;;) {
    const ran = sum(await Promise.all(workers.map((worker) => worker.call("runCount"))));
    if (ran >= count) return;
    if (performance.now() > untilMs) {
      throw new Error(`${workers[0]?.name}: only ${ran} of ${count} jobs ran in ${waitMsMax} ms`);
    }
    await delay(pollMs);
  }
}

/** Starts the workers, calls `meanwhile`, and stops them when they have run `count` jobs. */
export async function runJobs(
  workers: readonly JobChild[],
  settings: WorkSettings,
  count: number,
  meanwhile?: () => Promise<unknown>,
) {
  await Promise.all(workers.map((worker) => worker.call("work", settings)));
  await meanwhile?.();
  await untilRun(workers, count);
  const reports = await Promise.all(workers.map((worker) => worker.call("stop")));
  return { runs: reports.flat() };
}

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
