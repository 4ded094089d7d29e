import { createCache } from "cache-manager";
import * as fc from "fast-check";
import Keyv from "keyv";
import Keyv6 from "keyv-6";
import * as vitest from "vitest";
import {
  centuryMs,
  collectWarnings,
  expectSameResults,
  fakeDate,
  minuteMs,
  oddNames,
  operation,
} from "../../../test/adapters/differential.ts";
import { keyvIteratorTests, keyvTestSuite } from "../../../test/adapters/keyv-suite.ts";
import { testEngine } from "../../../test/adapters/test-engine.ts";
import { EmbeddedEngine } from "../../index.ts";
import { keyvStore } from "./index.ts";

const { describe, expect, it } = vitest;
/**
 * Skipped for Keyv 6, whose `deleteMany` returns a result per key. The suite expects the single
 * boolean of Keyv 5.
 */
const ofKeyv5 = ".deleteMany([keys]) with nonexistent keys resolves to false";
const others = { ...vitest, it: Object.assign(ownRules, it) } as unknown as typeof vitest;

function ownRules(title: string, run: () => Promise<void>): void {
  if (title !== ofKeyv5) it(title, run);
}

const engine = await testEngine();
const { client } = engine;

describe.each([
  { name: "Keyv 5", Cache: Keyv, test: vitest },
  { name: "Keyv 6", Cache: Keyv6 as unknown as typeof Keyv, test: others },
])("$name", ({ name, Cache, test }) => {
  const prefix = `suite of ${name}/`;
  const store = () => keyvStore(client, { prefix });
  describe("Keyv's own test suite", () => {
    keyvTestSuite(test, Cache, store);
    keyvIteratorTests(test, Cache, store);
  });

  it("stores unusual keys and clears only its own prefix", async () => {
    const [one, two] = ["one/", "two/"].map((under) => {
      return new Cache({ store: keyvStore(client, { prefix: name + under }) });
    });
    const keys = ["a:b", "ä/😀", "__proto__", "\0", "keyv:x"];
    for (const key of keys) await one!.set(key, { of: key });
    await two!.set("a:b", "two");
    for (const key of keys) expect(await one!.get(key)).toEqual({ of: key });
    await one!.clear();
    expect([await one!.get("a:b"), await two!.get("a:b")]).toEqual([undefined, "two"]);
  });

  it("expires keys that have a TTL", async () => {
    const cache = new Cache({ store: keyvStore(client, { prefix: `${name} ends/` }) });
    await cache.set("k", "v", 50);
    await expect.poll(() => engine.keys(`${name} ends/`)).toEqual([]);
  });

  it("reports why a value was rejected", async () => {
    const cache = new Cache({ store: store() });
    const errors: Error[] = [];
    cache.on("error", (error: Error) => void errors.push(error));
    expect(await cache.set("k", "x".repeat(2 ** 20))).toBe(false);
    expect(errors.map(String)).toEqual([expect.stringMatching(/valueBytesMax = 1048576/)]);
  });

  it("forgets the old value if the new one is too large", async () => {
    const cache = new Cache({ store: store() }).on("error", () => undefined);
    await cache.set("report", "old");
    expect(await cache.set("report", "x".repeat(2 ** 20))).toBe(false);
    expect(await cache.get("report")).toBeUndefined();
  });
});

describe("a set that the store refuses", () => {
  const large = "x".repeat(2 ** 20 + 1);

  it("is a miss in cache-manager, even without a key prefix", async () => {
    const store = keyvStore(client, { prefix: engine.newPrefix() });
    const cache = createCache({ stores: [new Keyv({ store, useKeyPrefix: false })] });
    await cache.set("report", "old");
    await cache.set("report", large);
    expect(await cache.get("report")).toBeUndefined();
  });

  it("does not remove the value of a later set", async () => {
    const store = keyvStore(client, { prefix: engine.newPrefix() });
    await Promise.allSettled([store.set("k", large), store.set("k", "later")]);
    expect(await store.get("k")).toBe("later");
  });

  it("removes the old value from a full store", async () => {
    await using full = await EmbeddedEngine.startInMemory({ storeBytesMax: 2 ** 20 });
    const store = keyvStore(full.client());
    await store.set("k", "old");
    const fill = async () => {
      for (let at = 0; at < 100; at++) await store.set(`other ${at}`, "x".repeat(500_000));
    };
    await expect(fill()).rejects.toMatchObject({ code: "DISK_FULL" });
    await expect(store.set("k", "x".repeat(900_000))).rejects.toMatchObject({ code: "DISK_FULL" });
    expect(await store.get("k")).toBeUndefined();
  });
});

