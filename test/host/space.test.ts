// @group processes
import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { runCli } from "../../src/cli/run-cli.ts";
import { type ClusterAdmin, connectAdmin, type KeyListing } from "../../src/client/index.ts";
import { type Engine, SharedEngine } from "../../src/index.ts";
import { queue } from "../../src/jobs/index.ts";
import { restoredKeys } from "./backup-tools.ts";
import { capture } from "./captured-io.ts";
import { engineIn, temporaryDirectory } from "./engine-in.ts";
import { threeEngines } from "./three-engines.ts";

const MIB = 2 ** 20;
const listen = "127.0.0.1:0";
const text = (bytes: Uint8Array) => Buffer.from(bytes).toString();
const namesOf = ({ entries }: KeyListing) =>
  entries.map((entry) => text(entry.key) + (entry.kind === "folder" ? `(${entry.keys})` : ""));

async function run(...args: string[]) {
  const { io, result } = capture();
  return { code: await runCli(args, io), ...result() };
}

/** Writes `count` values of 1 MiB under `big/`. */
async function fill(engine: Engine, count: number): Promise<void> {
  for (let i = 0; i < count; i++) await engine.client().put(`big/${i}`, new Uint8Array(MIB));
}

/** Runs `check` with the admin of a host, of a guest, and of a network client. */
async function withEachAdmin(
  host: Engine,
  dataDir: string,
  check: (admin: ClusterAdmin) => Promise<void>,
): Promise<void> {
  await using guest = await SharedEngine.start(dataDir);
  await using remote = connectAdmin([host.address ?? ""]);
  for (const admin of [host.admin, guest.admin, remote]) await check(admin);
}

/** Resolves to 0 on a system without `du`. */
async function distanceFromDu(admin: ClusterAdmin, dataDir: string): Promise<number> {
  const { directory } = await admin.space({ limit: 1 });
  const du = spawnSync("du", ["-sk", dataDir], { encoding: "utf8" }).stdout;
  return du ? Math.abs(Number.parseInt(du, 10) * 1024 - directory!.totalBytes) : 0;
}

describe("admin.space", () => {
  it("splits the directory and the data, and status tells how full the store is", async () => {
    const dataDir = temporaryDirectory();
    const engine = await engineIn(dataDir, { storeBytesMax: 8 * MIB, listen });
    await fill(engine, 6);
    const client = engine.client();
    await client.put("big/0", new Uint8Array(MIB));
    await Promise.all(Array.from({ length: 1_100 }, (_, at) => client.put(`app/sess:${at}`, "")));
    await client.put("lone", "12");
    await client.put("_coordination/jobs/a%2Fb/failed-v2/1", "x".repeat(100));
    await client.put("_coordination/bullmq/c/ready/1", "");
    await withEachAdmin(engine, dataDir, async (admin) => {
      const { space } = await admin.status();
      expect(space).toMatchObject({ quotaBytes: 8 * MIB, limitedBy: "quota", level: "scarce" });
      expect(space?.diskFreeBytes).toBeGreaterThan(MIB);
      const { directory, contents } = await admin.space({ limit: 3 });
      const { totalBytes = 0, reclaimableBytes: _, ...parts } = directory ?? {};
      expect(Object.values<number>(parts).reduce((sum, bytes) => sum + bytes)).toBe(totalBytes);
      const inMib = (bytes = 0) => Math.round(bytes / MIB);
      expect([inMib(directory?.liveBytes), inMib(directory?.historyBytes)]).toEqual([6, 1]);
      // The engine may still be writing files between the two measurements.
      await expect.poll(() => distanceFromDu(admin, dataDir)).toBeLessThan(65_536);
      expect(contents?.prefixes.map(({ prefix, keys }) => [text(prefix), keys])).toEqual([
        ["big/", 6],
        ["app/sess:", 1_100],
        ["_coordination/", 2],
      ]);
      expect(contents?.rest).toEqual({ keys: 1, bytes: 6 });
      expect(contents?.queues).toEqual([
        { kind: "jobs", name: "a/b", keys: 1, bytes: 136, finishedJobs: 1 },
        { kind: "bullmq", name: "c", keys: 1, bytes: 30, finishedJobs: 0 },
      ]);
      expect((await admin.space({ prefix: "big/" })).contents?.prefixes).toHaveLength(6);
      await expect(admin.space({ limit: 0 })).rejects.toThrow("from 1 to 1000, got 0");
    });
    const scans = await Promise.allSettled(Array.from({ length: 9 }, () => engine.admin.space()));
    expect(scans.filter(({ status }) => status === "rejected")).toMatchObject([
      { reason: { code: "RATE_LIMITED" } },
    ]);
  });

  it("counts the finished jobs of a real queue", async () => {
    const engine = await engineIn(temporaryDirectory());
    const mails = queue<string>(engine.client(), "mails");
    await using _worker = mails.work(async () => undefined);
    await mails.add("x".repeat(50_000));
    await expect
      .poll(async () => (await engine.admin.space()).contents?.queues)
      .toMatchObject([{ name: "mails", finishedJobs: 1 }]);
  });

  it("shows status without credentials, but no key names", async () => {
    const engine = await engineIn(temporaryDirectory(), { listen });
    await engine.client().put("secret/key", "1");
    await engine.auth.addUser("root");
    await engine.auth.grantRole("root", "root");
    const tokenFile = join(temporaryDirectory(), "token");
    writeFileSync(tokenFile, await engine.auth.createToken("root", "t"));
    await engine.auth.enable();
    const status = ["status", "-e", engine.address ?? ""];
    const { code, out } = await run(...status);
    expect([code, out.includes("secret/")]).toEqual([0, false]);
    expect(out).toMatch(/11 B {2}live data[^$]*not shown: it takes a --user/);
    expect((await run(...status, "--token-file", tokenFile)).out).toContain("secret/key  (1 key)");
  });
});

