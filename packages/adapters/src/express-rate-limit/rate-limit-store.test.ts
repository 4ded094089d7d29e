import { rateLimit } from "express-rate-limit";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { StoreBed } from "../../../coordination/test/bed/index.js";
import { type Middleware, TestApps } from "../../test/test-apps.js";
import { testEngine } from "../../test/test-engine.js";
import { rateLimitStore } from "./index.js";

const engine = testEngine();
const { client } = engine;
const apps = new TestApps();
beforeAll(() => engine.start());
afterAll(() => {
  apps.close();
  return engine.close();
});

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

  it("resets the count one window after the first hit, regardless of later hits", async () => {
    const bed = new StoreBed();
    const bedClient = bed.client();
    const store = rateLimitStore(bedClient, { prefix: "time/" });
    store.init({ windowMs: 1_000 });
    const hitAfter = async (ms: number) => {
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
        ...{ windowMs: 60_000, limit: 2, store: rateLimitStore(client), validate: false },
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