it("clears only its own namespace, in a single write", async () => {
  const store = () => keyvStore(client, { prefix: "many/" });
  const [one, two] = ["one", "two"].map((namespace) => new Keyv({ store: store(), namespace }));
  await Promise.all(Array.from({ length: 20 }, (_, at) => one!.set(String(at), at)));
  await two!.set("k", "v");
  const before = await client.range({ prefix: "many/" }, { countOnly: true });
  await one!.clear();
  const { count, revision } = await client.range({ prefix: "many/" }, { countOnly: true });
  expect([before.count, count, revision - before.revision]).toEqual([21, 1, 1]);
});

it("works with cache-manager, which NestJS uses for caching", async () => {
  const cache = createCache({ stores: [new Keyv({ store: keyvStore(client) })], ttl: 60_000 });
  const read = () => cache.wrap("report", async () => ({ made: "once" }));
  expect(await read()).toEqual({ made: "once" });
  const other = createCache({ stores: [new Keyv({ store: keyvStore(client) })] });
  expect(await other.get("report")).toEqual({ made: "once" });
  await other.mset([{ key: "a", value: 1 }]);
  expect(await cache.mget(["a", "b"])).toEqual([1, undefined]);
  await cache.del("report");
  expect(await other.get("report")).toBeUndefined();
});

describe("keyvStore and Map", () => {
  const which = fc.nat(1);
  const key = fc.constantFrom("k", "k", "b:k", "", ...oddNames);
  const keys = fc.array(key, { maxLength: 3 });
  const value = fc.constantFrom<unknown>(
    "v",
    "",
    0,
    null,
    undefined,
    { expires: 5 },
    "\ud800",
    Buffer.of(255),
  );
  const ttl = fc.constantFrom<unknown>(
    undefined,
    null,
    0,
    -1,
    minuteMs + 0.5,
    5.1 * minuteMs,
    "60000",
    centuryMs,
    1e300,
    Number.POSITIVE_INFINITY,
    Number.NaN,
  ) as fc.Arbitrary<number>;
  const listed = async (cache: Keyv) => {
    const entries: unknown[][] = [];
    for await (const entry of cache.iterator!(undefined)) entries.push(entry);
    return new Map(entries.map(([key, value]) => [key, value]));
  };
  const set = operation("set", [which, key, value, ttl], (caches: Keyv[], at, ...given) =>
    caches[at]!.set(...given),
  );

  it.each([
    {
      name: "Keyv 5",
      Cache: Keyv,
      client,
      pairs: [
        ["a", "b"],
        ["a", "a:b"],
        ["a", "ab"],
      ],
    },
    {
      name: "Keyv 6",
      Cache: Keyv6 as unknown as typeof Keyv,
      client,
      pairs: [
        ["a", "b"],
        ["a", "a:b"],
      ],
    },
  ])("give the same results for two namespaces of $name", async ({ Cache, client, pairs }) => {
    collectWarnings();
    await expectSameResults<Keyv[], { namespaces: string[]; useKeyPrefix: boolean; ttl: number }>({
      settings: fc.record({
        namespaces: fc.constantFrom(...pairs),
        useKeyPrefix: fc.boolean(),
        ttl,
      }),
      create: ({ namespaces, ...settings }) => {
        const prefix = engine.newPrefix();
        const over = (store: () => unknown) =>
          namespaces.map(
            (namespace) =>
              new Cache({ ...settings, namespace, store: store(), throwOnErrors: true }),
          );
        return [over(() => keyvStore(client, { prefix })), over(() => new Map())];
      },
      operations: [
        set,
        set,
        operation("get", [which, key], async (caches, at, key) => [
          await caches[at]!.has(key),
          await caches[at]!.get(key),
        ]),
        operation("getMany", [which, keys], (caches, at, keys) => caches[at]!.getMany(keys)),
        // A Map keeps an expired entry until it is read, and counts it as deleted.
        operation("delete", [which, key], async (caches, at, key) => [
          await caches[at]!.get(key),
          await caches[at]!.delete(key),
        ]),
        operation("clear", [which], (caches, at) => caches[at]!.clear()),
        operation("iterator", [], (caches) => Promise.all(caches.map(listed))),
      ],
    });
  });

  it("give the same results under cache-manager", async () => {
    type Cache = ReturnType<typeof createCache>;
    await expectSameResults<Cache, number>({
      settings: ttl,
      create: (ttl) => {
        const over = (store: unknown) => createCache({ ttl, stores: [new Keyv({ store })] });
        return [over(keyvStore(client, { prefix: engine.newPrefix() })), over(new Map())];
      },
      operations: [
        operation("wrap", [key, value, ttl], (cache, key, value, ttl) =>
          cache.wrap(key, () => value, ttl),
        ),
        operation("mset", [key, value, ttl], (cache, key, value, ttl) =>
          cache.mset([{ key, value, ttl }]),
        ),
        operation("mget", [keys], (cache, keys) => cache.mget(keys)),
        operation("ttl", [key], (cache, key) => cache.ttl(key)),
        operation("mdel", [keys], (cache, keys) => cache.mdel(keys)),
      ],
    });
  });
});

