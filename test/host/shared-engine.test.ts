// @group processes quick
import { execFile } from "node:child_process";
import {
  chmodSync,
  chownSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { schedule } from "../../src/coordination/index.ts";
import { EmbeddedEngine, SharedEngine } from "../../src/index.ts";
import { CLI } from "../../tools/harness/index.ts";
import { engineIn, temporaryDirectory } from "./engine-in.ts";
import { anotherUser, ended, SharedProcesses } from "./shared-processes.ts";

const user = anotherUser();

let root: string;
let directory: string;
let processes: SharedProcesses;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "d-engine-shared-"));
  directory = join(root, "data");
  processes = new SharedProcesses(directory);
});
afterEach(async () => {
  await processes[Symbol.asyncDispose]();
  rmSync(root, { recursive: true, force: true });
});

/** Returns the number of acknowledged increments across all processes, and the stored counter. */
async function counted(): Promise<{ readonly acknowledged: number; readonly stored: number }> {
  await using engine = await SharedEngine.start(directory);
  const stored = Number(await engine.client().getString("count"));
  return { acknowledged: processes.added, stored };
}

describe("processes that share a directory", () => {
  it("accept a value that is larger than their first log files", async () => {
    const limits = { requestBytesMax: 32 * 2 ** 20, valueBytesMax: 12 * 2 ** 20 };
    await using engine = await SharedEngine.start(directory, limits);
    const first = readdirSync(join(directory, "log")).find((name) => name.endsWith("1.log"))!;
    expect(statSync(join(directory, "log", first)).size).toBeLessThan(2 ** 20);
    await engine.client().put("large", new Uint8Array(10 * 2 ** 20), { timeoutMs: 30_000 });
    expect((await engine.client().get("large"))?.length).toBe(10 * 2 ** 20);
  });

  it("can alternate with an EmbeddedEngine", async () => {
    for (const [at, Engine] of [EmbeddedEngine, SharedEngine, EmbeddedEngine].entries()) {
      await using engine = await Engine.start(directory);
      expect(await engine.client().put("key", "value")).toMatchObject({ revision: at + 1 });
    }
  });

  it("elect exactly one host when four of them start together", async () => {
    for (let at = 0; at < 4; at++) processes.start("read", "stay");
    await expect.poll(() => processes.having("read").length, { timeout: 50_000 }).toBe(4);
    const hosts = processes.having("started").filter(({ started }) => started === "host");
    expect(hosts).toHaveLength(1);
    expect(processes.errors).toEqual([]);
  });

  it("can be node:cluster workers", async () => {
    const primary = processes.start("cluster", "count");
    await expect.poll(() => new Set(processes.having("added").map(({ pid }) => pid)).size).toBe(2);
    await ended(primary, "SIGTERM");
    const { acknowledged, stored } = await counted();
    expect(stored).toBe(acknowledged);
  });

  it.skipIf(user === undefined)(
    "get a clear error if the host process runs as another user (needs root)",
    async () => {
      mkdirSync(directory);
      chmodSync(root, 0o755);
      chownSync(directory, user!.uid, user!.gid);
      expect(await ended(processes.startAs(user!, "read", "end"))).toBe(0);
      const host = processes.start("read", "stay");
      await expect.poll(() => processes.having("read").length).toBe(2);
      // Version 0.2.0 leaves its sockets owned by root when it runs as root.
      const lock = join(directory, "lock");
      for (const entry of readdirSync(lock, { withFileTypes: true })) {
        if (entry.isSocket()) chownSync(join(lock, entry.name), 0, 0);
      }
      expect(await ended(processes.startAs(user!, "read", "end"))).toBe(1);
      const expected = `process ${host.pid} (node shared-worker.mjs) has ${directory} open as a different user`;
      expect(processes.errors.join("\n")).toContain(expected);
    },
  );

  it("exit on their own when idle", async () => {
    const host = processes.start("read", "end");
    expect(await ended(host)).toBe(0);
    const other = processes.start("count");
    await expect.poll(() => processes.added).toBeGreaterThan(1);
    expect(await ended(processes.start("read", "end"))).toBe(0);
    expect(other.exitCode).toBeNull();
  });
});

