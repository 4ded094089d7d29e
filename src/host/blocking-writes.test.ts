// @group long
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { realTime } from "../base/timing/real-time.ts";
import { EmbeddedEngine } from "../index.ts";
import { DiskSpeed } from "../platform/threads/disk-speed.ts";
import { blockingWrites, fileThreads } from "../platform/threads/file-calls.ts";

let dataDir: string;
let engine: EmbeddedEngine;
/** The duration that every write is taken to have had, whatever this machine's disk does. */
let tookMs: number;

beforeEach(() => {
  dataDir = fs.mkdtempSync(join(tmpdir(), "d-engine-"));
  tookMs = 0.1;
  const { wrote } = DiskSpeed.prototype;
  vi.spyOn(DiskSpeed.prototype, "wrote").mockImplementation(function (this: DiskSpeed) {
    wrote.call(this, tookMs, 0);
  });
});

afterEach(async () => {
  vi.restoreAllMocks();
  await Promise.allSettled([engine.close()]);
  fs.rmSync(dataDir, { recursive: true });
});

async function start(settings = {}): Promise<void> {
  engine = await EmbeddedEngine.start({ dataDir, ...settings });
  await engine.waitReady();
  await expect.poll(() => !fileThreads.isCold && fileThreads.isIdle).toBe(true);
  // The log prepares its next segment in the background, at times that the test cannot know.
  vi.spyOn(fileThreads, "isIdle", "get").mockReturnValue(true);
  await blockingAmong(30);
}

/** Makes puts one after another, and returns how many of them blocked. */
async function blockingAmong(puts: number, value = "v"): Promise<number> {
  const before = blockingWrites.count;
  for (let at = 0; at < puts; at++) await engine.client().put("key", value);
  return blockingWrites.count - before;
}

describe.runIf(process.platform === "linux")("a write on a fast disk (needs Linux)", () => {
  it("blocks if it is small, until one write is slow", async () => {
    await start();
    expect(await blockingAmong(20)).toBeGreaterThan(0);
    expect(await blockingAmong(5, "v".repeat(9_000))).toBeGreaterThan(0);
    expect(await blockingAmong(5, "v".repeat(17_000))).toBe(0);
    const before = blockingWrites.count;
    await Promise.all(["a", "b"].map((key) => engine.client().put(key, "v".repeat(4_500))));
    expect(blockingWrites.count).toBe(before);
    tookMs = 10;
    expect(await blockingAmong(20)).toBe(1);
    tookMs = 0.1;
    expect(await blockingAmong(30)).toBe(0);
    const { calls } = vi.mocked(DiskSpeed.prototype.wrote).mock;
    expect(Math.min(...calls.map(([measuredMs]) => measuredMs))).toBeGreaterThan(0);
  });

  it("lets the event loop run before each blocking write", async () => {
    await start();
    for (let at = 0; at < 20; at++) {
      const onIteration = vi.fn();
      realTime.setImmediate(onIteration);
      expect(await blockingAmong(1)).toBeLessThanOrEqual(onIteration.mock.calls.length);
    }
  });

  it("does not block while another file call is in flight", async () => {
    await start();
    vi.spyOn(fileThreads, "isIdle", "get").mockReturnValue(false);
    expect(await blockingAmong(5)).toBe(0);
  });

  it("never blocks an engine with a port", async () => {
    await start({ listen: "127.0.0.1:0" });
    expect(await blockingAmong(30)).toBe(0);
  });

  it("has an unknown outcome if the blocking call fails", async () => {
    await start();
    vi.spyOn(fs, "writeSync").mockImplementationOnce(() => {
      throw Object.assign(new Error("i/o error"), { code: "EIO" });
    });
    await expect(blockingAmong(20)).rejects.toMatchObject({ outcome: "unknown" });
  });

  it("is not acknowledged once the directory's files are gone", async () => {
    await start();
    for (const name of fs.readdirSync(dataDir)) fs.rmSync(join(dataDir, name), { recursive: true });
    await expect(blockingAmong(1)).rejects.toMatchObject({ outcome: "unknown" });
  });
});