describe("entries that 0.2.0 stored", () => {
  const open = (prefix: string, options: object = {}) =>
    new Keyv({ store: keyvStore(client, { prefix }), ...options });
  const unprefixed = { namespace: "a", useKeyPrefix: false };

  it("keep their keys, and end on time although the keys remain", async () => {
    const advance = fakeDate();
    const prefix = engine.newPrefix();
    await client.put(`${prefix}keyv:old`, JSON.stringify({ value: 1, expires: Date.now() + 5 }));
    const cache = open(prefix);
    await cache.set("new", 2);
    await new Keyv6({ store: keyvStore(client, { prefix }), namespace: "six" }).set("new", 3);
    expect(await engine.keys(prefix)).toEqual(["keyv:new", "keyv:old", "six::new"]);
    expect([await cache.has("old"), await cache.get("old")]).toEqual([true, 1]);
    advance(6);
    expect([await cache.has("old"), await cache.get("old")]).toEqual([false, undefined]);
  });

  it("stay readable with useKeyPrefix: false until they are replaced, deleted or cleared", async () => {
    const prefix = engine.newPrefix();
    const names = ["replaced", "deleted", "cleared"];
    for (const name of names) await client.put(prefix + name, '{"value":"old"}');
    const cache = open(prefix, unprefixed);
    await cache.set("replaced", "new");
    expect(await cache.delete("deleted")).toBe(true);
    expect(await cache.get(names)).toEqual(["new", undefined, "old"]);
    await cache.clear();
    expect(await open(prefix, unprefixed).get(names)).toEqual([undefined, undefined, undefined]);
  });

  it("are not confused with those of a Keyv that has no namespace", async () => {
    const prefix = engine.newPrefix();
    const [whole, part] = [open(prefix, { namespace: undefined }), open(prefix, unprefixed)];
    await whole.set("k", "whole");
    await part.set("k", "part");
    expect([await whole.get("k"), await part.get("k")]).toEqual(["whole", "part"]);
  });

  it("stay readable through a store that two Keyvs share, which causes a warning", async () => {
    const warnings = collectWarnings();
    const prefix = engine.newPrefix();
    await client.put(`${prefix}a:k`, '{"value":"old"}');
    const store = keyvStore(client, { prefix });
    const [first] = ["a", "b"].map((namespace) => new Keyv({ store, namespace }));
    expect(await first!.get("k")).toBe("old");
    expect(warnings).toEqual([expect.stringContaining("give each Keyv its own store")]);
  });
});
