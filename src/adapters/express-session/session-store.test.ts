import { promisify } from "node:util";
import session from "express-session";
import * as fc from "fast-check";
import { afterAll, beforeEach, describe, expect, it } from "vitest";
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
import { sessionStore } from "./index.ts";

declare module "express-session" {
  interface SessionData {
    views: number;
  }
}

const engine = await testEngine();
const { client } = engine;
const apps = new TestApps();
beforeEach(() => promisify(sessionStore(client).clear).call(sessionStore(client)));
afterAll(() => apps.close());

/** Starts a server that stands in for one process of an app. */
function serve(options: { maxAge?: number; touchAfterMs?: number } = {}) {
  const { maxAge, ...given } = options;
  const cookie = maxAge === undefined ? {} : { maxAge };
  const store = sessionStore(client, given);
  const sessions = session({ store, secret: "s", resave: false, saveUninitialized: false, cookie });
  return apps.serve(sessions as unknown as Middleware, (request, response) => {
    const { session: mine } = request as unknown as {
      session: session.Session & session.SessionData;
    };
    if (request.url === "/end") return void mine.destroy(() => response.end("ended"));
    if (request.url === "/count") mine.views = (mine.views ?? 0) + 1;
    response.end(String(mine.views));
  });
}

const revision = async () => (await client.range("none", { countOnly: true })).revision;

describe("sessionStore", () => {
  it("shares a session across processes until one of them destroys it", async () => {
    const [one, two] = [await serve(), await serve()];
    const { cookie } = await one("/count");
    expect((await two("/count", cookie)).text).toBe("2");
    expect((await one("/count", cookie)).text).toBe("3");
    expect((await two("/end", cookie)).text).toBe("ended");
    expect((await one("/count", cookie)).text).toBe("1");
  });

  it("expires a session together with its cookie", async () => {
    const ask = await serve({ maxAge: 80 });
    await ask("/count");
    expect(await engine.keys("session/")).toHaveLength(1);
    await expect.poll(() => engine.keys("session/")).toEqual([]);
  });

  it("does not rewrite an unchanged session before touchAfterMs has elapsed", async () => {
    const ask = await serve({ maxAge: 60_000 });
    const { cookie } = await ask("/count");
    const before = await revision();
    expect((await ask("/look", cookie)).text).toBe("1");
    expect(await revision()).toBe(before);
    const eager = await serve({ maxAge: 60_000, touchAfterMs: 0 });
    expect((await eager("/look", cookie)).text).toBe("1");
    expect(await revision()).toBe(before + 1);
  });
});

describe("the session store's methods", () => {
  const store = sessionStore(client, { prefix: "calls/" });
  const call = <Result>(run: (done: (error: unknown, result?: Result) => void) => void) =>
    promisify(run)() as Promise<Result>;
  const data = (views: number, expires: Date | null = null) => {
    return { cookie: { originalMaxAge: null, expires }, views } as session.SessionData;
  };

  it("list, count and clear sessions with unusual IDs", async () => {
    const ids = ["a", "__proto__", "ä/😀"];
    for (const [at, id] of ids.entries()) await call((done) => store.set(id, data(at), done));
    const all = await call<unknown>((done) => store.all(done));
    expect(Object.keys(all as object).sort()).toEqual([...ids].sort());
    expect(all).toMatchObject({ a: { views: 0 } });
    expect(await call((done) => store.length(done))).toBe(3);
    await call((done) => store.clear(done));
    expect(await call((done) => store.get("a", done))).toBeNull();
  });

  it("do not resurrect a session or undo a change on touch", async () => {
    const later = new Date(Date.now() + 60_000);
    await call((done) => store.touch("gone", data(1, later), () => done(null)));
    expect(await call((done) => store.get("gone", done))).toBeNull();
    await call((done) => store.set("s", data(2), done));
    await call((done) => store.touch("s", data(1, new Date(Date.now() + 1e9)), () => done(null)));
    expect(await call((done) => store.get("s", done))).toMatchObject({ views: 2 });
  });

  it("remove a session that is set with an expired cookie", async () => {
    await call((done) => store.set("old", data(1), done));
    await call((done) => store.set("old", data(1, new Date(0)), done));
    expect(await call((done) => store.get("old", done))).toBeNull();
  });

  it("pass errors to the callback and name the exceeded limit", async () => {
    const large = { ...data(1), text: "x".repeat(2 ** 20) };
    const refused = call((done) => store.set("large", large, done));
    await expect(refused).rejects.toThrow("valueBytesMax = 1048576");
  });
});