describe("admin.listKeys", () => {
  it("lists folders in pages, and tells when keys expire", async () => {
    const dataDir = temporaryDirectory();
    const engine = await engineIn(dataDir, { listen });
    const client = engine.client();
    for (const key of ["_coordination/x", "a", "a/", "a/1", "a/b/2", "a0"])
      await client.put(key, "v");
    const lease = await client.grantLease(180_000, { keepAlive: false });
    await client.put("t/1", "v", { ttlMs: 60_000 });
    await client.put("t/2", "v", { expiresAt: Date.now() + 120_000 });
    await client.put("t/3", "v", { lease });
    await withEachAdmin(engine, dataDir, async (admin) => {
      const first = await admin.listKeys({ limit: 2, hideInternal: true });
      expect(namesOf(first)).toEqual(["a", "a/(3)"]);
      expect(first).toMatchObject({ more: true, keys: 8, hiddenKeys: 1 });
      const second = await admin.listKeys({ after: "a/", limit: 2 });
      expect([namesOf(second), second.more]).toEqual([["a0", "t/(3)"], false]);
      expect(namesOf(await admin.listKeys({ prefix: "a/" }))).toEqual(["a/", "a/1", "a/b/(1)"]);
      expect(namesOf(await admin.listKeys({ after: "a/1", limit: 1, recursive: true }))).toEqual([
        "a/b/2",
      ]);
      const keys = await Promise.all(
        ["a", "t/1", "t/2", "t/3"].map((key) => admin.describeKey(key)),
      );
      const minutes = keys.map((key) => key?.expiresInMs && Math.round(key.expiresInMs / 60_000));
      expect(minutes).toEqual([undefined, 1, 2, 3]);
      expect(keys.map((key) => key?.lease)).toEqual([0, 0, 0, lease.id]);
      expect(await admin.describeKey("t/")).toBeUndefined();
    });
    expect((await run("ls", "t/", "--data-dir", dataDir)).out).toMatch(/^t\/1 +1 B +20\S+Z +-$/m);
    expect((await run("ls", "--limit", "3", "--data-dir", dataDir)).err).toContain("--after a/");
  });
});

