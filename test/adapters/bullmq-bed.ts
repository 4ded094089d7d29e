import {
  FlowProducer,
  type Processor,
  Queue,
  setDefaultBackendFactory,
  Worker,
  type WorkerOptions,
} from "bullmq";
import { onTestFinished, vi } from "vitest";
import {
  bullmqBackend,
  inspectQueue,
  type QueueInspector,
} from "../../src/adapters/bullmq/index.ts";
import { EngineError } from "../../src/base/errors.ts";
import type { AbstractKvClient } from "../../src/client/api/kv/abstract-kv-client.ts";
import { clientStore } from "../../src/console/store/client-store.ts";
import { StoreClient } from "../../src/console/store/store-client.ts";
import { EmbeddedEngine } from "../../src/index.ts";

const connection = {};
const readingCalls: readonly unknown[] = [
  "status",
  "list",
  "inspect",
  "history",
  "failures",
  "search",
];

/** The BullMQ queue `mails` on an in-memory engine, for one test. */
export async function bullmqBed(settings?: Parameters<typeof EmbeddedEngine.startInMemory>[0]) {
  const engine = await EmbeddedEngine.startInMemory(settings);
  const client = engine.client();
  const opened: { close(force?: boolean): Promise<void> }[] = [];
  const closedLater = <T extends (typeof opened)[number]>(one: T): T => {
    opened.push(one);
    return one;
  };
  setDefaultBackendFactory(bullmqBackend(client));
  onTestFinished(async () => {
    await Promise.all(opened.map((one) => one.close(true)));
    await engine.close();
    setDefaultBackendFactory();
  });
  const store = clientStore(client as AbstractKvClient);
  const carry = () => Promise.reject(new EngineError("PERMISSION_DENIED", "may only read"));
  /** Makes each call as the console does: with a new client, which for reads cannot write. */
  const inspector = (name: string) =>
    new Proxy({} as Required<QueueInspector>, {
      get:
        (_, call) =>
        async (...given: unknown[]) => {
          const own = new StoreClient(readingCalls.includes(call) ? { ...store, carry } : store);
          try {
            return await Reflect.get(inspectQueue(own, name), call)(...given);
          } finally {
            await own.close();
          }
        },
    });
  const queue = closedLater(new Queue("mails", { connection }));
  await queue.waitUntilReady();
  return {
    engine,
    client,
    store,
    queue,
    closedLater,
    inspector,
    mails: inspector("mails"),
    flows: () => closedLater(new FlowProducer({ connection })),
    /** Starts a worker, and waits until it has registered. */
    async work(processor: Processor | null, options: Partial<WorkerOptions> = {}, name = "mails") {
      const worker = closedLater(new Worker(name, processor, { connection, ...options }));
      await worker.waitUntilReady();
      return worker;
    },
    addMany: (count: number, opts = {}) =>
      queue.addBulk(Array.from({ length: count }, (_, data) => ({ name: "mail", data, opts }))),
  };
}

/** Resolves once the worker has emitted `event` that many times. */
export function emitted(worker: Worker, event: "active" | "completed" | "failed", count = 1) {
  let left = count;
  return new Promise<void>((resolve, reject) => {
    worker.on("error", reject).on(event, () => --left === 0 && resolve());
  });
}

/** Moves `Date` forward, and stops it there for the rest of the test. */
export function moveDate(ms: number): void {
  onTestFinished(() => void vi.useRealTimers());
  vi.setSystemTime(Date.now() + ms);
}
