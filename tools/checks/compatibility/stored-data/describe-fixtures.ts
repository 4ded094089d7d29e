import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { connect } from "../../../../src/client/index.ts";
import * as packages from "../../../../src/index.ts";
import { freePort } from "../../../harness/index.ts";
import { readBackupKeys } from "./backup-keys.ts";
import { readEtcdContent } from "./etcd-content.ts";
import { runCommand } from "./run-command.ts";
import { readContent, readOwnKeys, type StoreContent } from "./store-content.ts";
import { hasCheckpoint, storedFormat } from "./stored-format.ts";
import {
  countSystemRecords,
  type Expectation,
  findBackup,
  isConfirmed,
  locksReleased,
  nodesReady,
  readAddresses,
  readExpectation,
  readFeatureLevel,
  SMALL,
  startNodes,
  unpackNodes,
} from "./stored-nodes.ts";

/** Lease time advances only while a node runs, not while the fixture sits in the repository. */
const passedMsMax = 600_000;

/** Declares tests that open the fixture in `folder`, and compare it with what its release read. */
export function describeContent(folder: string): void {
  describe("opened with the current packages", () => {
    const fixture = new Fixture(folder);
    beforeAll(async () => {
      await fixture.unpack();
      await fixture.open();
    });
    afterAll(() => fixture.remove());
    testContent(fixture);
    testRecords(fixture);
    testEtcd(fixture);
    testEncryption(fixture);
    describe("after the conversion to format 2 and a restart", () => {
      beforeAll(async () => {
        await fixture.converted();
        await fixture.close();
        await fixture.open();
      });
      testContent(fixture);
      testEtcd(fixture);
      testWrites(fixture);
    });
  });
}

/** The nodes of one fixture, and what was read from them when they were last opened. */
export class Fixture {
  /** The data that the release read. For a backup, `unpack` adds the keys that 0.4.0 restores too. */
  expected: Expectation;
  /** For a backup, the Unix time in microseconds just before it was restored. */
  restoredMicros: number | undefined;
  readonly temporary = mkdtempSync(join(tmpdir(), "d-engine-stored-"));
  configs: readonly packages.EngineConfig[] = [];
  engines: readonly packages.EmbeddedEngine[] = [];
  ownKeys: readonly (readonly string[])[] = [];
  contents: readonly StoreContent[] = [];
  /** Each directory's startup count at the time it was packed. */
  packedStarts: readonly (number | undefined)[] = [];
  readonly #folder: string;
  /** Whether the directories were packed in format 2. */
  #hasFormat2 = false;

  constructor(folder: string) {
    this.#folder = folder;
    this.expected = readExpectation(folder);
  }

  /** Each directory's startup count, or `undefined` if it does not record one. */
  get starts(): (number | undefined)[] {
    return this.configs.map(({ dataDir }) => {
      // Since 0.3.0, a node without peers counts in `.starts`. Either file may be left from before.
      const counts = [".starts", ".starts.json"]
        .map((name) => join(dataDir, name))
        .filter(existsSync)
        .map((file) => JSON.parse(readFileSync(file, "utf8")).own.count);
      return counts.length === 0 ? undefined : Math.max(...counts);
    });
  }

  async unpack(): Promise<void> {
    const nowMs = Date.now();
    this.configs = await this.unpackTo(this.temporary);
    this.packedStarts = this.starts;
    const backup = findBackup(join(this.temporary, "1"));
    this.#hasFormat2 = backup === undefined && storedFormat(this.configs[0]!.dataDir) === 2;
    if (backup === undefined) return;
    this.restoredMicros = nowMs * 1_000;
    if (!this.expected.opening?.hasPieces) await this.#expectRestored(backup, nowMs);
  }

