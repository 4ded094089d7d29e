// @group processes
import { createHash } from "node:crypto";
import {
  createReadStream,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  statSync,
  truncateSync,
} from "node:fs";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { HostElection } from "../../src/host/shared/host-election.ts";
import { HostStatus } from "../../src/host/shared/host-status.ts";
import { EmbeddedEngine, SharedEngine } from "../../src/index.ts";
import { backupPieces, verifyBackup } from "../../src/member/backup/format/backup-file.ts";
import { inspectSnapshot } from "../../src/member/backup/format/inspect-snapshot.ts";
import { restoreDirectory } from "../../src/member/server/backups/restore-directory.ts";
import { DirectoryRepair } from "../../src/store/storage/repair/directory-repair.ts";
import { command, keptLines } from "./backup-tools.ts";

const [oldKey, newKey] = ["the first made-up secret", "the second made-up secret"];
const countOf = async (engine) =>
  (await engine.client().range({ prefix: "orders/" }, { countOnly: true })).count;

function deployment() {
  const root = mkdtempSync(join(tmpdir(), "restore-if-behind-"));
  onTestFinished(() => rmSync(root, { recursive: true, force: true }));
  const backupTo = `${root}/backups`;
  const { lines: warnings, logger } = keptLines();
  const start = (name, settings = {}) =>
    SharedEngine.start(`${root}/${name}`, { backupTo, restoreIfEmpty: true, logger, ...settings });
  /** Adds orders, and resolves to how many there were before. */
  const deploy = async (name, orders, settings = {}) => {
    const engine = await start(name, settings);
    try {
      const found = await countOf(engine);
      for (let at = found; at < found + orders; at++)
        await engine.client().put(`orders/${at}`, "paid");
      return found;
    } finally {
      await engine.close();
    }
  };
  return { root, backupTo, warnings, deploy };
}

/** Takes part like a process of its own, which a second `SharedEngine.start` would not. */
async function share(config) {
  const election = await HostElection.open(config);
  onTestFinished(() => election.close());
  await HostStatus.open(election, 20_000);
  return election;
}

const noBackups = { backupTo: undefined, restoreIfEmpty: undefined };

