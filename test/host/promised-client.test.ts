import { AsyncLocalStorage } from "node:async_hooks";
import { globSync } from "node:fs";
import { IncomingMessage, ServerResponse } from "node:http";
import { Socket } from "node:net";
import { join } from "node:path";
import { promisify } from "node:util";
import * as bullmq from "bullmq";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { EngineError } from "../../src/base/errors.ts";
import type { EngineClient } from "../../src/client/index.ts";
import { CopyGroup } from "../../src/coordination/internal/copy-group.ts";
import { EARLY_CALLS_MAX } from "../../src/coordination/promised/start-gate.ts";
import { EmbeddedEngine } from "../../src/index.ts";

const source = join(import.meta.dirname, "..", "..", "src");
const modules = [
  "coordination/index.ts",
  "jobs/index.ts",
  "host/console.ts",
  ...globSync("adapters/*/index.ts", { cwd: source }),
];
const api = Object.assign(
  {},
  ...(await Promise.all(modules.map((file) => import(join(source, file))))),
);

type Client = Promise<EngineClient>;

/** An engine whose promises resolve when the test calls `open`. */
async function starting(settings = {}) {
  const engine = await EmbeddedEngine.startInMemory(settings);
  onTestFinished(() => engine.close());
  const client = engine.client();
  let open!: () => void;
  let fail!: (error: unknown) => void;
  const opened = new Promise<void>((resolve, reject) => {
    [open, fail] = [resolve, reject];
  });
  return { engine, client, open, fail, opened, promise: opened.then(() => client) };
}

function warnings() {
  const spy = vi.spyOn(process, "emitWarning").mockImplementation(() => undefined);
  onTestFinished(() => spy.mockRestore());
  return () => spy.mock.calls.map(([message]) => String(message));
}

const orThrow = (error: unknown) => (error === undefined ? undefined : Promise.reject(error));
const first = async (stream: AsyncIterable<unknown>) => {
  for await (const item of stream) return item;
};
const released = async (lock: { release(): Promise<unknown> }) =>
  Boolean(await lock.release().then(() => lock));

/** Each use gives `expected` once the client exists, and rejects with the error of a failed start. */
const uses: Record<string, [use: (client: Client) => Promise<unknown>, expected: unknown]> = {
  acquireLock: [(c) => api.acquireLock(c, "a").then(released), true],
  barrier: [(c) => api.barrier(c, "a", 1).wait(), undefined],
  breakLock: [(c) => api.breakLock(c, "a"), undefined],
  channel: [(c) => api.channel(c, "a").publish(1), 0],
  counter: [(c) => api.counter(c, "a").add(2), 2],
  discover: [(c) => api.discover(c, "a").ready(), expect.any(Number)],
  elect: [async (c) => (await api.elect(c, "a")).token, expect.any(Number)],
  listLocks: [(c) => api.listLocks(c), { locks: [], more: false }],
  listSchedules: [(c) => api.listSchedules(c), { schedules: [], more: false }],
  map: [(c) => api.map(c, "a/").set("b", 1), expect.any(Number)],
  observe: [(c) => first(api.observe(c, "a")), undefined],
  once: [(c) => api.once(c, "a", () => 7), 7],
  onlyOne: [
    (c) => new Promise((resolve, onError) => api.onlyOne(c, "a", resolve, { onError })(7)),
    7,
  ],
  records: [(c) => api.records(c, "a/").update("b", () => 7), 7],
  register: [async (c) => (await api.register(c, "a", "b", 1)).close(), undefined],
  runAsLeader: [(c) => api.runAsLeader(c, "a", () => 7), 7],
  runScheduleNow: [async (c) => (await api.runScheduleNow(c, "a")).reason, "notFound"],
  schedule: [
    (c) =>
      new Promise((resolve, onError) => {
        api.schedule(c, "a", "* * * * * *", () => resolve(7), { onError });
      }),
    7,
  ],
  semaphore: [(c) => api.semaphore(c, "a", 2).withPermit(() => 7), 7],
  transact: [(c) => api.transact(c, () => 7), 7],
  tryLock: [(c) => api.tryLock(c, "a").then(released), true],
  withLock: [(c) => api.withLock(c, "a", () => 7), 7],
  queue: [
    async (c) => {
      const jobs = api.queue(c, "a");
      jobs.work(({ data }) => data + 1);
      return await jobs.result((await jobs.add(6)).id);
    },
    7,
  ],
  bullmqBackend: [
    async (c) => {
      const jobs = new bullmq.Queue("a", { connection: {} }, api.bullmqBackend(c));
      onTestFinished(() => jobs.close());
      return (await jobs.on("error", () => undefined).add("b", {})).id;
    },
    "1",
  ],
  createAdapter: [
    async (c) => {
      let failure: unknown;
      const adapterOf = api.createAdapter(c, { onError: (error) => (failure = error) });
      const adapter = adapterOf({ name: "/", server: { opts: {} } });
      await adapter.init();
      await adapter.close();
      return await orThrow(failure);
    },
    undefined,
  ],
  inspectQueue: [(c) => api.inspectQueue(c, "a").inspect("1"), undefined],
  keyvStore: [(c) => api.keyvStore(c).set("a", "b"), true],
  rateLimiter: [
    async (c) =>
      (await api.rateLimiter(c, { points: 3, duration: 0 }).consume("a")).remainingPoints,
    2,
  ],
  rateLimitStore: [async (c) => (await api.rateLimitStore(c).increment("a")).totalHits, 1],
  redisClass: [async (c) => await new (api.redisClass(c))().incr("a"), 1],
  Redlock: [(c) => new api.Redlock([c]).using(["a"], 10_000, () => 7), 7],
  runCoordinator: [(c) => api.runCoordinator(c).shouldRun("a", 1_000), true],
  sessionStore: [
    (c) => {
      const store = api.sessionStore(c);
      return promisify(store.length.bind(store))();
    },
    0,
  ],
  throttlerStorage: [
    async (c) => (await api.throttlerStorage(c).increment("a", 1_000, 1, 0, "b")).totalHits,
    1,
  ],
  unstorageDriver: [(c) => api.unstorageDriver(c).getItem("a"), null],
};

