import { MemoryStore, rateLimit } from "express-rate-limit";
import * as fc from "fast-check";
import { afterAll, describe, expect, it } from "vitest";
import {
  centuryMs,
  collectWarnings,
  expectSameResults,
  fakeDate,
  minuteMs,
  oddNames,
  operation,
} from "../../../test/adapters/differential.ts";
import { type Middleware, TestApps } from "../../../test/adapters/test-apps.ts";
import { testEngine } from "../../../test/adapters/test-engine.ts";
import { StoreBed } from "../../../test/coordination/bed/index.ts";
import { EmbeddedEngine } from "../../index.ts";
import { rateLimitStore } from "./index.ts";

const engine = await testEngine();
const { client } = engine;
const apps = new TestApps();
afterAll(() => apps.close());

function storeOf(prefix: string, windowMs = 60_000) {
  const store = rateLimitStore(client, { prefix });
  store.init({ windowMs });
  return store;
}

describe("rateLimitStore", () => {
  it("gives each concurrent hit from several processes a unique count", async () => {
    const stores = [storeOf("many/"), storeOf("many/"), storeOf("many/")];
    const counted = await Promise.all(
      Array.from({ length: 300 }, (_, at) => stores[at % 3]!.increment("::1")),
    );
    const hits = counted.map(({ totalHits }) => totalHits).sort((a, b) => a - b);
    expect(hits).toEqual(Array.from({ length: 300 }, (_, at) => at + 1));
    expect(new Set(counted.map(({ resetTime }) => resetTime.getTime())).size).toBe(1);
  });

  it("decrements, reads and resets the count of one client or all clients", async () => {
    const store = storeOf("some/");
    for (let hit = 0; hit < 3; hit++) await store.increment("a/ä");
    await store.decrement("a/ä");
    await store.decrement("nobody");
    expect(await store.get("a/ä")).toMatchObject({ totalHits: 2 });
    expect(await store.increment("a/ä")).toMatchObject({ totalHits: 3 });
    await store.increment("b");
    await store.resetKey("a/ä");
    expect([await store.get("a/ä"), (await store.get("b"))?.totalHits]).toEqual([undefined, 1]);
    await store.resetAll();
    expect(await engine.keys("some/")).toEqual([]);
  });

  it.each(["", "soon"])("warns when it replaces a window whose end is %o", async (end) => {
    const prefix = engine.newPrefix();
    const store = storeOf(prefix);
    await store.increment("a");
    await client.put(`${prefix}end/a`, end);
    const warnings = collectWarnings();
    expect(await store.increment("a")).toMatchObject({ totalHits: 1 });
    expect(await store.increment("a")).toMatchObject({ totalHits: 2 });
    expect(warnings).toEqual([expect.stringContaining(`${prefix}end/a does not hold a time`)]);
  });

  it("resets the count one window after the first hit, regardless of later hits", async () => {
    const advanceDate = fakeDate();
    const bed = new StoreBed();
    const bedClient = bed.client();
    const store = rateLimitStore(bedClient, { prefix: "time/" });
    store.init({ windowMs: 1_000 });
    const hitAfter = async (ms: number) => {
      advanceDate(ms);
      await bed.clock.advance(ms);
      const hit = store.increment("k");
      await bed.clock.advance(20);
      return (await hit).totalHits;
    };
    expect([await hitAfter(0), await hitAfter(500), await hitAfter(400)]).toEqual([1, 2, 3]);
    expect([await hitAfter(200), await hitAfter(0)]).toEqual([1, 2]);
    // Both of a client's keys expire together, so no transaction needs a retry.
    expect(bedClient.calls).toEqual(["txn", "txn", "txn", "txn", "txn"]);
  });

  it("restarts the count when either the hit-count key or the window-end key is missing", async () => {
    const store = storeOf("half/");
    for (const key of ["hits/k", "end/k"]) {
      for (let hit = 0; hit < 3; hit++) await store.increment("k");
      await client.delete(`half/${key}`);
      expect(await store.increment("k")).toMatchObject({ totalHits: 1 });
      await store.resetKey("k");
    }
  });

  it("enforces one limit across all processes of an app", async () => {
    const processes = [1, 2].map(() => {
      const limiter = rateLimit({
        ...{
          windowMs: 60_000,
          limit: 2,
          store: rateLimitStore(client, { prefix: "app/" }),
          validate: false,
        },
        keyGenerator: () => "::1",
        handler: (_, response) => void Object.assign(response, { statusCode: 429 }).end("wait"),
      });
      return apps.serve(limiter as unknown as Middleware, (_, response) => response.end("ok"));
    });
    const [one, two] = await Promise.all(processes);
    const answers = [await one!("/"), await two!("/"), await one!("/"), await two!("/")];
    expect(answers.map(({ text }) => text)).toEqual(["ok", "ok", "wait", "wait"]);
  });
});

