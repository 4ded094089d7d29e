// @group processes
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Worker } from "node:worker_threads";
import { afterAll, describe, expect, it } from "vitest";
import { withLock } from "../../src/coordination/index.ts";
import { ThreadedEngine } from "../../src/index.ts";
import { freePort } from "../../tools/harness/index.ts";

/** Tests engines in real threads. The client contract tests cover their clients. */

const root = mkdtempSync(join(tmpdir(), "d-engine-"));
const start = (name: string, config = {}) =>
  ThreadedEngine.start({ dataDir: join(root, name), segmentBytes: 4 * 1024 * 1024, ...config });

const bytes = (text: string) => new TextEncoder().encode(text);

afterAll(() => rmSync(root, { recursive: true }));

describe("ThreadedEngine", () => {
  it("serves calls, forwards log lines, closes, and recovers its data", async () => {
    const lines: string[] = [];
    const write = (message: string): number => lines.push(message);
    const logger = { info: write, warn: write, error: write };
    const first = await start("lone", { logger });
    expect(await first.waitReady({ timeoutMs: 10_000 })).toMatchObject({ leaderId: 1 });
    expect([first.isLeader, first.state]).toEqual([true, "running"]);
    const client = first.client();
    const watch = client.watch("k");
    await watch.ready();
    await client.put("k", "1");
    expect(await client.compareAndSwap("k", "1", "2")).toBe(true);
    expect(await withLock(client, "lock", () => client.getString("k"))).toBe("2");
    expect((await watch.next()).value?.events).toHaveLength(2);
    await expect(start("lone")).rejects.toMatchObject({ code: "DATA_DIR_LOCKED" });
    const late = client.put("k", "3");
    await Promise.all([first.close(), first.close(), late]);
    expect(await first.closed).toBeUndefined();
    await expect(client.get("k")).rejects.toMatchObject({ code: "CLOSED" });
    expect(lines.length).toBeGreaterThan(0);
    await using second = await start("lone");
    await second.waitReady();
    expect(await second.client().getString("k")).toBe("3");
  });

  it("reads the calling thread's writes locally, in the same event-loop iteration", async () => {
    await using engine = await start("reads");
    await engine.waitReady({ timeoutMs: 10_000 });
    const client = engine.client();
    await client.put("k", "0");
    // Only an eventual read fills the cache of a single node.
    await Promise.all([client.getLinearizable("k"), client.getLease("k")]);
    const misses = [client.getEventual("k"), client.getEventual("none")];
    expect(await Promise.all(misses.map(isAnsweredHere))).toEqual([false, false]);
    expect(await Promise.all(misses)).toEqual([bytes("0"), undefined]);
    expect(await answeredHere(client.getEventual("none"))).toBeUndefined();
    for (let at = 1; at <= 200; at += 1) {
      await client.put("k", String(at));
      expect(await answeredHere(client.getEventual("k"))).toEqual(bytes(String(at)));
    }
    await client.delete("k");
    expect(await client.getEventual("k")).toBeUndefined();
    await expect(client.getEventual("")).rejects.toMatchObject({ code: "INVALID_REQUEST" });
    await client.put("k", "mine");
    (await client.getEventual("k"))?.fill(0);
    expect(await client.getEventual("k")).toEqual(bytes("mine"));
    // A single node has no read lease.
    expect(await isAnsweredHere(client.getLease("k"))).toBe(false);
  });

  it("stays leader while the calling thread is busy, and serves lease reads until the lease ends", async () => {
    const electionTimeoutMs = 400;
    const engines = await startThree({ electionTimeoutMs, heartbeatIntervalMs: 50 });
    const { leaderId, term } = await engines[0]!.waitReady({ timeoutMs: 20_000 });
    const leader = engines[leaderId - 1]!;
    const client = leader.client();
    const { revision } = await client.put("k", "1");

    const until = performance.now() + 3 * electionTimeoutMs;
    while (performance.now() < until);
    expect(await client.put("k", "2")).toEqual({ revision: revision + 1 });
    expect(leader.leaderInfo).toEqual({ leaderId, term });

    await expect.poll(() => isAnsweredHere(client.getLease("k"))).toBe(true);
    expect(await client.getLease("k")).toEqual(bytes("2"));
    const others = engines.filter((engine) => engine !== leader);
    // A write acknowledged by another thread must be visible here, whichever message arrives first.
    const writer = others[0]!.client();
    for (let at = 0; at < 300; at += 1) {
      await writer.put("k", String(at));
      expect(await client.getLease("k")).toEqual(bytes(String(at)));
    }

    await Promise.all(others.map((engine) => engine.close()));
    const read = () => client.get("k", { consistency: "lease", timeoutMs: 500 });
    await expect
      .poll(() =>
        read().then(
          () => "value",
          () => "none",
        ),
      )
      .toBe("none");
    expect(await isAnsweredHere(read())).toBe(false);
    await leader.close();
  });

  it("reports a dead worker thread and rejects all pending calls", async () => {
    const made = once(process, "worker");
    const engine = await start("dies");
    const [worker] = (await made) as [Worker];
    await engine.waitReady({ timeoutMs: 10_000 });
    const client = engine.client();
    const watch = client.watch("k");
    await watch.ready();
    const next = watch.next();
    void worker.terminate();
    // This thread has not noticed the termination yet.
    const calls = [client.put("k", "1"), client.getMulti(["k"]), next].map(codeOf);
    expect(await Promise.all(calls)).toEqual(["OUTCOME_UNKNOWN", "CLOSED", "CLOSED"]);
    expect(await engine.closed).toBeInstanceOf(Error);
    expect(engine.state).toBe("failed");
    expect(await codeOf(client.getEventual("k"))).toBe("CLOSED");
    await engine.close();
  });

  it("refuses a write that reaches the thread after the engine has closed", async () => {
    const made = once(process, "worker");
    const engine = await start("late");
    const [worker] = (await made) as [Worker];
    const client = engine.client();
    // The engine learns of the exit only after this listener.
    const late = new Promise((resolve) => {
      worker.prependOnceListener("exit", () => resolve(codeOf(client.put("k", "1"))));
    });
    await engine.close();
    expect(await late).toBe("CLOSED");
  });

  it("rejects settings that cannot be cloned", async () => {
    const dataDir = (() => "data") as unknown as string;
    await expect(ThreadedEngine.start({ dataDir })).rejects.toMatchObject({
      code: "INVALID_REQUEST",
    });
  });
});

/** Starts three members in separate threads, so that blocking this thread stalls none of them. */
async function startThree(config: object): Promise<ThreadedEngine[]> {
  const ports = [await freePort(), await freePort(), await freePort()];
  const initialCluster = ports.map((port, at) => `${at + 1}=127.0.0.1:${port}`).join(",");
  return await Promise.all(
    ports.map((_, at) => start(`${at + 1}`, { ...config, nodeId: at + 1, initialCluster })),
  );
}

/** Returns the value if it resolves within microtasks, which rules out another thread. */
async function answeredHere<T>(read: Promise<T>): Promise<T | "elsewhere"> {
  let answer: T | "elsewhere" = "elsewhere";
  read.then(
    (value) => {
      answer = value;
    },
    () => undefined,
  );
  for (let at = 0; at < 10; at += 1) await undefined;
  return answer;
}

async function isAnsweredHere(read: Promise<unknown>): Promise<boolean> {
  return (await answeredHere(read)) !== "elsewhere";
}

function codeOf(call: Promise<unknown>): Promise<unknown> {
  return call.then(
    () => "none",
    (error: { code?: string }) => error.code,
  );
}
