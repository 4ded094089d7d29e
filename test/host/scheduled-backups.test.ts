// @group processes
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { EmbeddedEngine, loadConfig, SharedEngine } from "../../src/index.ts";
import { freePort } from "../../tools/harness/index.ts";
import { command, keptLines, restoredKeys } from "./backup-tools.ts";
import { ended, SharedProcesses } from "./shared-processes.ts";
import { threeEngines } from "./three-engines.ts";

let folder: string;
let backupTo: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "scheduled-backups-"));
  backupTo = join(folder, "backups");
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

const at = (name: string) => join(folder, name);
const names = () => (existsSync(backupTo) ? readdirSync(backupTo).sort() : []);
const finished = () => names().filter((name) => /\.snapshot(\.enc)?$/.test(name));
const backupKey = "a secret of enough length";

/** Runs a program that writes one key and exits. Its backups are always due. */
async function runBriefly(dataDir: string, key: string, settings: object = {}): Promise<void> {
  const lastMs = Math.max(0, ...names().map((name) => statSync(join(backupTo, name)).mtimeMs));
  {
    await using engine = await EmbeddedEngine.start(at(dataDir));
    await engine.client().put(key, "plain value");
  }
  await expect.poll(() => Date.now() - lastMs).toBeGreaterThan(1_000);
  const config = { backupTo, backupIntervalMs: 1_000, ...settings };
  await (await EmbeddedEngine.start(at(dataDir), config)).close();
}

describe("scheduled backups into a directory", () => {
  it("are configured by file and environment, encrypted, listed and restored", async () => {
    writeFileSync(at("node.toml"), `[backup]\nto = ${JSON.stringify(backupTo)}\n`);
    const environment = { D_ENGINE__BACKUP__KEY: backupKey };
    const { dataDir: _, ...config } = loadConfig({ file: at("node.toml"), environment });
    await runBriefly("data", "a", config);
    const [name = ""] = finished();
    expect(readFileSync(join(backupTo, name)).includes("plain value")).toBe(false);
    const listed = await command({}, "snapshot", "list", "--config", at("node.toml"));
    expect(listed.out).toMatch(new RegExp(`^TAKEN.*\\n.* 1 .*${name}\\n$`));
    const printed = await command(environment, "config", "print");
    expect(printed.out).not.toContain(backupKey);

    const restore = ["snapshot", "restore", backupTo, "--data-dir", at("new")];
    const wrong = await command({ D_ENGINE__BACKUP__KEY: `${backupKey}?` }, ...restore);
    expect(wrong).toMatchObject({ code: 1, err: expect.stringContaining("with a different key") });
    expect(existsSync(at("new"))).toBe(false);
    expect(await restoredKeys(environment, backupTo, at("new"))).toEqual({ a: "plain value" });
    const again = await command(environment, ...restore);
    expect(again).toMatchObject({ code: 1, err: expect.stringContaining("is not empty") });

    cpSync(join(backupTo, name), at("renamed"));
    expect((await command(environment, "snapshot", "inspect", at("renamed"))).out).toMatch(
      / bytes when decrypted, [\s\S]* 1 keys/,
    );
  });

  it("fall back from a damaged latest backup only on request", async () => {
    await runBriefly("data", "a", { backupLagMs: 0 });
    await runBriefly("data", "b", { backupLagMs: 0 });
    const [older, latest] = finished().map((name) => join(backupTo, name));
    writeFileSync(latest!, readFileSync(latest!).subarray(0, -1));
    const refused = await command({}, "snapshot", "restore", backupTo, "--data-dir", at("new"));
    expect(refused.err).toContain(`add --skip-damaged to try ${older}`);
    const keys = await restoredKeys({}, backupTo, at("new"), "--skip-damaged");
    expect(Object.keys(keys)).toEqual(["a"]);
  });

  it("of two stores in one directory are neither deleted nor confused", async () => {
    await runBriefly("one", "a", { backupsKept: 1, backupDaysKept: 0 });
    await runBriefly("two", "b", { backupsKept: 1, backupDaysKept: 0 });
    const refused = await command({}, "snapshot", "restore", backupTo, "--data-dir", at("new"));
    expect(refused.err).toContain("has backups of more than one store");
    const [first] = JSON.parse(
      (await command({}, "snapshot", "list", backupTo, "--json")).out,
    ).backups;
    const keys = await restoredKeys({}, backupTo, at("new"), "--cluster", first.clusterId);
    expect(Object.keys(keys)).toEqual(["a"]);
  });

  it("say which writes are left out if one backup is restored by its name", async () => {
    {
      await using engine = await EmbeddedEngine.start(at("data"), { backupTo });
      await engine.client().put("a", "1");
      await engine.admin.backUp();
      await engine.client().put("b", "2");
    }
    const restore = (source: string, into: string) =>
      command({}, "snapshot", "restore", source, "--data-dir", at(into));
    const backup = join(backupTo, finished()[0]!);
    const { code, err } = await restore(backup, "named");
    expect(code).toBe(0);
    expect(err).toMatch(/\(revision 1\), and the writes up to .* \(revision 2\) were NOT restored/);
    const [, cluster = ""] = /with --cluster (\S+)/.exec(err)!;
    const keys = await restoredKeys({}, backupTo, at("whole"), "--cluster", cluster);
    expect(keys).toEqual({ a: "1", b: "2" });
    expect((await restore(backupTo, "staging")).out).toContain("give this copy another backupTo");

    cpSync(backup, at(`alone/${finished()[0]}`));
    expect((await restore(at(`alone/${finished()[0]}`), "copied")).err).toBe("");
  });

  it("are listed with a mark where another store with the same cluster id begins", async () => {
    mkdirSync(backupTo);
    for (const [hour, revision] of [8, 9, 1, 2].entries()) {
      const name = `d-engine-20270105T0${hour}0000.000Z-ab-0000000${hour}-r${revision}.0.snapshot`;
      writeFileSync(join(backupTo, name), "");
    }
    const { out } = await command({}, "snapshot", "list", backupTo);
    expect(out).toMatch(/r8.*\n.*r9.*\n-- .*another store.*\n.*r1.*\n.*r2.*\n$/);
  });

  it.each([
    { settings: {}, warnings: 1 },
    { settings: { backupKey }, warnings: 0 },
  ])("warn if the key is only in the environment: $warnings", async ({ settings, warnings }) => {
    vi.stubEnv("D_ENGINE__BACKUP__KEY", backupKey);
    onTestFinished(() => void vi.unstubAllEnvs());
    const { logger, lines } = keptLines();
    await using _engine = await EmbeddedEngine.start(at("data"), { backupTo, logger, ...settings });
    expect(lines.filter((line) => line.includes("are not encrypted"))).toHaveLength(warnings);
  });

  it("must be outside the data directory", async () => {
    await expect(EmbeddedEngine.start(folder, { backupTo })).rejects.toThrow(
      "is inside the data directory",
    );
  });

  it("show a failure in the log, the status and the metrics", async () => {
    writeFileSync(backupTo, "not a directory");
    const { logger, lines } = keptLines();
    const [listen, adminListen] = [
      `127.0.0.1:${await freePort()}`,
      `127.0.0.1:${await freePort()}`,
    ];
    const config = { backupTo, backupIntervalMs: 1_000, logger, listen, adminListen };
    await using engine = await EmbeddedEngine.start(at("data"), config);
    await engine.client().put("a", "1");
    const status = async () => (await command({}, "status", "--endpoints", listen)).out;
    const metrics = async () => await (await fetch(`http://${adminListen}/metrics`)).text();
    await expect.poll(status).toContain("warning    the backup is overdue");
    expect(await status()).toContain(`the last backup failed: reading ${backupTo} failed: ENOTDIR`);
    expect(lines.join("\n")).toMatch(/backup failed.*ENOTDIR[\s\S]*backup overdue/);
    expect(await metrics()).toMatch(/backup_failing\{.*\} 1\n[\s\S]*backup_overdue\{.*\} 1\n/);

    await engine.auth.addUser("root", { password: backupKey });
    await engine.auth.grantRole("root", "root");
    await engine.auth.enable();
    expect(await status()).toContain("the last backup failed: the node's log has the reason");

    rmSync(backupTo);
    // The backup is up to date a moment before its attempt ends and clears the warnings.
    await expect.poll(status).toMatch(/^(?![\s\S]*warning)[\s\S]*backup {5}up to date as of/);
    await expect
      .poll(metrics)
      .toMatch(/backup_timestamp_seconds\{.*\} \d{10}[\s\S]*overdue\{.*\} 0\n/);
  });

  it("are taken once per cluster, across a change of leader", async () => {
    const settings = { backupTo, backupIntervalMs: 1_000, backupsKept: 1, backupDaysKept: 0 };
    const { logger, lines } = keptLines();
    await using cluster = await threeEngines(["1", "2", "3"].map(at), { ...settings, logger });
    const [leader, follower] = [await cluster.leader(), await cluster.follower()];
    await leader.client().put("a", "1");
    const saved = () => lines.filter((line) => line.startsWith("backup saved"));
    await expect.poll(saved).toHaveLength(1);
    const status = await command({}, "status", "--endpoints", follower.address!);
    expect(status.out).toContain("backup     up to date as of");

    await leader.admin.transferLeadership(follower.identity.nodeId);
    await follower.client().put("b", "2");
    await expect.poll(finished).toEqual([expect.stringContaining("-r2.0.")]);
    expect(saved()).toHaveLength(2);
  });
});

