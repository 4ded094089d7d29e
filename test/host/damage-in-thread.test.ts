// @group processes
import { describe, expect, it } from "vitest";
import { SharedEngine } from "../../src/index.ts";
import { damagedStore } from "./damaged-store.ts";

describe("A lone node with a damaged page", () => {
  it("keeps running in a thread after a snapshot has found it, and warns the application", async () => {
    const { dataDir, warnings } = await damagedStore();
    await using engine = await SharedEngine.start(dataDir, { inThread: true });
    await engine.client().put("a", "1");
    const { term } = await engine.admin.status();
    await expect(engine.admin.saveSnapshot()).rejects.toMatchObject({ code: "DATA_CORRUPTION" });
    await engine.client().put("a", "2");
    expect(await engine.admin.status()).toMatchObject({ term, damage: expect.any(String) });
    await engine.close();
    expect(warnings()).toEqual([expect.stringContaining(".pages is damaged")]);
  });
});
