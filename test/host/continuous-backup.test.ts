// @group processes quick
import { execFile } from "node:child_process";
import { existsSync, mkdtempSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { EmbeddedEngine, SharedEngine, ThreadedEngine } from "../../src/index.ts";
import { command, keptLines, restoredKeys } from "./backup-tools.ts";
import { SharedProcesses } from "./shared-processes.ts";
import { threeEngines } from "./three-engines.ts";

let folder: string;
let backupTo: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "continuous-backup-"));
  backupTo = join(folder, "backups");
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

const at = (name: string) => join(folder, name);
const fullBackups = () => readdirSync(backupTo).filter((name) => name.includes(".snapshot"));
const backupKey = "a secret of enough length";
/** So long that only a call or a close uploads anything. */
const onlyOnRequest = { backupLagMs: 3_600_000, closeTimeoutMs: 60_000 };

describe("backing up now", () => {
  it("works from a guest and the command line, and marks a point to go back to", async () => {
    await using _host = await ThreadedEngine.start(at("data"), { backupTo, ...onlyOnRequest });
    await using guest = await SharedEngine.start(at("data"), { backupTo });
    const client = guest.client();
    await client.put("a", "1");
    await guest.admin.backUp();
    await client.put("b", "2");
    expect((await guest.admin.status()).backups?.lagMs).toBeGreaterThan(0);
    expect(await guest.admin.backUp()).toEqual({ revision: 2 });
    await client.deleteRange({ prefix: "a" });
    const uploaded = await command({}, "snapshot", "upload", "--data-dir", at("data"));
    expect([uploaded.out, fullBackups().length]).toEqual(["ok, backed up to revision 3\n", 1]);
    expect((await command({}, "status", "--data-dir", at("data"))).out).toContain(
      "backup lag 0.0 s",
    );
    expect((await command({}, "snapshot", "list", backupTo)).out).toMatch(
      /can be restored at any point from .*\(revision 1\) to .*\(revision 3\)\n$/,
    );
    expect(await restoredKeys({}, backupTo, at("before"), "--until", "2")).toEqual({
      a: "1",
      b: "2",
    });
    expect(await restoredKeys({}, backupTo, at("now"), "--until", "2999-01-01 00:00")).toEqual({
      b: "2",
    });
    await guest.admin.backUp({ full: true });
    expect(fullBackups()).toHaveLength(2);
  });

  it("reaches the leader from a follower, and the series survives an election", async () => {
    await using cluster = await threeEngines(["1", "2", "3"].map(at), {
      backupTo,
      ...onlyOnRequest,
      // The roles must last until the transfer, on a busy machine too.
      electionTimeoutMs: 1_500,
    });
    const [leader, follower] = [await cluster.leader(), await cluster.follower()];
    await leader.client().put("a", "1");
    await follower.admin.backUp();
    await leader.client().put("b", "2");
    await leader.admin.transferLeadership(follower.identity.nodeId);
    expect(await leader.admin.backUp()).toEqual({ revision: 2 });
    expect(await restoredKeys({}, backupTo, at("new"))).toEqual({ a: "1", b: "2" });
    expect(fullBackups()).toHaveLength(1);
  });

  it("continues one series although checkpoints purge the log, also after a restart", async () => {
    const settings = { backupTo, ...onlyOnRequest };
    const expected: Record<string, string> = {};
    for (const start of [1, 2]) {
      await using engine = await EmbeddedEngine.start(at("data"), settings);
      const client = engine.client();
      for (const round of [1, 2]) {
        const key = `${start}/${round}`;
        await client.put("padding", "x".repeat(900_000));
        await client.put(key, key);
        expected[key] = key;
        // This takes a checkpoint, which purges all that the backup does not hold.
        await engine.admin.saveSnapshot();
        await client.delete("padding");
        await engine.admin.backUp();
      }
    }
    expect(readdirSync(at("data/log"))).not.toContain("0000000000000001.log");
    expect(await restoredKeys({}, backupTo, at("new"))).toEqual(expected);
    expect(fullBackups()).toHaveLength(1);
  });

  it("says why it cannot", async () => {
    await using without = await EmbeddedEngine.start(at("without"));
    await expect(without.admin.backUp()).rejects.toThrow("has no backupTo");
    writeFileSync(backupTo, "not a directory");
    const { logger, lines } = keptLines();
    const engine = await EmbeddedEngine.start(at("data"), { backupTo, logger });
    await engine.client().put("a", "1");
    const { code, err } = await command({}, "snapshot", "upload", "--data-dir", at("data"));
    expect([code, err]).toEqual([1, expect.stringMatching(/the backup failed: .*ENOTDIR/)]);
    await engine.close();
    expect(lines.at(-1)).toMatch(/stopping although .* revision 1 may not be backed up .*ENOTDIR/);
  });
});

