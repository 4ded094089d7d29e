import { createCache } from "cache-manager";
import Keyv from "keyv";
import Keyv6 from "keyv-6";
import * as vitest from "vitest";
import { keyvIteratorTests, keyvTestSuite } from "../../test/keyv-suite.js";
import { testEngine } from "../../test/test-engine.js";
import { keyvStore } from "./index.js";

const { afterAll, beforeAll, describe, expect, it } = vitest;
/**
 * Skipped for Keyv 6, whose `deleteMany` returns a result per key. The suite expects the single
 * boolean of Keyv 5.
 */
const ofKeyv5 = ".deleteMany([keys]) with nonexistent keys resolves to false";
const others = { ...vitest, it: Object.assign(ownRules, it) } as unknown as typeof vitest;

function ownRules(title: string, run: () => Promise<void>): void {
  if (title !== ofKeyv5) it(title, run);
}

const engine = testEngine();
const { client } = engine;
beforeAll(() => engine.start());
afterAll(() => engine.close());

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