describe("compact", () => {
  it("frees a stopped directory whose last write deleted everything, as status advises", async () => {
    const dataDir = temporaryDirectory();
    const engine = await engineIn(dataDir);
    await engine.client().put("kept", "1");
    await fill(engine, 10);
    await engine.admin.saveSnapshot();
    await engine.client().deleteRange({ prefix: "big/" });
    const on = ["--data-dir", dataDir];
    expect((await run("status", ...on)).out).toMatch(
      /10 MiB {2}history[^$]*"d-engine compact --data/,
    );
    await engine.close();
    const stopped = await run("status", ...on);
    expect([stopped.code, stopped.out]).toEqual([
      1,
      expect.stringMatching(/20 MiB {2}page and snapshot files[^$]*d-engine space/),
    ]);
    expect((await run("compact", ...on)).out).toMatch(
      /is 14\n.* took \d\d MiB, and now takes 3\.\d MiB\n$/,
    );
    expect(JSON.parse((await run("space", "--json", ...on)).out)).toMatchObject({
      contents: { prefixes: [{ prefix: "kept", bytes: 5 }], keys: 1 },
    });
  });

  it("keeps every write that is acknowledged meanwhile, also in the backup", async () => {
    const [dataDir, backupTo] = [temporaryDirectory(), temporaryDirectory()];
    const engine = await engineIn(dataDir, { backupTo, backupLagMs: 3_600_000 });
    await engine.admin.backUp();
    await fill(engine, 4);
    await engine.client().deleteRange({ prefix: "big/" });
    await using guest = await SharedEngine.start(dataDir);
    let [written, isOver] = [0, false];
    const writers = [1, 2, 3].map(async () => {
      while (!isOver) await engine.client().put(`key/${written++}`, "v");
    });
    const results = await Promise.all([guest.admin.compact(), engine.admin.compact()]);
    isOver = true;
    await Promise.all(writers);
    // The first to finish measures the directory while the second is writing files.
    expect(Math.min(...results.map(({ bytesAfter }) => bytesAfter))).toBeLessThan(4 * MIB);
    await engine.admin.backUp();
    await guest.close();
    await engine.close();
    expect((await (await engineIn(dataDir)).admin.space()).keys).toBe(written);
    expect(readdirSync(backupTo).filter((name) => name.includes(".snapshot"))).toHaveLength(1);
    const restored = await restoredKeys({}, backupTo, join(temporaryDirectory(), "restored"));
    expect(Object.keys(restored)).toHaveLength(written);
  });

  it("does not wait for a backup that has every write, and lets the next start continue it", async () => {
    const [dataDir, backupTo] = [temporaryDirectory(), temporaryDirectory()];
    const settings = { backupTo, backupLagMs: 3_600_000 };
    const engine = await engineIn(dataDir, settings);
    await fill(engine, 3);
    await engine.admin.backUp();
    await engine.client().put("b", "2");
    // Only the first run has something to upload. A wait for the backup would last 5 s.
    for (const _ of [1, 2]) {
      const { code, out } = await run("compact", "--timeout", "4s", "--data-dir", dataDir);
      expect([code, out]).toEqual([0, expect.stringContaining("the backup, which continues")]);
      expect((await engine.admin.status()).backups).toMatchObject({ lagMs: 0 });
    }
    await engine.close();
    const again = await engineIn(dataDir, settings);
    await again.client().put("c", "3");
    await again.admin.backUp();
    expect(readdirSync(backupTo).filter((name) => name.includes(".snapshot"))).toHaveLength(1);
  });

  it("keeps the snapshots if a page is damaged", async () => {
    const dataDir = temporaryDirectory();
    const engine = await engineIn(dataDir, { snapshotsKept: 2 });
    await fill(engine, 1);
    await engine.admin.saveSnapshot();
    const files = (folder: string, end: string) =>
      readdirSync(join(dataDir, folder)).filter((name) => name.endsWith(end));
    const damaged = join(dataDir, "pages", files("pages", ".pages")[0]!);
    writeFileSync(damaged, readFileSync(damaged).fill(1, 1_000, 1_001));
    await expect(engine.admin.compact()).rejects.toMatchObject({ code: "DATA_CORRUPTION" });
    expect(files("snapshots", ".pb")).toHaveLength(1);
  });

  it("keeps the log that logTailBytes asks for", async () => {
    const engine = await engineIn(temporaryDirectory(), { logTailBytes: 64 * MIB });
    await fill(engine, 2);
    expect(await engine.admin.compact({ revision: 1 })).toMatchObject({
      oldestRevision: 1,
      logKeptFor: "setting",
    });
    await expect(engine.admin.compact({ revision: 9 })).rejects.toMatchObject({
      code: "INVALID_REQUEST",
    });
  });

  it("frees a follower's disk, and keeps the leader's log for a member that is down", async () => {
    const directories = [1, 2, 3].map(temporaryDirectory);
    await using cluster = await threeEngines(directories);
    const leader = await cluster.leader();
    const [down, follower] = cluster.engines.filter((engine) => engine !== leader);
    if (down === undefined || follower === undefined) throw new Error("no followers");
    await down.close();
    await fill(leader, 4);
    await leader.client().deleteRange({ prefix: "big/" });
    const { nodeId } = follower.identity;
    const { bytesAfter, ...result } = await follower.admin.compact();
    expect([result, bytesAfter < 4 * MIB]).toMatchObject([{ nodeId, oldestRevision: 7 }, true]);
    await leader.client().put("a", "1");
    for (const target of [
      ["-e", follower.address ?? ""],
      ["--data-dir", directories[nodeId - 1] ?? ""],
    ]) {
      const oldestRevision = (await leader.admin.status()).revision;
      expect(JSON.parse((await run("compact", "--json", ...target)).out)).toMatchObject({
        nodeId,
        oldestRevision,
      });
      await leader.client().put("a", "2");
    }
    expect(await leader.admin.compact()).toMatchObject({ logKeptFor: "member" });
    expect((await leader.admin.space()).directory?.logBytes).toBeGreaterThan(4 * MIB);
  });
});
