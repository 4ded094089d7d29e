// @group processes quick
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { RemoteClient } from "../../src/client/index.ts";
import { acquireLock } from "../../src/coordination/index.ts";
import { nodeElectionDeps } from "../../src/host/shared/election-deps.ts";
import { HostElection } from "../../src/host/shared/host-election.ts";
import { EmbeddedEngine, SharedEngine } from "../../src/index.ts";
import { formatCheckedJson } from "../../src/store/storage/directory/checked-json.ts";
import { smallDisk } from "../server/small-disk.ts";
import { ended, SharedProcesses } from "./shared-processes.ts";

function newDirectory(): string {
  const root = mkdtempSync(join(tmpdir(), "d-engine-takeover-"));
  onTestFinished(() => rmSync(root, { recursive: true, force: true }));
  return join(root, "data");
}

/** Starts a process that does not increment, so killing it loses no acknowledgment. */
async function startIdle(processes: SharedProcesses, ...flags: readonly string[]) {
  const child = processes.start("read", ...flags, "stay");
  const readers = () => processes.having("read").map(({ pid }) => pid);
  await expect.poll(readers, { timeout: 40_000 }).toContain(child.pid);
  return child;
}

async function expectProgress(processes: SharedProcesses): Promise<void> {
  const before = processes.added;
  await expect.poll(() => processes.added, { timeout: 40_000 }).toBeGreaterThan(before + 10);
}