/** The same for the exports that take an engine. */
const usesOfEngine: Record<string, [use: (engine: unknown) => Promise<unknown>, unknown]> = {
  checkHealth: [async (e) => (await api.checkHealth(e)).problems, []],
  jobMetrics: [(e) => api.jobMetrics(e), expect.any(String)],
  consoleFetchHandler: [
    async (e) => {
      let logged: unknown;
      const logger = { error: (_: string, { error }) => (logged = error) };
      const serve = api.consoleFetchHandler(e, { logger });
      const { status } = await serve(new Request("http://localhost/missing"));
      return (await orThrow(logged)) ?? status;
    },
    404,
  ],
  consoleHandler: [
    (e) =>
      new Promise((resolve, reject) => {
        const request = new IncomingMessage(new Socket());
        request.url = "/missing";
        const logger = { error: (_: string, { error }) => reject(error) };
        api.consoleHandler(e, { logger })(request, new ServerResponse(request), () => resolve(7));
      }),
    7,
  ],
};

it("lists every export that takes a client or an engine", () => {
  const madeByFactories = [
    "Barrier",
    "Channel",
    "Counter",
    "LiveMap",
    "Lock",
    "Queue",
    "Registration",
  ];
  const startTheEngine = ["EngineModule", "enginePlugin"];
  const functions = Object.keys(api).filter(
    (name) => typeof api[name] === "function" && !(api[name].prototype instanceof Error),
  );
  expect(functions.sort()).toEqual(
    [...Object.keys({ ...uses, ...usesOfEngine }), ...madeByFactories, ...startTheEngine].sort(),
  );
});

describe.each([
  ...Object.entries(uses).map(([name, use]) => [name, "client", ...use] as const),
  ...Object.entries(usesOfEngine).map(([name, use]) => [name, "engine", ...use] as const),
])("%s with a promise", (name, takes, use, expected) => {
  it("waits for the start, and also works after it", async () => {
    for (const isLate of [false, true]) {
      const start = await starting();
      const promise = start.opened.then(() => start[takes]) as Client;
      const early = isLate ? api.jobMetrics(promise).catch(String) : use(promise);
      if (isLate) api.records(promise, "opens-the-gate/");
      start.open();
      await early;
      expect(await (isLate ? use(promise) : early)).toEqual(expected);
    }
  });

  it("fails with the error of the start, before and after it", async () => {
    warnings();
    const error = new Error("the directory is locked");
    const promise = Promise.reject(error);
    // A handler reports to its logger, which gets a copy.
    const isSame = (given: Error) =>
      /Handler$/.test(name) ? given.stack === error.stack : given === error;
    await expect(use(promise)).rejects.toSatisfy(isSame);
    await expect(use(promise)).rejects.toSatisfy(isSame);
  });

  it("refuses a promise of something else", async () => {
    warnings();
    await expect(use(Promise.resolve({} as never))).rejects.toMatchObject({
      code: "INVALID_REQUEST",
      message: expect.stringContaining("connect()"),
    });
  });
});

