// @group processes
import { expect, it } from "vitest";
import { EmbeddedEngine } from "../../src/index.ts";
import { defaultCacheBytes } from "../../src/member/server/settings/store-quota.ts";

const MIB = 2 ** 20;

it("caches more than 32 MiB on a large machine, unless cacheBytes is set", async ({ skip }) => {
  skip(defaultCacheBytes() < 64 * MIB, "needs 2 GiB of memory");
  const keys = Array.from({ length: 140 }, (_, at) => `key/${at}`);
  const cachedAfter = async (settings: object, action: "put" | "get"): Promise<number> => {
    const engine = await EmbeddedEngine.start({ dataDir: "data", ...settings });
    try {
      const client = engine.client();
      for (const key of keys)
        await (action === "put" ? client.put(key, new Uint8Array(MIB / 2)) : client.get(key));
      return (await engine.metrics()).pageCacheBytes!;
    } finally {
      await engine.close();
    }
  };
  await cachedAfter({ cacheBytes: 8 * MIB }, "put");
  expect(await cachedAfter({}, "get")).toBeGreaterThan(40 * MIB);
  expect(await cachedAfter({ cacheBytes: 32 * MIB }, "get")).toBeLessThanOrEqual(32 * MIB);
});
