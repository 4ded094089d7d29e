import { createHash } from "node:crypto";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { sealedBackup } from "@d-engine/client/internal";
import { encodePut, encodeSnapshotMeta, encodeSnapshotRecords, Slab } from "@d-engine/codec";
import { isEngineError, type LogIndex, nodeId, type Term } from "@d-engine/core";
import { KvStateMachine, RESTORED_REVISION_GAP } from "@d-engine/kv";
import { nodeFileStorage } from "@d-engine/storage";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { thisHost } from "../../src/bootstrap/own-member.js";
import { verifyBackup } from "../../src/snapshots/backup-file.js";
import { inspectSnapshot } from "../../src/snapshots/inspect-snapshot.js";
import { restoreDirectory } from "../../src/snapshots/restore-directory.js";
import { smallDisk } from "../small-disk.js";

const initialCluster = { 1: "a:1", 2: "b:1", 3: "c:1" };
let folder: string;
let file: string;
beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), "restore-"));
  file = join(folder, "backup");
  writeFileSync(file, await backup());
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

describe("verifyBackup", () => {
  it("knows a backup by the checksum at its end", async () => {
    const { bytes, checksum } = await verifyBackup(file);
    expect(bytes).toBe(snapshot().length);
    expect(checksum).toBe(createHash("sha256").update(snapshot()).digest("hex"));
  });

  it("refuses a flipped bit anywhere, and a file that was cut anywhere, by name", async () => {
    const whole = readFileSync(file);
    for (let at = 0; at < whole.length; at += 7) {
      const damaged = Buffer.from(whole);
      damaged[at]! ^= 1 << (at % 8);
      writeFileSync(file, damaged);
      await expectCorrupt(verifyBackup(file));
      writeFileSync(file, whole.subarray(0, at));
      await expectCorrupt(verifyBackup(file));
    }
  });

  it("refuses what is no file, with the reason", async () => {
    await expect(verifyBackup(join(folder, "no"))).rejects.toThrow(/cannot read .*no: ENOENT/);
    await expect(verifyBackup(folder)).rejects.toThrow(/it is not a file/);
  });
});

describe("inspectSnapshot of a backup", () => {
  const inPieces = (bytes: Uint8Array, size: number) =>
    Array.from({ length: Math.ceil(bytes.length / size) }, (_, at) =>
      bytes.subarray(at * size, (at + 1) * size),
    );

  it.each([1, 50, 1e6])("finds the snapshot in it, cut into pieces of %i bytes", async (size) => {
    const found = await inspectSnapshot(inPieces(readFileSync(file), size));
    expect(found).toEqual(await inspectSnapshot([snapshot()]));
  });

  it("refuses one with another checksum", async () => {
    const damaged = readFileSync(file);
    damaged[damaged.length - 1]! ^= 1;
    await expect(inspectSnapshot([damaged])).rejects.toThrow(/the backup has the checksum/);
  });
});