describe("calls before the start", () => {
  it("write in call order, across adapters and the moment of the start", async () => {
    const { client, promise, open } = await starting();
    const [cache, storage] = [api.keyvStore(promise), api.unstorageDriver(promise)];
    const [users, flags] = [api.records(promise, "users/"), api.map(promise, "flags/")];
    const sessions = api.sessionStore(promise);
    const keys: string[] = [];
    const write = (at: string) => {
      keys.push(...["keyv", "users", "session", "flags", "unstorage"].map((one) => `${one}/${at}`));
      return Promise.all([
        cache.set(at, "1"),
        users.put(at, 1),
        promisify(sessions.set.bind(sessions))(at, { cookie: {} }),
        flags.set(at, 1),
        storage.setItem(at, "1"),
      ]);
    };
    const writes = [write("a"), write("b")];
    open();
    await promise;
    keys.push("direct");
    await Promise.all([...writes, client.put("direct", "1"), write("c")]);
    const { entries } = await client.range({ prefix: "" });
    const sorted = entries.toSorted((a, b) => a.createRevision - b.createRevision);
    expect(sorted.map(({ key }) => Buffer.from(key).toString())).toEqual(keys);
  });

  it("store their data as it was at the call", async () => {
    const { promise, open } = await starting();
    class Price {
      #cents = 1;
      raise = () => this.#cents++;
      toJSON() {
        return this.#cents;
      }
    }
    const [orders, jobs] = [api.records(promise, "orders/"), api.queue(promise, "jobs")];
    const order = { items: ["a"], price: new Price(), at: new Date(0) };
    const expected = JSON.parse(JSON.stringify(order));
    const calls = [orders.put("a", order), jobs.add(order, { id: "a" })];
    const lossy = jobs.add({ seen: new Set([1]) });
    order.items.push("b");
    order.price.raise();
    order.at.setTime(1);
    open();
    await expect(lossy).rejects.toThrow("of type Set");
    await Promise.all(calls);
    expect([await orders.get("a"), (await jobs.get("a")).data]).toEqual([expected, expected]);
  });

  it("end with their signal or timeout, and then have no effect", async () => {
    const { promise, open } = await starting();
    const users = api.records(promise, "users/");
    const stop = new AbortController();
    const { signal } = stop;
    const calls = [
      users.put("a", 1, { signal }),
      first(users.watch({ signal })),
      api.withLock(promise, "a", () => users.put("b", 1), { signal }),
    ];
    stop.abort("enough");
    for (const call of calls) await expect(call).rejects.toBe("enough");
    await expect(users.put("c", 1, { signal })).rejects.toBe("enough");
    const late = { code: "WAIT_TIMEOUT", outcome: "rejected" };
    await expect(users.put("d", 1, { timeoutMs: 1 })).rejects.toMatchObject(late);
    await expect(api.map(promise, "users/").set("e", 1, { timeoutMs: 1 })).rejects.toMatchObject(
      late,
    );
    open();
    expect((await users.list()).entries).toEqual([]);
  });

  it("count the wait against timeoutMs", async () => {
    const { client, promise, open } = await starting();
    const get = vi.spyOn(client, "get");
    const users = api.records(promise, "users/");
    const reading = users.get("a", { timeoutMs: 60_000 });
    await expect(users.get("a", { timeoutMs: 5 })).rejects.toThrow("did not start in 5 ms");
    open();
    await reading;
    expect(get.mock.calls[0][1].timeoutMs).toBeLessThan(59_999);
  });

  it("are limited in number", async () => {
    const { promise } = await starting();
    const store = api.unstorageDriver(promise);
    for (let count = 1; count < EARLY_CALLS_MAX; count++) store.dispose();
    await expect(store.getItem("a")).rejects.toMatchObject({ code: "RATE_LIMITED" });
  });

  it("keep the caller's async context", async () => {
    const { promise, open } = await starting();
    const context = new AsyncLocalStorage();
    onTestFinished(() => context.disable());
    const call = () => api.transact(promise, () => context.getStore());
    const calls = [context.run("a", call), context.run("b", call)];
    open();
    expect(await Promise.all(calls)).toEqual(["a", "b"]);
  });

  it("open a stream in its turn, unless it was closed", async () => {
    const { promise, open } = await starting();
    const users = api.records(promise, "users/");
    const [watch, dropped] = [users.watch(), users.watch()];
    const waiting = dropped.next();
    await dropped.return();
    expect(await waiting).toEqual({ done: true, value: undefined });
    const put = users.put("a", 1);
    open();
    const [revision] = await Promise.all([watch.ready(), put]);
    expect(revision).toBeTypeOf("number");
    expect(await first(watch)).toMatchObject({ kind: "put", key: "a" });
  });

  it("configure the real adapter", async () => {
    warnings();
    const { client, promise, open } = await starting();
    const cache = Object.assign(api.keyvStore(promise), { namespace: "shop" });
    const limiters = [api.rateLimitStore(promise), api.rateLimitStore(promise)];
    for (const [at, store] of limiters.entries()) store.init({ windowMs: 60_000, limit: at + 1 });
    expect(() => api.rateLimitStore(promise).init({ windowMs: 0 })).toThrow("windowMs");
    const calls = [client.put("keyv/other:a", "1"), cache.set("shop:a", "1"), cache.clear()];
    const hits = limiters.map((store) => store.increment("a"));
    open();
    await Promise.all(calls);
    expect([cache.namespace, await client.getString("keyv/other:a")]).toEqual(["shop", "1"]);
    expect((await Promise.all(hits)).map(({ totalHits }) => totalHits)).toEqual([1, 1]);
    expect(limiters[1].prefix).toBe("rate-limit/2-per-60000ms/");
  });

  it("check their arguments at once", async () => {
    const { promise } = await starting();
    expect(() => api.schedule(promise, "a", "often", String)).toThrow("cron expression");
    expect(() => api.queue(promise, "a").work(String, { concurrency: 0 })).toThrow("concurrency");
    expect(() => api.semaphore(promise, "a", 0)).toThrow(EngineError);
    expect(() => api.onlyOne(promise, "a", String, { withinMs: 0 })).toThrow("withinMs");
    expect(api.queue(promise, "a")).toBeInstanceOf(api.Queue);
  });

  it("explain a promise of the engine", async () => {
    const { engine } = await starting();
    await expect(api.keyvStore(Promise.resolve(engine)).get("a")).rejects.toThrow(
      "got a promise of an engine; pass promise.then((engine) => engine.client())",
    );
  });
});

