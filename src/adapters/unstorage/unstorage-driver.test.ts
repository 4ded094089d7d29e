import * as fc from "fast-check";
import { createStorage, type Storage, type StorageValue } from "unstorage";
import { describe, expect, it } from "vitest";
import {
  centuryMs,
  collectWarnings,
  expectSameResults,
  fakeDate,
  oddNames,
  operation,
} from "../../../test/adapters/differential.ts";
import { testEngine } from "../../../test/adapters/test-engine.ts";
import { EmbeddedEngine } from "../../index.ts";
import { unstorageDriver } from "./index.ts";

const engine = await testEngine();
const { client } = engine;

const storageOf = (prefix: string) => {
  return createStorage({ driver: unstorageDriver(client, { prefix }) });
};

describe("unstorageDriver", () => {
  it("shares values of every type between storages with the same prefix", async () => {
    const [one, two] = [storageOf("kinds/"), storageOf("kinds/")];
    const values = { text: "t", zero: 0, no: false, list: [1, { a: null }], "deep:er:ä": { b: 1 } };
    await one.setItems(Object.entries(values).map(([key, value]) => ({ key, value })));
    for (const [key, value] of Object.entries(values)) expect(await two.get(key)).toEqual(value);
    expect([await two.has("zero"), await two.has("none"), await two.get("none")]).toEqual([
      true,
      false,
      null,
    ]);
    await one.setItemRaw("raw", Uint8Array.of(0, 255));
    expect([...((await two.getItemRaw("raw")) as Uint8Array)]).toEqual([0, 255]);
    await one.remove("zero");
    expect(await two.has("zero")).toBe(false);
  });

  it("lists and clears the keys under a key prefix (unstorage's base)", async () => {
    const storage = storageOf("parts/");
    for (const key of ["a:1", "a:2", "ab", "b:c:1"]) await storage.set(key, key);
    expect(await storage.getKeys("a")).toEqual(["a:1", "a:2"]);
    expect(await storage.getKeys(undefined, { maxDepth: 1 })).toEqual(["a:1", "a:2", "ab"]);
    // Call the driver directly, because unstorage only clears whole mounts.
    await unstorageDriver(client, { prefix: "parts/" }).clear("a:");
    expect(await storage.getKeys()).toEqual(["ab", "b:c:1"]);
    await storage.clear();
    expect(await engine.keys("parts/")).toEqual([]);
  });

  it("expires items after their TTL in seconds", async () => {
    const storage = createStorage({
      driver: unstorageDriver(client, { prefix: "ttl/", ttl: 0.05 }),
    });
    await storage.set("short", 1);
    await storage.set("long", 1, { ttl: 60 });
    await expect.poll(() => storage.getKeys()).toEqual(["long"]);
  });

  it("reports changes from all processes until unwatched", async () => {
    const [one, two] = [storageOf("watched/"), storageOf("watched/")];
    const told: string[] = [];
    const unwatch = await one.watch((event, key) => void told.push(`${event} ${key}`));
    await two.set("a:b", 1);
    await one.remove("a:b");
    await expect.poll(() => told).toEqual(["update a:b", "remove a:b"]);
    await unwatch();
    await two.set("later", 1);
    const again = await one.watch((event, key) => void told.push(`${event} ${key}`));
    await two.set("last", 1);
    await expect.poll(() => told.at(-1)).toBe("update last");
    expect(told).toHaveLength(3);
    await again();
    await one.dispose();
  });

  it("keeps watching after a listener throws", async () => {
    const storage = storageOf("thrown/");
    const told: string[] = [];
    const unwatch = await storage.watch((_, key) => {
      told.push(key);
      throw new Error("a bug in the listener");
    });
    await storage.set("one", 1);
    await storage.set("two", 2);
    await expect.poll(() => told).toEqual(["one", "two"]);
    await unwatch();
  });

  it("rejects an oversized value and names the limit", async () => {
    const large = storageOf("large/").set("k", "x".repeat(2 ** 20 + 1));
    await expect(large).rejects.toThrow("valueBytesMax = 1048576");
  });
});