describe("SharedEngine", () => {
  it("shares one engine between two start() calls in a process until both handles are closed", async () => {
    const engines = await Promise.all([1, 2].map(() => SharedEngine.start(directory)));
    const [one, other] = engines as [SharedEngine, SharedEngine];
    expect(one.host).toMatchObject({ pid: process.pid, isSelf: true });
    await one.client().put("key", "value");
    await one.close();
    expect(await other.client().getString("key")).toBe("value");
    await other.close();
    expect(await other.closed).toBeUndefined();
    await expect(other.client().get("key")).rejects.toMatchObject({ code: "CLOSED" });
  });

  it("says whose limit is in force if a guest was given another", async () => {
    const dataDir = temporaryDirectory();
    await engineIn(dataDir, { valueBytesMax: 1_000 });
    await using guest = await SharedEngine.start(dataDir, { valueBytesMax: 2_000 });
    await expect(guest.client().put("a", "x".repeat(1_500))).rejects.toThrow(
      `the host (process ${process.pid}) are in force: valueBytesMax is 1000 there, not 2000`,
    );
  });

  it("reports a schedule that gets no watch, and still runs it", async () => {
    await using engine = await SharedEngine.start(temporaryDirectory(), { watchesMax: 1 });
    await engine.client().watch("a").ready();
    const seen = new Set<string>();
    schedule(engine.client(), "job", "* * * * * *", () => seen.add("run"), {
      onError: (error) => seen.add(String(error)),
      onMissed: () => undefined,
    });
    await expect
      .poll(() => [...seen].sort())
      .toEqual([expect.stringContaining("watchesMax"), "run"]);
  });

  it("leaves only regular files after closing, so that the directory can be copied", async () => {
    const engine = await SharedEngine.start(directory);
    await engine.client().grantLease(60_000);
    await engine.close();
    expect(readdirSync(join(directory, "lock"))).toEqual([]);
  });

  it("does not wait for a killed host if mayHost is false", async () => {
    const host = processes.start("read", "stay");
    await expect.poll(() => processes.having("read").length).toBe(1);
    await ended(host, "SIGKILL");
    const guest = SharedEngine.start({ dataDir: directory, mayHost: false });
    await expect(guest).rejects.toMatchObject({ code: "CLUSTER_UNAVAILABLE" });
  });

  it("rejects a directory that another machine has open", async () => {
    await (await SharedEngine.start(directory)).close();
    let beats = 0;
    const beat = (): void => {
      const holder = { id: "elsewhere", name: "other", pid: 1, program: "node", sinceMs: 1 };
      writeFileSync(
        join(directory, "lock/holder.json"),
        JSON.stringify({ ...holder, beats: ++beats }),
      );
    };
    beat();
    const beating = setInterval(beat, 200);
    try {
      await expect(SharedEngine.start(directory)).rejects.toMatchObject({
        code: "DATA_DIR_LOCKED",
        message: expect.stringContaining("machine other"),
      });
    } finally {
      clearInterval(beating);
    }
  });

  it("serves CLI commands without a TCP port", async () => {
    await using engine = await SharedEngine.start(directory);
    await engine.client().put("key", "value");
    const given = [CLI, "get", "key", "--data-dir", directory];
    // --data-dir must override endpoints from the environment.
    const env = { ...process.env, D_ENGINE_ENDPOINTS: "127.0.0.1:1" };
    const { stdout } = await promisify(execFile)(process.execPath, given, { env });
    expect(stdout).toBe("value\n");
  });

  it("lets a CLI command open the directory temporarily if no process has it open", async () => {
    await using engine = await SharedEngine.start(directory);
    await engine.client().put("key", "value");
    await engine.close();
    const run = (...given: readonly string[]) =>
      promisify(execFile)(process.execPath, [CLI, ...given]);
    expect(await run("get", "key", "--data-dir", directory)).toMatchObject({ stdout: "value\n" });
    const wrong = join(root, "dta");
    await expect(run("get", "key", "--data-dir", wrong)).rejects.toMatchObject({
      stderr: expect.stringContaining(`no data found in ${wrong}`),
    });
  });
});