describe("work that was started before the start", () => {
  const work = (promise: Client, handler: (job: never) => unknown = String) => ({
    worker: api.queue(promise, "jobs").work(handler),
    nightly: api.schedule(promise, "nightly", "0 3 * * *", String),
  });

  it("follows skipTime, uses the engine's logger, and ends with the engine", async () => {
    const warn = vi.fn();
    const logger = { debug: String, info: String, warn, error: warn };
    const { engine, client, promise, open } = await starting({ logger });
    let closing: Promise<void> | undefined;
    const { worker, nightly } = work(promise, async () => {
      closing = engine.close();
      await client.put("finished", "1");
      throw new Error("declined");
    });
    expect(nightly.next.getUTCHours()).toBe(3);
    const adding = api.queue(promise, "jobs").add(1, { delayMs: 3_600_000 });
    open();
    await adding;
    await engine.skipTime(3_600_000);
    await worker.closed;
    await closing;
    expect(warn.mock.calls.join()).toContain("declined");
    expect([worker.stats.failed, nightly.ended.aborted]).toEqual([1, true]);
  });

  it("never starts if it was closed", async () => {
    const { client, promise, open } = await starting();
    const { worker, nightly } = work(promise);
    await Promise.all([worker.close(), nightly.close(), worker.closed]);
    const [watch, grantLease] = [vi.spyOn(client, "watch"), vi.spyOn(client, "grantLease")];
    open();
    await api.records(promise, "a/").put("a", 1);
    expect([watch.mock.calls, grantLease.mock.calls]).toEqual([[], []]);
    expect((await api.listSchedules(client)).schedules).toEqual([]);
  });

  it("belongs to the background work that has started it", async () => {
    const { promise, open } = await starting();
    const group = new CopyGroup();
    let started!: ReturnType<typeof work>;
    await group.collect(() => {
      started = work(promise);
    });
    open();
    await promise;
    await group.stop(new EngineError("CLOSED", "replaced"), 1_000);
    expect(started.nightly.ended.reason?.message).toBe("replaced");
    expect(await started.worker.closed).toBeUndefined();
  });

  it("reports a failed start", async () => {
    const warned = warnings();
    const { promise, fail } = await starting();
    const { worker, nightly } = work(promise);
    const count = api.counter(promise, "a");
    const backend = api.bullmqBackend(promise);
    const other = new bullmq.Worker("a", async () => 1, { connection: {} }, backend);
    const emitted = new Promise((resolve) => other.on("error", resolve));
    const error = new Error("locked");
    fail(error);
    expect([await worker.closed, nightly.ended.reason]).toEqual([error, error]);
    expect(await emitted).toBe(error);
    expect(warned()).toEqual([
      'queue "jobs": a worker could not start: "locked"',
      expect.stringMatching(/^schedule "nightly": stopped .*locked/),
    ]);
    await Promise.all([count.close(), other.close()]);
  });
});