describe("scheduled backups of a SharedEngine", () => {
  it("continue in the process that takes over from a killed host", async () => {
    const settings = { backupTo, backupIntervalMs: 1_000, backupsKept: 1, backupDaysKept: 0 };
    await using processes = new SharedProcesses(at("data"), settings);
    const host = processes.start("stay");
    await expect.poll(() => processes.having("started")).toHaveLength(1);
    await using engine = await SharedEngine.start(at("data"), settings);
    await engine.client().put("a", "1");
    await expect.poll(finished).toHaveLength(1);
    await ended(host, "SIGKILL");
    const unfinished = `${finished()[0]}.${host.pid}.part`;
    writeFileSync(join(backupTo, unfinished), "");
    const [first] = finished();
    // Only a backup of a later interval replaces the first.
    const interval = () => Math.floor(Date.now() / settings.backupIntervalMs);
    await expect.poll(interval).toBeGreaterThan(interval());
    await engine.client().put("b", "2", { timeoutMs: 20_000 });
    await expect.poll(() => names().filter((name) => name.startsWith(first!))).toEqual([]);
    await engine.admin.backUp();
    expect(await restoredKeys({}, backupTo, at("new"))).toEqual({ a: "1", b: "2" });
  });

  it("warn a guest, even without a logger, if the host takes none", async () => {
    await using _host = await EmbeddedEngine.start(at("data"));
    const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
    onTestFinished(() => warn.mockRestore());
    await using _guest = await SharedEngine.start(at("data"), { backupTo });
    expect(warn.mock.calls).toEqual([
      [
        expect.stringContaining("the host was started without backupTo"),
        { code: "D_ENGINE_BACKUP" },
      ],
    ]);
  });
});
