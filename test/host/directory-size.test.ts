// @group processes
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { EmbeddedEngine, type EngineConfig, SharedEngine } from "../../src/index.ts";
import { freePort } from "../../tools/harness/index.ts";
import { temporaryDirectory } from "./engine-in.ts";

/** Returns the total size of a directory's files. A running engine may remove some meanwhile. */
function bytesIn(directory: string): number {
  const names = readdirSync(directory, { recursive: true, encoding: "utf8" });
  const sizes = names.map((name) => statSync(join(directory, name), { throwIfNoEntry: false }));
  return sizes.reduce((sum, status) => sum + (status?.size ?? 0), 0);
}

async function start(config: EngineConfig): Promise<EmbeddedEngine> {
  const engine = await EmbeddedEngine.start(config);
  onTestFinished(() => engine.close());
  await engine.waitReady({ timeoutMs: 20_000 });
  return engine;
}

describe("a data directory with default settings", () => {
  it.each([
    { name: "EmbeddedEngine", open: (dataDir: string) => start({ dataDir }) },
    { name: "SharedEngine", open: (dataDir: string) => SharedEngine.start(dataDir) },
  ])("stays below 2 MB after a put and a restart with $name", async ({ open }) => {
    const dataDir = temporaryDirectory();
    for (let starts = 0; starts < 2; starts++) {
      const engine = await open(dataDir);
      await engine.client().put("key", "value");
      expect(bytesIn(dataDir)).toBeLessThan(2e6);
      await engine.close();
    }
  });

  it("stays small under overwrites without peers, and still lets a learner catch up", async () => {
    const dataDir = temporaryDirectory();
    const listen = `127.0.0.1:${await freePort()}`;
    const engine = await start({ dataDir, listen, historyEventsMax: 100 });
    const value = "x".repeat(32 * 1024);
    for (let round = 0; round < 300; round++) {
      const keys = Array.from({ length: 8 }, (_, key) => `key/${key}`);
      await Promise.all(keys.map((key) => engine.client().put(key, `${round}${value}`)));
      expect(bytesIn(dataDir)).toBeLessThan(64e6);
    }
    expect(readdirSync(join(dataDir, "snapshots"))).toEqual([]);
    expect(readdirSync(join(dataDir, "log"))).not.toContain("0000000000000001.log");
    const learner = await start({
      dataDir: temporaryDirectory(),
      listen: `127.0.0.1:${await freePort()}`,
      nodeId: 2,
      join: listen,
    });
    expect(await learner.client().getString("key/7")).toBe(`299${value}`);
  });
});