describe("restoreDirectory (rule R19)", () => {
  it("makes the directory of a member of another cluster, with a new id and raised revision", async () => {
    const dataDir = join(folder, "data");
    const { identity } = await restoreDirectory({ file, dataDir, nodeId: 2, initialCluster });
    expect(identity.nodeId).toBe(2);
    expect(readdirSync(folder).sort()).toEqual(["backup", "data"]);
    const storage = await nodeFileStorage(dataDir).open({
      createIdentity: () => {
        throw new Error("the directory has one");
      },
    });
    expect(storage.identity).toEqual(identity);
    expect(storage.log.recovered).toMatchObject({
      hardState: { term: 3, votedFor: undefined },
      base: { term: 3, index: 41 },
      last: { term: 3, index: 41 },
    });
    const made = await storage.snapshots!.open(storage.snapshots!.newest!.lastIncluded);
    const summary = await inspectSnapshot(made.pieces(1000));
    expect(summary.store).toMatchObject({ revision: 10 + RESTORED_REVISION_GAP, keys: 10 });
    expect(summary.configuration?.members.map(({ id }) => id)).toEqual([1, 2, 3]);
    await made.close();
    await storage.close();
  });

  it("gives all members one cluster id, and other backups, members or tokens another", async () => {
    const idOf = async (name: string, options: object): Promise<string> => {
      const dataDir = join(folder, name);
      const given = { file, dataDir, initialCluster, ...options };
      return (await restoreDirectory(given)).identity.clusterId;
    };
    const first = await idOf("1", { nodeId: 1 });
    expect(await idOf("2", { nodeId: 2 })).toBe(first);
    expect(await idOf("3", { clusterToken: "x" })).not.toBe(first);
    expect(await idOf("4", { initialCluster: { 1: "a:1" } })).not.toBe(first);
    writeFileSync(file, await backup(9));
    expect(await idOf("5", {})).not.toBe(first);
  });

  it("takes the members as a list or a pattern in text, too", async () => {
    vi.spyOn(thisHost, "name").mockReturnValue("n2");
    const restored = (name: string, members: string) =>
      restoreDirectory({ file, dataDir: join(folder, name), initialCluster: members });
    const { identity } = await restored("2", "n{1..3}:1");
    expect(identity.nodeId).toBe(2);
    const listed = await restored("1", "1=n1:1,2=n2:1,3=n3:1");
    expect(listed.identity).toMatchObject({ nodeId: 1, clusterId: identity.clusterId });
    vi.restoreAllMocks();
  });

  it("refuses a directory with something in it, and leaves nothing behind", async () => {
    await expect(restoreDirectory({ file, dataDir: folder, initialCluster })).rejects.toThrow(
      /holds 'backup', which is not d-engine data: choose an empty directory/,
    );
    writeFileSync(file, "something else, but as long as a backup at least, so not too short");
    const dataDir = join(folder, "data");
    await expectCorrupt(restoreDirectory({ file, dataDir, initialCluster }));
    expect(readdirSync(folder)).toEqual(["backup"]);
  });

  it("refuses a node that is not among the members", async () => {
    const dataDir = join(folder, "data");
    const made = restoreDirectory({ file, dataDir, nodeId: 7, initialCluster });
    await expect(made).rejects.toThrow(/node 7 is not in initial_cluster/);
    expect(readdirSync(folder)).toEqual(["backup"]);
  });

  it("says that the disk is full, and leaves nothing behind", async (context) => {
    const disk = smallDisk(8 * 1024);
    if (typeof disk === "string") return context.skip(disk);
    using _ = disk;
    const dataDir = join(disk.path, "data");
    await expect(restoreDirectory({ file, dataDir, initialCluster })).rejects.toMatchObject({
      code: "DISK_FULL",
      message: expect.stringContaining("no room"),
    });
    expect(readdirSync(disk.path)).toEqual([]);
  });

  it("takes a fresh mount, and no directory that has data", async () => {
    const dataDir = join(folder, "data");
    mkdirSync(join(dataDir, "lost+found"), { recursive: true });
    await restoreDirectory({ file, dataDir, initialCluster });
    expect(readdirSync(dataDir).sort()).toEqual([
      ".gitignore",
      "identity.json",
      "lock",
      "log",
      "lost+found",
      "snapshots",
    ]);
    await expect(restoreDirectory({ file, dataDir, initialCluster })).rejects.toThrow(
      /is not empty; a backup is restored into a directory of its own/,
    );
  });
});

async function expectCorrupt(promise: Promise<unknown>): Promise<void> {
  const error = await promise.then(
    () => undefined,
    (caught: unknown) => caught,
  );
  expect(isEngineError(error, "DATA_CORRUPTION")).toBe(true);
  expect(String(error)).toContain(file);
}

async function backup(keys?: number): Promise<Buffer> {
  const bytes = snapshot(keys);
  const checksum = createHash("sha256").update(bytes).digest("hex");
  const pieces: Uint8Array[] = [];
  for await (const piece of sealedBackup(one(bytes), checksum)) pieces.push(piece);
  return Buffer.concat(pieces);
}

async function* one(bytes: Uint8Array): AsyncIterable<Uint8Array> {
  yield bytes;
}

/** What a node's file holds, but for configuration and instances, which a restore replaces. */
function snapshot(keys = 10): Uint8Array {
  const store = new KvStateMachine();
  const slab = new Slab();
  const text = (value: string): Uint8Array => new TextEncoder().encode(value);
  for (let i = 1; i <= keys; i++) {
    store.apply(i as LogIndex, encodePut(slab, text(`k${i}`), text("v")));
  }
  const lastIncluded = { term: 3 as Term, index: 41 as LogIndex };
  const meta = { createdAtMs: 7, authorId: nodeId(2), lastIncluded };
  const frozen = store.snapshot();
  const parts = [encodeSnapshotMeta(meta)];
  for (let records = frozen.next(1e6); records.length > 0; records = frozen.next(1e6)) {
    parts.push(encodeSnapshotRecords(records));
  }
  return Buffer.concat(parts);
}