describe("restoreIfEmpty", () => {
  it("restores machines that take turns", async () => {
    const { deploy } = deployment();
    for (let count = 0; count < 10; count++)
      expect(await deploy(count % 2 ? "green" : "blue", 1)).toBe(count);
  });

  it("keeps the last three old copies of a directory", async () => {
    const { root, deploy } = deployment();
    await deploy("blue", 1);
    await deploy("green", 1);
    // Copies are named by the second, so deploys in a test would replace each other's.
    const earlier = [1, 2, 3].map((day) => `damaged-2001-01-0${day}T00-00-00-behind`);
    for (const name of earlier) mkdirSync(`${root}/blue/${name}`);
    await deploy("blue", 0);
    const kept = readdirSync(`${root}/blue`)
      .filter((name) => name.endsWith("-behind"))
      .sort();
    expect(kept).toEqual([earlier[1], earlier[2], expect.any(String)]);
    expect(readdirSync(`${root}/blue/${kept[2]}`)).toContain("identity.json");
  });

  it("keeps a write that arrives between the comparison and the exchange", async () => {
    const { root, backupTo, deploy } = deployment();
    await deploy("blue", 1);
    await deploy("green", 1);
    const { open } = DirectoryRepair;
    const spy = vi.spyOn(DirectoryRepair, "open").mockImplementationOnce(async (options) => {
      await using script = await EmbeddedEngine.start(`${root}/blue`);
      await script.client().put("racing", "acknowledged");
      await script.close();
      return await open.call(DirectoryRepair, options);
    });
    onTestFinished(() => spy.mockRestore());
    await using engine = await EmbeddedEngine.start(`${root}/blue`, {
      backupTo,
      restoreIfEmpty: true,
    });
    expect(await engine.client().getString("racing")).toBe("acknowledged");
  });

  it("restores a directory that a script has only opened", async () => {
    const { deploy } = deployment();
    await deploy("old", 4);
    await deploy("new", 0, noBackups);
    expect(await deploy("new", 1)).toBe(4);
  });

  it("refuses a directory that a script has filled, and changes neither it nor the backups", async () => {
    const { backupTo, deploy } = deployment();
    await deploy("old", 4);
    await deploy("new", 1, noBackups);
    const names = readdirSync(backupTo);
    await expect(deploy("new", 1)).rejects.toThrow(
      /backups are of another store.*move the directory aside/,
    );
    expect(readdirSync(backupTo)).toEqual(names);
    expect(await deploy("new", 0, noBackups)).toBe(1);
  });

  it("refuses to join a script that still has an outdated directory open", async () => {
    const { root, backupTo, deploy } = deployment();
    await deploy("old", 4);
    const script = await share({ dataDir: `${root}/new` });
    await expect(share({ dataDir: `${root}/new`, backupTo, restoreIfEmpty: true })).rejects.toThrow(
      /another process is using it/,
    );
    expect(await countOf(script)).toBe(0);
    await script.close();
    expect(await deploy("new", 1)).toBe(4);
  });

  it("gives the restored data to all processes that start together", async () => {
    const { root, backupTo, deploy } = deployment();
    await deploy("blue", 1);
    await deploy("green", 3);
    const config = {
      dataDir: `${root}/blue`,
      backupTo,
      restoreIfEmpty: true,
      logger: keptLines().logger,
    };
    const engines = await Promise.all([share(config), share(config), share(config)]);
    expect(await Promise.all(engines.map(countOf))).toEqual([4, 4, 4]);
  });

  it("starts one side of a fork, which the list of backups tells from the other", async () => {
    const { root, backupTo, deploy } = deployment();
    await deploy("production", 1);
    await deploy("staging", 5);
    await deploy("production", 1, noBackups);
    expect(await deploy("production", 1)).toBe(2);
    const { out } = await command({}, "snapshot", "list", backupTo);
    const rows = out
      .split("\n")
      .filter((line) => line.includes(` ${hostname()} `) && line.includes(root));
    expect(rows).toEqual([
      expect.stringMatching(/staging .* 5$/),
      expect.stringMatching(/production .* 2$/),
    ]);
  });

  it("starts with a warning if the target cannot be listed", async () => {
    const { root, warnings, deploy } = deployment();
    await deploy("data", 1);
    const backupTo = `${root}/backups/${readdirSync(`${root}/backups`)[0]}`;
    expect(await deploy("data", 0, { backupTo })).toBe(1);
    expect(warnings.join()).toContain("starting with data that may be old");
  });

  it("lets deploys on empty disks turn encryption on, and change the key", async () => {
    const { deploy } = deployment();
    await deploy("1", 1);
    await expect(deploy("2", 1, { backupKey: oldKey })).rejects.toThrow(
      'pass backupKey: [key, ""] once',
    );
    expect(await deploy("2", 1, { backupKey: [oldKey, undefined] })).toBe(1);
    await expect(deploy("3", 1, { backupKey: newKey })).rejects.toThrow("[newKey, oldKey]");
    expect(await deploy("3", 1, { backupKey: [newKey, oldKey] })).toBe(2);
    expect(await deploy("4", 0, { backupKey: newKey })).toBe(3);
  });

  it("needs only the new key after a change on a lasting disk", async () => {
    const { deploy } = deployment();
    await deploy("data", 1, { backupKey: oldKey });
    await deploy("data", 1, { backupKey: JSON.stringify([newKey, oldKey]) });
    expect(await deploy("other", 0, { backupKey: newKey })).toBe(2);
  });
});

describe("a compressed backup", () => {
  it("works with every function that takes a backup file, and is checked with its pieces", async () => {
    const { root, backupTo } = deployment();
    const engine = await SharedEngine.start(`${root}/data`, { backupTo });
    await engine.client().put("large", Buffer.alloc(900_000, "paid"));
    await engine.admin.backUp();
    await engine.client().put("orders/1", "paid");
    await engine.close();
    const path = (ending) =>
      `${backupTo}/${readdirSync(backupTo).find((name) => name.endsWith(ending))}`;
    const file = path(".snapshot");
    expect(statSync(file).size).toBeLessThan(50_000);

    const { bytes, checksum } = await verifyBackup(file);
    expect(
      createHash("sha256")
        .update(await buffer(backupPieces(file, bytes)))
        .digest("hex"),
    ).toBe(checksum);
    expect((await inspectSnapshot(createReadStream(file))).store.keys).toBe(1);
    await restoreDirectory({ file, dataDir: `${root}/restored` });

    const inspected = JSON.parse(
      (await command({}, "snapshot", "inspect", backupTo, "--json")).out,
    );
    expect(inspected).toMatchObject({
      file,
      checksum,
      store: { keys: 2 },
      restore: { revision: 2 },
    });
    truncateSync(path(".log"), 10);
    expect(await command({}, "snapshot", "inspect", backupTo)).toMatchObject({ code: 1, out: "" });
    expect((await command({}, "snapshot", "inspect", backupTo, "--skip-damaged")).out).toContain(
      "1 keys",
    );
  });
});