describe("the process that takes over as host of a shared directory", () => {
  it("takes over on a full disk, identifies itself, and resumes writing when space is freed", async ({
    skip,
  }) => {
    const mounted = smallDisk(16 * 1024);
    if (typeof mounted === "string") return skip(mounted);
    using disk = mounted;
    const dataDir = join(disk.path, "data");
    await using processes = new SharedProcesses(dataDir, { segmentBytes: 4 * 1024 * 1024 });
    const host = await startIdle(processes);
    const counters = [processes.start("count"), processes.start("count")];
    await expect.poll(() => processes.having("started").length).toBe(3);
    await using guest = await SharedEngine.start({ dataDir, mayHost: false });
    const client = guest.client();
    await client.put("kept", "yes");
    const ballast = join(disk.path, "ballast");
    const fillDisk = () => writeFileSync(ballast, Buffer.alloc(16 * 1024 * 1024), { flag: "a" });
    expect(fillDisk).toThrow("ENOSPC");
    const fillLog = async () => {
      for (let put = 0; put < 1_000; put++) await client.put("large", Buffer.alloc(32 * 1024));
    };
    await expect(fillLog()).rejects.toMatchObject({ code: "DISK_FULL", outcome: "rejected" });
    expect(fillDisk).toThrow("ENOSPC");

    await ended(host, "SIGKILL");
    await expect.poll(() => guest.host?.pid).toBeOneOf(counters.map(({ pid }) => pid));
    expect(await client.getString("kept")).toBe("yes");
    rmSync(ballast);
    await expectProgress(processes);
    await startIdle(processes);
    for (const counter of counters) expect(await ended(counter, "SIGTERM")).toBe(0);
    expect(Number(await client.getString("count"))).toBe(processes.added);
    expect(processes.errors).toEqual([]);
  });

  it("defers its own client's calls during startup and sends them once it is serving", async () => {
    const dataDir = newDirectory();
    const steps: string[] = [];
    await using first = await EmbeddedEngine.start(dataDir);
    const startEngine: typeof nodeElectionDeps.startEngine = (...given) => {
      steps.push("start");
      return nodeElectionDeps.startEngine(...given);
    };
    const place = await HostElection.open({ dataDir }, { ...nodeElectionDeps, startEngine });
    onTestFinished(() => place.close());
    await place.client().put("key", "value");
    steps.length = 0;
    for (const name of ["expectRetry", "retryNow"] as const) {
      const spy = vi.spyOn(RemoteClient.prototype, name).mockImplementation(() => steps.push(name));
      onTestFinished(() => spy.mockRestore());
    }

    await first.close();
    await expect.poll(() => place.host.current?.isSelf).toBe(true);
    expect(steps.slice(-3)).toEqual(["expectRetry", "start", "retryNow"]);
  });

  it("costs the guests neither locks nor calls, however long it loads the store", async () => {
    const dataDir = newDirectory();
    await using hosts = new SharedProcesses(dataDir);
    const first = await startIdle(hosts, "noCheckpoints");
    await using guest = await SharedEngine.start({
      dataDir,
      mayHost: false,
      requestTimeoutMs: 3_000,
    });
    const client = guest.client();
    for (let at = 0; at < 32; at++) await client.put("large", new Uint8Array(1_000_000));
    hosts.start("read", "slowReplay", "stay");
    await expect.poll(() => hosts.having("read").length).toBe(2);
    await using lock = await acquireLock(client, "l", { ttlMs: 3_000 });

    expect(readdirSync(dataDir, { recursive: true }).join()).not.toContain(".root");
    await ended(first, "SIGKILL");
    const killedMs = performance.now();
    await Promise.all([client.get("a"), lock.put("a", "1")]);
    expect(performance.now() - killedMs).toBeGreaterThan(3_000);
    lock.assertHeld();
  });

  it("can be killed while replaying a long log, in which case calls wait for its successor", async () => {
    const dataDir = newDirectory();
    const patient = { requestTimeoutMs: 40_000 };
    await using hosts = new SharedProcesses(dataDir, patient);
    await using counters = new SharedProcesses(dataDir, { ...patient, mayHost: false });
    const first = await startIdle(hosts, "noCheckpoints");
    await using guest = await SharedEngine.start({ dataDir, ...patient, mayHost: false });
    const client = guest.client();
    const [writers, keysEach] = [500, 100];
    const write = async (_: unknown, writer: number) => {
      for (let key = 0; key < keysEach; key++) await client.put(`keys/${writer}/${key}`, "value");
    };
    await Promise.all(Array.from({ length: writers }, write));
    const second = hosts.start("read", "dieInReplay", "stay");
    await expect.poll(() => hosts.having("read").length).toBe(2);
    const counter = counters.start("count");
    await expectProgress(counters);

    await ended(first, "SIGKILL");
    const waiting = client.getString(`keys/${writers - 1}/${keysEach - 1}`);
    await ended(second);
    expect(second.signalCode).toBe("SIGKILL");
    await startIdle(hosts);
    expect(await waiting).toBe("value");
    await expectProgress(counters);
    expect(await ended(counter, "SIGTERM")).toBe(0);
    expect(Number(await client.getString("count"))).toBe(counters.added);
    expect([...counters.having("unknown"), ...counters.errors, ...hosts.errors]).toEqual([]);
  });
});

describe("processes of different versions that share a directory", () => {
  it("keep the older process waiting as a guest, and log the reason", async () => {
    const dataDir = newDirectory();
    await using processes = new SharedProcesses(dataDir);
    const host = await startIdle(processes);
    const path = join(dataDir, "identity.json");
    const readable = readFileSync(path, "utf8");
    const newer = { ...JSON.parse(readable), crc32: undefined, format: 1_000 };
    writeFileSync(path, formatCheckedJson(newer));
    const logged: unknown[] = [];
    const error = (_line: string, fields?: object) => void logged.push(fields);
    const logger = { info: () => undefined, warn: () => undefined, error };
    await using older = await SharedEngine.start({ dataDir, logger });
    await older.client().put("key", "value");

    await ended(host, "SIGKILL");
    await expect.poll(() => logged[0]).toMatchObject({ error: { code: "VERSION_MISMATCH" } });
    const read = older.client().get("key", { timeoutMs: 200 });
    await expect(read).rejects.toMatchObject({ outcome: "rejected" });
    writeFileSync(path, readable);
    expect(await older.client().getString("key", { timeoutMs: 30_000 })).toBe("value");
  });
});