  /** A restore keeps the keys that the release kept, and every expiring key that has not ended. */
  async #expectRestored(backup: string, nowMs: number): Promise<void> {
    const { content, opening } = this.expected;
    const stored = await readBackupKeys(backup, opening?.backupKey);
    const expiring = stored.filter(({ endsMs }) => Number.isFinite(endsMs));
    const isLasting = (key: string) => !expiring.some(({ text }) => text === key);
    const keys = stored.filter(({ endsMs }) => endsMs > nowMs).map(({ text }) => text);
    expect(keys.filter(isLasting)).toEqual(content.keys.filter(isLasting));
    const leasesInAll = keys.filter((key) => !isLasting(key)).length;
    this.expected = { ...this.expected, content: { ...content, keys, leasesInAll } };
  }

  async unpackTo(folder: string): Promise<readonly packages.EngineConfig[]> {
    const packed = readdirSync(this.#folder).filter((name) => /^\d+\.json\.gz$/.test(name));
    const addresses: string[] = [];
    for (const _ of packed) addresses.push(`127.0.0.1:${await freePort()}`);
    const files = packed.sort().map((name) => readFileSync(join(this.#folder, name)));
    return await unpackNodes(packages, files, { folder, addresses }, this.expected.opening);
  }

  async open(): Promise<void> {
    this.engines = await startNodes(packages, this.configs);
    if (this.expected.opening?.hasDeadHolders) {
      const client = this.engines[0]!.client();
      await locksReleased(client);
      // Leases are revoked one at a time, and the last ones may have no keys.
      const { length } = this.expected.content.leases;
      await vi.waitUntil(async () => (await client.leases()).length <= length, { timeout: 20_000 });
    }
    await vi.waitUntil(() => this.engines.every(isConfirmed), { timeout: 20_000 });
    this.ownKeys = await Promise.all(this.engines.map(readOwnKeys));
    await nodesReady(this.engines);
    this.contents = await Promise.all(this.engines.map(readContent));
  }

  /** Resolves once every directory has format 2 and a checkpoint, which the next start loads. */
  async converted(): Promise<void> {
    // Without a conversion, a member has no reason to take a checkpoint this early.
    if (this.#hasFormat2) await Promise.all(this.engines.map(({ admin }) => admin.saveSnapshot()));
    const isConverted = ({ dataDir }: packages.EngineConfig) =>
      storedFormat(dataDir) === 2 && hasCheckpoint(dataDir);
    await vi.waitUntil(() => this.configs.every(isConverted), { timeout: 20_000 });
  }

  /** Closes the followers first. The leader would wait a second for one of them to take over. */
  async close(): Promise<void> {
    await Promise.all(this.engines.filter((one) => !one.isLeader).map((one) => one.close()));
    await Promise.all(this.engines.map((engine) => engine.close()));
  }

  async remove(): Promise<void> {
    await this.close();
    rmSync(this.temporary, { recursive: true, force: true });
  }
}

function testContent(fixture: Fixture): void {
  const { expected } = fixture;
  const parts = Object.keys(expected.content) as (keyof StoreContent)[];
  const compared = parts.filter((part) => part !== "leases" && part !== "revision");
  it.each(compared)("has the same %s on every node", (part) => {
    for (const content of fixture.contents) {
      expect(content[part]).toEqual(fixture.expected.content[part]);
    }
  });

  it("has the same revision on every node, or that of the clock after a restore", () => {
    const { contents, restoredMicros } = fixture;
    for (const { revision } of contents) {
      if (restoredMicros === undefined) expect(revision).toBe(expected.content.revision);
      else {
        expect(revision).toBeGreaterThanOrEqual(restoredMicros);
        expect(revision).toBeLessThan(Date.now() * 1_000);
      }
    }
  });

  it("has every key in each node's own directory", () => {
    for (const keys of fixture.ownKeys) expect(keys).toEqual(fixture.expected.content.keys);
  });

  it("has the same leases, with their remaining TTLs", () => {
    for (const { leases } of fixture.contents) {
      const wanted = expected.content.leases.map(({ remainingMs, ...lease }) => lease);
      expect(leases.map(({ remainingMs, ...lease }) => lease)).toEqual(wanted);
      for (const [at, { remainingMs }] of leases.entries()) {
        const passedMs = expected.content.leases[at]!.remainingMs - remainingMs;
        expect(Math.abs(passedMs)).toBeLessThan(passedMsMax);
      }
    }
  });

  it("has every write that was acknowledged before the node was killed", () => {
    const events = fixture.contents[0]!.events.map((event) => event.replace(/\(.*/, ""));
    expect(events).toEqual(expect.arrayContaining([...expected.acknowledged]));
  });
}

/** Tests the records that only some fixtures have. Must run before any write. */
function testRecords(fixture: Fixture): void {
  const { addresses, featureLevel, opening } = fixture.expected;

  it("continues the startup count in each directory that stores one", () => {
    for (const [at, count] of fixture.packedStarts.entries()) {
      if (count !== undefined) expect(fixture.starts[at]).toBe(count + 1);
    }
  });

  if (featureLevel !== undefined) {
    it("keeps the recorded feature level", async () => {
      const file = join(fixture.temporary, "level");
      const level = async () => {
        await countSystemRecords(packages, fixture.engines[0]!, file);
        return await readFeatureLevel(packages, file);
      };
      // A node opened at a new address may raise the level in order to record that address.
      // The release may have done so before its level was read.
      await expect.poll(level).toBeGreaterThanOrEqual(featureLevel);
    });
  }

  if (addresses !== undefined) {
    it("keeps the recorded addresses and zones", async () => {
      expect(await readAddresses(fixture.engines[0]!)).toEqual(addresses);
    });
  }

  if (opening?.hasDeadHolders) {
    it("also opens with SharedEngine, which ends the leases of the killed processes", async () => {
      const [config] = await fixture.unpackTo(join(fixture.temporary, "shared"));
      await using engine = await packages.SharedEngine.start(config!);
      expect(engine.host?.isSelf).toBe(true);
      await locksReleased(engine.client());
      const { entries } = await engine.client().range({ prefix: "" });
      expect(entries).toHaveLength(fixture.expected.content.keys.length);
    });
  }
}

function testEtcd(fixture: Fixture): void {
  const { etcd } = fixture.expected;
  if (etcd === undefined) return;
  it("shows etcd clients the same keys, lease ids and users", async () => {
    expect(await readEtcdContent(fixture.engines[0]!.address!)).toEqual(etcd);
  });
}

function testEncryption(fixture: Fixture): void {
  const { expected, temporary } = fixture;
  const backupKey = expected.opening?.backupKey;
  if (backupKey === undefined) return;
  const backups = join(temporary, "1");

  it("cannot be read without its key", async () => {
    for (const options of [{}, { backupKey: `not ${backupKey}` }]) {
      await expect(packages.verifyBackup(findBackup(backups)!, options)).rejects.toMatchObject({
        code: "INVALID_REQUEST",
      });
    }
  });

  it("is found by its name and restored by the command line", async () => {
    const dataDir = join(temporary, "by-command");
    const restore = ["snapshot", "restore", backups, "--data-dir", dataDir];
    await runCommand(restore, { D_ENGINE__BACKUP__KEY: backupKey });
    await using engine = await packages.EmbeddedEngine.start({ ...SMALL, dataDir });
    await nodesReady([engine]);
    expect(await readOwnKeys(engine)).toEqual(fixture.expected.content.keys);
  });
}

function testWrites(fixture: Fixture): void {
  const { expected } = fixture;

  it("returns the original result for a retried write without applying it again", async () => {
    const leader = fixture.engines.find((engine) => engine.isLeader)!;
    for (const { command, succeeded, revision } of expected.repeatable) {
      const answer = await leader.localNode.write(Buffer.from(command, "base64"));
      expect(answer).toMatchObject({ succeeded, revision });
    }
    expect(await readOwnKeys(leader)).toEqual(fixture.expected.content.keys);
  });

  it("keeps users' passwords, tokens and permissions", async () => {
    const addresses = fixture.engines.map((engine) => engine.address!);
    for (const { credentials, writes, mayNotWrite } of expected.logins) {
      await using client = await connect(addresses, credentials);
      await client.put(writes, "new");
      await expect(client.put(mayNotWrite, "new")).rejects.toMatchObject({
        code: "PERMISSION_DENIED",
      });
    }
  });

  it("accepts new writes and keeps them across a restart", async () => {
    for (const [at, engine] of fixture.engines.entries()) {
      const { revision } = await engine.client().put(`new/${at}`, "written today");
      expect(revision).toBeGreaterThan(expected.content.revision);
    }
    const before = await readContent(fixture.engines[0]!);
    await fixture.close();
    await fixture.open();
    for (const { leases, ...content } of fixture.contents) expect(before).toMatchObject(content);
    expect(fixture.contents[0]!.leases).toHaveLength(before.leases.length);
  });

  it("remembers current and removed members", async () => {
    for (const engine of fixture.engines) {
      const records = await countSystemRecords(
        packages,
        engine,
        join(fixture.temporary, "of-today"),
      );
      expect(records).toBeGreaterThanOrEqual(expected.systemRecords);
    }
  });

  it("passes verify", async () => {
    const { members } = await fixture.engines.find((engine) => engine.isLeader)!.admin.verify();
    const hashes = members.map(({ hash, missing }) => hash ?? missing);
    expect(hashes[0]).toMatch(/^[0-9a-f]{16}$/);
    expect(hashes).toEqual(fixture.engines.map(() => hashes[0]));
  });
}