describe("a program that stops", () => {
  it("leaves no acknowledged write behind, not even one made during the close", async () => {
    const engine = await EmbeddedEngine.start(at("data"), { backupTo, ...onlyOnRequest });
    const client = engine.client();
    let last = 0;
    const write = async () => {
      for (;;) last = (await client.put("last", `${last + 1}`)).revision;
    };
    await client.put("last", `${++last}`);
    await Promise.all([engine.close(), expect(write()).rejects.toMatchObject({ code: "CLOSED" })]);
    expect(await restoredKeys({}, backupTo, at("new"))).toEqual({ last: `${last}` });
  });

  it("is backed up even if it never calls close", async () => {
    const program = `
      const { SharedEngine } = require(process.argv[1]);
      SharedEngine.start(process.argv[2], JSON.parse(process.argv[3])).then(async (engine) => {
        await engine.client().put("a", "1");
        await engine.admin.backUp();
        await engine.client().put("b", "2");
      });`;
    const library = join(import.meta.dirname, "../../lib/index.cjs");
    const settings = JSON.stringify({ backupTo, ...onlyOnRequest });
    await promisify(execFile)(process.execPath, ["-e", program, library, at("data"), settings]);
    expect(await restoredKeys({}, backupTo, at("new"))).toEqual({ a: "1", b: "2" });
  });
});

it("keeps the log for a target that is out of reach, even across a restart", async () => {
  const { logger, lines } = keptLines();
  const small = { segmentBytes: 1 << 20, valueBytesMax: 1 << 17, snapshotLogBytes: 1 << 20 };
  const config = { backupTo, logger, ...small };
  {
    await using engine = await EmbeddedEngine.start(at("data"), config);
    await engine.client().put("first", "1");
    await engine.admin.backUp();
    renameSync(backupTo, at("away"));
    writeFileSync(backupTo, "not a directory");
    for (let count = 0; count < 40; count++)
      await engine.client().put("big", Buffer.alloc(100_000));
    await engine.client().put("big", "small");
    await engine.admin.saveSnapshot();
  }
  rmSync(backupTo);
  renameSync(at("away"), backupTo);
  await using engine = await EmbeddedEngine.start(at("data"), config);
  await engine.admin.backUp();
  expect(fullBackups()).toHaveLength(1);
  expect(await restoredKeys({}, backupTo, at("new"))).toEqual({ first: "1", big: "small" });
  await expect.poll(() => lines.join("\n")).toContain("log purged");
});

describe("restoreIfEmpty", () => {
  const settings = () => ({ backupTo, backupKey, restoreIfEmpty: true, closeTimeoutMs: 60_000 });

  async function live(key: string): Promise<void> {
    await using engine = await SharedEngine.start(at("data"), settings());
    await engine.client().put(key, "kept");
  }

  it("starts empty without a backup, and otherwise restores once for all processes", async () => {
    for (const key of ["first", "second"]) {
      await live(key);
      rmSync(at("data"), { recursive: true });
    }
    await using processes = new SharedProcesses(at("data"), settings());
    for (let count = 0; count < 3; count++) processes.start("stay");
    await using engine = await SharedEngine.start(at("data"), settings());
    await expect.poll(() => processes.having("started"), { timeout: 50_000 }).toHaveLength(3);
    expect((await engine.client().scanPrefix("")).entries).toHaveLength(2);
    await engine.admin.backUp();
    expect(readdirSync(backupTo).filter((name) => name.endsWith(".continues"))).toHaveLength(2);
    expect(processes.errors).toEqual([]);
  });

  it("never starts empty because of the key or the target, and leaves data alone", async () => {
    await live("first");
    const start = (dataDir: string, more: object) =>
      SharedEngine.start(at(dataDir), { ...settings(), ...more });
    await expect(start("new", { backupKey: `${backupKey}?` })).rejects.toThrow("different key");
    await expect(start("new", { backupTo: at("mount/backups") })).rejects.toThrow(
      "mount or create it",
    );
    writeFileSync(at("file"), "");
    await expect(start("new", { backupTo: at("file") })).rejects.toThrow("ENOTDIR");
    expect(existsSync(at("new/identity.json"))).toBe(false);
    await (await start("data", { backupTo: at("file"), logger: keptLines().logger })).close();
  });

  it.each([
    { more: { backupTo: "" }, says: "restoreIfEmpty is set without backupTo" },
    {
      more: { initialCluster: "1=127.0.0.1:1,2=127.0.0.1:2" },
      says: "only for a single node",
    },
  ])("is refused: $says", async ({ more, says }) => {
    await expect(EmbeddedEngine.start(at("data"), { ...settings(), ...more })).rejects.toThrow(
      says,
    );
  });
});

describe("d-engine snapshot restore", () => {
  it("exits with 3 only if the target has no backup", async () => {
    const restore = (from: string) => command({}, "snapshot", "restore", from, "-d", at("new"));
    expect([(await restore(folder)).code, (await restore(backupTo)).code]).toEqual([3, 1]);
  });

  it.each(["yesterday", "2027-01-05", "2027-02-30T10:00Z", "-1"])(
    "refuses --until %s",
    async (until) => {
      const { code, err } = await command(
        {},
        "snapshot",
        "restore",
        folder,
        "-d",
        at("new"),
        `--until=${until}`,
      );
      expect([code, err]).toEqual([
        2,
        expect.stringContaining(
          until.includes("02-30") ? "no such date" : "Use a revision, or a time such as",
        ),
      ]);
    },
  );
});
