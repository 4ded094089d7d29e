import { createStorage } from "unstorage";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { testEngine } from "../../test/test-engine.js";
import { unstorageDriver } from "./index.js";

const engine = testEngine();
const { client } = engine;
beforeAll(() => engine.start());
afterAll(() => engine.close());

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
