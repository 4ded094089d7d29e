// @group processes
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { EmbeddedEngine } from "../../src/host/embedded-engine.ts";
import { isEngineError } from "../../src/index.ts";
import { engineIn, readyEngine, temporaryDirectory } from "./engine-in.ts";

describe("EmbeddedEngine.start", () => {
  it("creates a single-voter cluster with random IDs in a fresh directory", async () => {
    const [first, second] = [await readyEngine(), await readyEngine()];
    expect(await first.waitReady()).toEqual({ leaderId: 1, term: 1 });
    expect(first.isLeader).toBe(true);
    for (const id of ["clusterId", "instanceId"] as const) {
      expect(first.identity[id]).toMatch(/^[0-9a-f]{32}$/);
      expect(first.identity[id]).not.toBe(second.identity[id]);
    }
    expect(await first.client().listMembers()).toEqual([
      { id: 1, address: "127.0.0.1:9081", status: "active", role: "leader" },
    ]);
  });

  it("resolves once a single-node cluster accepts writes", async () => {
    const engine = await engineIn(temporaryDirectory());
    await engine.client().put("k", "v");
    expect(await engine.client().getString("k", { consistency: "linearizable" })).toBe("v");
  });

  it("recovers data and identity after a close, and reports progress", async () => {
    const dataDir = temporaryDirectory();
    const first = await engineIn(dataDir);
    await first.waitReady();
    await first.client().put("k", "v");
    const { identity } = first;
    await first.close();
    const phases = new Set<string>();
    const second = await engineIn(dataDir, { onProgress: ({ phase }) => phases.add(phase) });
    expect(second.identity).toEqual(identity);
    expect(second.client().getLocal("k")).toEqual(new Uint8Array([118]));
    expect([...phases]).toContain("replay");
  });

  it("rejects a directory that another engine has open", async () => {
    const dataDir = temporaryDirectory();
    const first = await engineIn(dataDir);
    await expect(engineIn(dataDir)).rejects.toMatchObject({
      code: "DATA_DIR_LOCKED",
      message: expect.stringContaining("is open in this process already"),
    });
    await first.close();
    await expect(engineIn(dataDir)).resolves.toBeDefined();
  });

  it("rejects a log that is corrupt in the middle", async () => {
    const dataDir = temporaryDirectory();
    const first = await engineIn(dataDir);
    await first.waitReady();
    const client = first.client();
    for (let at = 0; at < 20; at += 1) await client.put(`k${at}`, "value");
    await first.close();
    flipByteOf(dataDir, "value");
    const error: unknown = await engineIn(dataDir).catch((reason: unknown) => reason);
    expect(isEngineError(error, "DATA_CORRUPTION")).toBe(true);
    expect(String(error)).toMatch(/damaged at byte \d+/);
  });

  it.each([
    { name: "an empty data directory name", config: { dataDir: "" } },
    { name: "an unknown setting", config: { dataDir: "x", colour: 1 } as { dataDir: string } },
    { name: "a setting out of range", config: { dataDir: "x", requestTimeoutMs: -1 } },
  ])("rejects $name with INVALID_REQUEST", async ({ config }) => {
    await expect(EmbeddedEngine.start(config)).rejects.toMatchObject({ code: "INVALID_REQUEST" });
  });

  it("rejects with the abort reason and releases the directory", async () => {
    const dataDir = temporaryDirectory();
    const abort = new AbortController();
    const start = engineIn(dataDir, { signal: abort.signal });
    abort.abort("changed my mind");
    await expect(start).rejects.toBe("changed my mind");
    await expect(engineIn(dataDir)).resolves.toBeDefined();
  });
});

describe("EmbeddedEngine.waitReady", () => {
  it("rejects with CLOSED during and after a close", async () => {
    const engine = await engineIn(temporaryDirectory());
    const waiting = engine.waitReady();
    const closing = engine.close();
    const [outcome] = await Promise.allSettled([waiting, closing]);
    // Either may finish first, since a sole voter's election takes only one sync.
    if (outcome.status === "rejected") expect(outcome.reason).toMatchObject({ code: "CLOSED" });
    else expect(outcome.value).toMatchObject({ leaderId: 1 });
    await expect(engine.waitReady()).rejects.toMatchObject({ code: "CLOSED" });
  });
});

describe("an EmbeddedEngine", () => {
  it("closes at the end of its scope", async () => {
    let outer: EmbeddedEngine;
    {
      await using engine = await readyEngine();
      outer = engine;
      await engine.client().put("k", "v");
    }
    expect(outer.state).toBe("closed");
    expect(await outer.closed).toBeUndefined();
    expect(outer.leaderInfo).toBeUndefined();
  });

  it("tolerates repeated calls to close() and stop()", async () => {
    const engine = await readyEngine();
    await engine.close();
    await engine.stop();
    await engine[Symbol.asyncDispose]();
    expect(engine.state).toBe("closed");
  });

  it("allows close() to be called concurrently, and finishes accepted writes", async () => {
    const engine = await readyEngine();
    const writes = Array.from({ length: 50 }, (_, at) => engine.client().put(`k${at}`, "v"));
    await Promise.all([engine.close(), engine.close(), engine.close()]);
    const settled = await Promise.allSettled(writes);
    expect(settled.every(({ status }) => status === "fulfilled")).toBe(true);
    await expect(engine.client().put("late", "v")).rejects.toMatchObject({ code: "CLOSED" });
    expect(() => engine.client().getLocal("k1")).toThrow(
      expect.objectContaining({ code: "CLOSED" }),
    );
  });

  it("leaves only regular files, so that its directory can be copied", async () => {
    const directory = temporaryDirectory();
    const engine = await engineIn(directory);
    await engine.close();
    expect(readdirSync(join(directory, "lock"))).toEqual([]);
  });
});

/** Flips one bit at the first occurrence of `text` in the log. */
function flipByteOf(dataDir: string, text: string): void {
  const [name] = readdirSync(join(dataDir, "log")).sort();
  const path = join(dataDir, "log", name ?? "");
  const bytes = readFileSync(path);
  const at = bytes.indexOf(text);
  if (at < 0) throw new Error(`${path} does not contain ${text}`);
  bytes[at] = (bytes[at] ?? 0) ^ 1;
  writeFileSync(path, bytes);
}