describe("unstorageDriver and the memory driver", () => {
  it("give the same results for two storages, even if one prefix starts with the other", async () => {
    collectWarnings();
    const which = fc.nat(1);
    const key = fc.constantFrom("k", "bk", `b:${"x".repeat(5_000)}`, ...oddNames);
    const value = fc.constantFrom<StorageValue>("v", "", "\ufeffv", "a\nb", "1", 0, null, {
      a: [1],
    });
    // The memory driver ignores TTLs, so none of these ends during the test.
    const ttl = fc.constantFrom<unknown>(
      undefined,
      null,
      0,
      600.0005,
      "600",
      centuryMs / 1000,
      1e300,
      Number.POSITIVE_INFINITY,
      Number.NaN,
    );
    const options = fc.option(fc.record({ ttl })) as fc.Arbitrary<object>;
    const base = fc.constantFrom(undefined, "b", "a:k");
    const set = operation(
      "set",
      [which, key, value, options],
      (storages: Storage[], at, ...given) => storages[at]!.set(...given),
    );
    await expectSameResults<Storage[], { ends: readonly string[] }>({
      settings: fc.record({
        ends: fc.constantFrom(["a/", "b/"], ["", "b:"], ["", "b"]),
      }),
      create: ({ ends }) => {
        const root = engine.newPrefix();
        const drivers = ends.map((end) => unstorageDriver(client, { prefix: root + end }));
        return [
          drivers.map((driver) => createStorage({ driver })),
          ends.map(() => createStorage()),
        ];
      },
      operations: [
        set,
        set,
        operation("get", [which, key], async (storages, at, key) => [
          await storages[at]!.has(key),
          await storages[at]!.get(key),
        ]),
        operation("meta", [which, key], async (storages, at, key) => [
          await storages[at]!.getMeta(key),
          await storages[at]!.setMeta(key, { by: at }),
        ]),
        operation("remove", [which, key, fc.boolean()], (storages, at, ...given) =>
          storages[at]!.remove(...given),
        ),
        operation("keys", [which, base], async (storages, at, base) =>
          (await storages[at]!.keys(base)).sort(),
        ),
        operation("clear", [which, base], (storages, at, base) => storages[at]!.clear(base)),
      ],
    });
  });

  it("report the same changes, by the items' own names", async () => {
    collectWarnings();
    const long = "x".repeat(5_000);
    const [outer, inner] = [storageOf("outer/"), storageOf("outer/in:")];
    const events: string[][] = [[], []];
    for (const [at, storage] of [outer, createStorage()].entries()) {
      await storage.watch((event, key) => void events[at]!.push(`${event} ${key}`));
      await inner.set("k", at);
      for (const key of [long, "in:k"]) await storage.set(key, 1);
      await storage.remove(long);
    }
    await expect.poll(() => events[0]).toEqual(events[1]);
    await outer.dispose();
  });

  it("keeps using a long key that 0.2.0 stored under a raised limit", async () => {
    await using own = await EmbeddedEngine.startInMemory({ keyBytesMax: 8_192 });
    const key = "x".repeat(5_000);
    await own.client().put(`unstorage/${key}`, "old");
    const storage = createStorage({ driver: unstorageDriver(own.client()) });
    expect(await storage.get(key)).toBe("old");
    await storage.set(key, "new");
    expect([await storage.get(key), (await storage.keys()).length]).toEqual(["new", 1]);
  });

  it("clears the hashed keys under a base", async () => {
    const storage = storageOf("hashed/");
    for (const key of ["a:\ud800", "b:\ud800"]) await storage.set(key, 1);
    await unstorageDriver(client, { prefix: "hashed/" }).clear("a:");
    expect(await storage.keys()).toEqual(["b:\ud800"]);
  });

  it("counts a TTL from the time that fake timers show", async () => {
    fakeDate();
    const storage = storageOf("faked/");
    await storage.set("live", 1, { ttl: 60 });
    await storage.set("ended", 1, { ttl: -1 });
    expect(await storage.keys()).toEqual(["live"]);
  });

  it("rejects a TTL that is not a duration", async () => {
    expect(() => unstorageDriver(client, { ttl: -1 })).toThrow("ttl must be a number of seconds");
    await expect(storageOf("odd/").set("k", 1, { ttl: "1m" })).rejects.toThrow(
      "ttl must be a number of seconds",
    );
  });
});