describe("sessionStore and MemoryStore", () => {
  type Store = session.MemoryStore | ReturnType<typeof sessionStore>;
  const call = (
    store: Store,
    method: "get" | "set" | "touch" | "destroy" | "all" | "length" | "clear",
    ...given: unknown[]
  ) => {
    return promisify(store[method] as (...all: unknown[]) => void).apply(
      store,
      given as [],
    ) as Promise<unknown>;
  };
  const withMaxAge = (maxAge: unknown, views = 0) => {
    return { cookie: Object.assign(new session.Cookie(), { maxAge }), views };
  };

  it("give the same results", async () => {
    const id = fc.constantFrom("k", "k", "k", ...oddNames);
    const maxAge = fc.constantFrom(
      undefined,
      null,
      false,
      0,
      -1,
      minuteMs,
      minuteMs + 0.5,
      15 * minuteMs,
      centuryMs,
      Number.POSITIVE_INFINITY,
      Number.NaN,
    );
    await expectSameResults<Store, number>({
      settings: fc.constantFrom(centuryMs + 0.5, Number.POSITIVE_INFINITY),
      create: (ttlMs) => [
        sessionStore(client, { prefix: engine.newPrefix(), ttlMs, touchAfterMs: 0 }),
        new session.MemoryStore(),
      ],
      operations: [
        operation("set", [id, maxAge, fc.nat()], (store, id, ms, views) =>
          call(store, "set", id, withMaxAge(ms, views)),
        ),
        operation("set", [id], (store, id) => call(store, "set", id, { views: "no cookie" })),
        operation("touch", [id, maxAge], (store, id, ms) =>
          call(store, "touch", id, withMaxAge(ms)),
        ),
        operation("get", [id], async (store, id) => (await call(store, "get", id)) ?? null),
        operation("destroy", [id], (store, id) => call(store, "destroy", id)),
        operation("all", [], async (store) => [
          await call(store, "all"),
          await call(store, "length"),
        ]),
        operation("clear", [fc.nat(3)], (store, skip) => skip || call(store, "clear")),
      ],
    });
  });

  it.each([
    { name: "a shorter maxAge", change: { maxAge: 20 * minuteMs } },
    { name: "a slightly longer maxAge", change: { maxAge: 31 * minuteMs } },
    { name: "an earlier end", change: { maxAge: 20 * minuteMs, originalMaxAge: 30 * minuteMs } },
    { name: "another attribute", change: { sameSite: "strict" } },
  ])("both store $name on a touch that comes before touchAfterMs", async ({ change }) => {
    fakeDate();
    const stores = [
      sessionStore(client, { prefix: engine.newPrefix() }),
      new session.MemoryStore(),
    ];
    const [ours, theirs] = await Promise.all(
      stores.map(async (store) => {
        const data = withMaxAge(30 * minuteMs);
        await call(store, "set", "k", data);
        await call(store, "touch", "k", { cookie: Object.assign(data.cookie, change) });
        return await call(store, "get", "k");
      }),
    );
    expect(ours).toEqual(theirs);
  });

  it("reads the sessions of 0.2.0, and ends them on time although their keys remain", async () => {
    const advance = fakeDate();
    const prefix = engine.newPrefix();
    const stored = { endsMs: Date.now() + minuteMs, session: { cookie: {}, views: 3 } };
    await client.put(`${prefix}k`, JSON.stringify(stored), { ttlMs: minuteMs });
    const store = sessionStore(client, { prefix });
    expect(await call(store, "get", "k")).toEqual(stored.session);
    advance(minuteMs);
    await call(store, "touch", "k", withMaxAge(minuteMs));
    expect([await call(store, "get", "k"), await call(store, "length")]).toEqual([null, 0]);
  });

  it.each(["{", "null", "7", '{"cookie":{}}', '{"endsMs":"soon","session":{}}'])(
    "fails on the stored value %s, which is not a session, until it is destroyed",
    async (value) => {
      const prefix = engine.newPrefix();
      await client.put(`${prefix}k`, value);
      const store = sessionStore(client, { prefix });
      const says = `the value of session "k" under ${prefix} is not a session`;
      await expect(call(store, "get", "k")).rejects.toThrow(says);
      await expect(call(store, "length")).rejects.toThrow(says);
      await call(store, "destroy", "k");
      expect(await call(store, "get", "k")).toBeNull();
    },
  );

  it.each([0, -1, Number.NaN, "1000"])("rejects a ttlMs of %o at startup", (ttlMs) => {
    expect(() => sessionStore(client, { ttlMs: ttlMs as number })).toThrow(
      "ttlMs must be a positive number",
    );
  });

  it("warns of a failed call that has no callback", async () => {
    const warnings = collectWarnings();
    sessionStore(client).set("k", { views: 1n } as never);
    await expect.poll(() => warnings).toEqual([expect.stringContaining("BigInt")]);
  });
});