describe("rateLimitStore and MemoryStore", () => {
  type Store = Pick<MemoryStore, "get" | "increment" | "decrement" | "resetKey" | "resetAll">;

  it("give the same results", async () => {
    const key = fc.constantFrom("k", "k", "k", "k", "", undefined as never, ...oddNames);
    const increment = operation("increment", [key], (store: Store, key) => store.increment(key));
    await expectSameResults<Store, number>({
      settings: fc.constantFrom(minuteMs, (10 * minuteMs) / 7, 15 * minuteMs, centuryMs),
      // Sets the window without `init`, which would start a timer.
      create: (windowMs) => [
        storeOf(engine.newPrefix(), windowMs),
        Object.assign(new MemoryStore(), { windowMs }),
      ],
      operations: [
        increment,
        increment,
        operation("get", [key], (store, key) => store.get(key)),
        operation("decrement", [key, fc.nat(3)], async (store, key, times) => {
          // MemoryStore starts a window for a client that has none.
          if (await store.get(key))
            await Promise.all(Array.from({ length: times }, () => store.decrement(key)));
          return await store.increment(key);
        }),
        operation("resetKey", [key], (store, key) => store.resetKey(key)),
        operation("resetAll", [fc.nat(3)], (store, skip) => skip || store.resetAll()),
      ],
    });
  });

  it("continues a window of 0.2.0, and ends it on time although its keys remain", async () => {
    const advance = fakeDate();
    const prefix = engine.newPrefix();
    await client.put(`${prefix}hits/k`, "", { ttlMs: minuteMs });
    await client.put(`${prefix}end/k`, String(Date.now() + minuteMs), { ttlMs: minuteMs });
    const store = storeOf(prefix);
    expect(await store.increment("k")).toMatchObject({ totalHits: 2 });
    advance(minuteMs);
    const counted = await Promise.all([1, 2, 3].map(() => store.increment("k")));
    expect(counted.map(({ totalHits }) => totalHits).sort()).toEqual([1, 2, 3]);
  });

  it.each([
    { windowMs: "60000", resetMs: Date.parse("2020-01-01T00:01Z") },
    { windowMs: Number.POSITIVE_INFINITY, resetMs: 8.64e15 },
  ])("accepts a windowMs of $windowMs", async ({ windowMs, resetMs }) => {
    fakeDate();
    const store = storeOf(engine.newPrefix(), windowMs as number);
    await store.increment("k");
    expect(await store.increment("k")).toEqual({ totalHits: 2, resetTime: new Date(resetMs) });
  });

  it.each([0, -1, null, Number.NaN, "1m"])("rejects a windowMs of %o", async (windowMs) => {
    const store = rateLimitStore(client, { prefix: engine.newPrefix() });
    const message = "windowMs must be a number of milliseconds, 1 or more";
    expect(() => store.init({ windowMs: windowMs as number })).toThrow(message);
    await expect(store.increment("k")).rejects.toThrow(message);
  });

  it("has no count in a store that was never written to", async () => {
    await using own = await EmbeddedEngine.startInMemory();
    expect(await rateLimitStore(own.client()).get("k")).toBeUndefined();
  });

  it("resets only its own counts", async () => {
    const stores = ["own", "own2", "own/login/"].map((prefix) => storeOf(prefix));
    for (const store of stores) await store.increment("k");
    await stores[0]!.resetAll();
    const counts = await Promise.all(
      stores.map(async (store) => (await store.get("k"))?.totalHits),
    );
    expect(counts).toEqual([undefined, 1, 1]);
  });

  it.each([
    { name: "different windows", second: { windowMs: 2 * minuteMs }, hits: 1, warnings: 1 },
    { name: "different limits", second: { limit: 9 }, hits: 1, warnings: 1 },
    { name: "the same settings", second: {}, hits: 2, warnings: 1 },
    { name: "one prefix and window", prefix: "p/", second: { limit: 9 }, hits: 2, warnings: 0 },
    {
      name: "one prefix, but two windows",
      prefix: "p/",
      second: { windowMs: 2 * minuteMs },
      hits: 1,
      warnings: 1,
    },
  ])("counts $hits for the second of two limiters with $name", async (given) => {
    const warnings = collectWarnings();
    await using own = await EmbeddedEngine.startInMemory();
    const counts: number[] = [];
    for (const settings of [{}, given.second]) {
      const store = rateLimitStore(own.client(), given.prefix ? { prefix: given.prefix } : {});
      rateLimit({ windowMs: minuteMs, limit: 3, store, ...settings });
      counts.push((await store.increment("k")).totalHits);
    }
    expect([counts, warnings.length]).toEqual([[1, given.hits], given.warnings]);
  });
});
