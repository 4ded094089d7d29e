// @group processes
import { createHash } from "node:crypto";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { isEngineError } from "../../../src/base/errors.ts";
import { type LogIndex, nodeId, type Term } from "../../../src/base/ids.ts";
import { sealedBackup } from "../../../src/client/remote/admin/backup.ts";
import { verifyBackup } from "../../../src/member/backup/format/backup-file.ts";
import { BackupKey } from "../../../src/member/backup/format/backup-key.ts";
import { encrypted } from "../../../src/member/backup/format/encryption.ts";
import { inspectSnapshot } from "../../../src/member/backup/format/inspect-snapshot.ts";
import { readSystemRecord } from "../../../src/member/node/members/system-records.ts";
import {
  derivedIdentity,
  identityOf,
  restoreDirectory,
  restoreFile,
} from "../../../src/member/server/backups/restore-directory.ts";
import { thisHost } from "../../../src/member/server/bootstrap/own-member.ts";
import { KvStateMachine } from "../../../src/store/kv/kv-state-machine.ts";
import { RESTORED_REVISION_GAP } from "../../../src/store/kv/snapshot/restore-backup.ts";
import { nodeFileStorage } from "../../../src/store/storage/node/open-file-storage.ts";
import { encodePut } from "../../../src/wire/codec/put-command.ts";
import { Slab } from "../../../src/wire/codec/slab.ts";
import { SnapshotDecoder } from "../../../src/wire/codec/snapshot-decoder.ts";
import { encodeSnapshotMeta } from "../../../src/wire/codec/snapshot-meta.ts";
import { encodeSnapshotRecords } from "../../../src/wire/codec/snapshot-records.ts";
import { withNode } from "../repair/offline-node.ts";
import { smallDisk } from "../small-disk.ts";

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
  it("returns the size and checksum of a valid backup", async () => {
    const { bytes, checksum } = await verifyBackup(file);
    expect(bytes).toBe(snapshot().length);
    expect(checksum).toBe(createHash("sha256").update(snapshot()).digest("hex"));
  });

  it("rejects a flipped bit or truncation anywhere, and names the file", async () => {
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

  it("rejects a missing path or a directory, with the reason", async () => {
    await expect(verifyBackup(join(folder, "no"))).rejects.toThrow(/cannot read .*no: ENOENT/);
    await expect(verifyBackup(folder)).rejects.toThrow(/it is not a file/);
  });
});

describe("an encrypted backup", () => {
  const backupKey = "a secret of enough length";
  const singleBytes = (path: string) => [...readFileSync(path)].map((byte) => Uint8Array.of(byte));

  it("is verified, inspected and restored with its key, and is not called corrupt without", async () => {
    const [secret, dataDir] = [join(folder, "secret"), join(folder, "data")];
    writeFileSync(
      secret,
      await buffer(encrypted([readFileSync(file)], new BackupKey(backupKey), "name")),
    );
    const refusal = {
      code: "INVALID_REQUEST",
      message: expect.stringMatching(/is encrypted; .*backupKey/),
    };
    await expect(verifyBackup(secret)).rejects.toMatchObject(refusal);
    await expect(inspectSnapshot(singleBytes(secret))).rejects.toMatchObject(refusal);
    await expect(restoreDirectory({ file: secret, dataDir })).rejects.toMatchObject(refusal);

    // As a callback of `map`, it gets an index in place of the options.
    const [plain] = await Promise.all([file].map(verifyBackup));
    expect(await verifyBackup(secret, { backupKey })).toEqual(plain);
    expect(await verifyBackup(file, { backupKey })).toEqual(plain);
    expect(await inspectSnapshot(singleBytes(secret), { backupKey })).toEqual(
      await inspectSnapshot([snapshot()]),
    );
    expect(await restoreDirectory({ file: secret, dataDir, backupKey })).toMatchObject({
      checksum: plain!.checksum,
      droppedKeys: 0,
    });
  });
});

describe("inspectSnapshot on a backup", () => {
  const inPieces = (bytes: Uint8Array, size: number) =>
    Array.from({ length: Math.ceil(bytes.length / size) }, (_, at) =>
      bytes.subarray(at * size, (at + 1) * size),
    );

  it.each([1, 50, 1e6])("reads the snapshot in chunks of %i bytes", async (size) => {
    const found = await inspectSnapshot(inPieces(readFileSync(file), size));
    expect(found).toEqual(await inspectSnapshot([snapshot()]));
  });

  it("rejects a backup with the wrong checksum", async () => {
    const damaged = readFileSync(file);
    damaged[damaged.length - 1]! ^= 1;
    await expect(inspectSnapshot([damaged])).rejects.toThrow(/the backup has the checksum/);
  });
});

/** Starts a member without its peers, and returns its state as a snapshot. */
function stateIn(dataDir: string): Promise<Buffer> {
  return withNode(dataDir, ({ driver }) => buffer(Readable.from(driver.freezeSnapshot().pieces())));
}

describe("restoreDirectory", () => {
  it("creates a member's directory with a new cluster id and a raised revision", async () => {
    const dataDir = join(folder, "data");
    const { identity } = await restoreDirectory({ file, dataDir, nodeId: 2, initialCluster });
    expect(identity.nodeId).toBe(2);
    expect(readdirSync(folder).sort()).toEqual(["backup", "data"]);
    const storage = await nodeFileStorage(dataDir).open({
      createIdentity: () => {
        throw new Error("the directory should already have an identity");
      },
    });
    expect(storage.identity).toEqual(identity);
    expect(storage.log.recovered).toMatchObject({
      hardState: { term: 3, votedFor: undefined },
      base: { term: 3, index: 41 },
      last: { term: 3, index: 41 },
    });
    expect(storage.snapshots?.newest).toBeUndefined();
    await storage.close();
    const summary = await inspectSnapshot([await stateIn(dataDir)]);
    expect(summary.store).toMatchObject({ revision: 10 + RESTORED_REVISION_GAP, keys: 10 });
    expect(summary.configuration?.members.map(({ id }) => id)).toEqual([1, 2, 3]);
  });

  it("records an origin, and gives all members the same state at different times", async () => {
    const restore = async (nodeId: number) => {
      const dataDir = join(folder, `${nodeId}`);
      const { identity } = await restoreDirectory({ file, dataDir, nodeId, initialCluster });
      expect(identity.origin).toEqual({
        restoredAtMs: expect.closeTo(Date.now(), -6),
        firstRevision: 10 + RESTORED_REVISION_GAP,
        provisionalRevision: 10 + RESTORED_REVISION_GAP,
      });
      return new SnapshotDecoder().push(await stateIn(dataDir));
    };
    const first = await restore(1);
    expect(await restore(2)).toEqual(first);
    // An older version must refuse the directory, because it cannot apply the leader's raise.
    expect(readSystemRecord(first[1]!)).toEqual({ kind: "level", level: 10 });
  });

  it("reports each step up to the size of the backup", async () => {
    const steps = new Map<string, number>();
    await restoreFile({ file, dataDir: join(folder, "data") }, ({ step, done, total }) =>
      steps.set(step, done / total!),
    );
    expect([...steps].flat()).toEqual(["reading the backup", 1, "writing the data directory", 1]);
  });

  it("gives members another cluster id than older versions, whose state differs", () => {
    const member = { nodeId: 1, initialCluster };
    const older = derivedIdentity(member, ["restored", "checksum"]);
    expect(identityOf(member, "checksum").clusterId).not.toBe(older.clusterId);
  });

  it("derives the cluster id from the backup, members and token", async () => {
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

  it("accepts the members as a list or pattern string", async () => {
    vi.spyOn(thisHost, "name").mockReturnValue("n2");
    const restored = (name: string, members: string) =>
      restoreDirectory({ file, dataDir: join(folder, name), initialCluster: members });
    const { identity } = await restored("2", "n{1..3}:1");
    expect(identity.nodeId).toBe(2);
    const listed = await restored("1", "1=n1:1,2=n2:1,3=n3:1");
    expect(listed.identity).toMatchObject({ nodeId: 1, clusterId: identity.clusterId });
    vi.restoreAllMocks();
  });

  it("rejects a non-empty directory or a corrupt backup, and leaves nothing behind", async () => {
    await expect(restoreDirectory({ file, dataDir: folder, initialCluster })).rejects.toThrow(
      /holds 'backup', which is not d-engine data: choose an empty directory/,
    );
    writeFileSync(file, "something else, but as long as a backup at least, so not too short");
    const dataDir = join(folder, "data");
    await expectCorrupt(restoreDirectory({ file, dataDir, initialCluster }));
    expect(readdirSync(folder)).toEqual(["backup"]);
  });

  it("rejects a node id that is not among the members", async () => {
    const dataDir = join(folder, "data");
    const made = restoreDirectory({ file, dataDir, nodeId: 7, initialCluster });
    await expect(made).rejects.toThrow(/node 7 is not in initial_cluster/);
    expect(readdirSync(folder)).toEqual(["backup"]);
  });

  it("reports a full disk and leaves nothing behind", async (context) => {
    const disk = smallDisk(128);
    if (typeof disk === "string") return context.skip(disk);
    using _ = disk;
    const dataDir = join(disk.path, "data");
    await expect(restoreDirectory({ file, dataDir, initialCluster })).rejects.toMatchObject({
      code: "DISK_FULL",
      message: expect.stringContaining("no space"),
    });
    expect(readdirSync(disk.path)).toEqual([]);
  });

  it("accepts a fresh mount point but not a directory with data", async () => {
    const dataDir = join(folder, "data");
    mkdirSync(join(dataDir, "lost+found"), { recursive: true });
    await restoreDirectory({ file, dataDir, initialCluster });
    expect(readdirSync(dataDir).sort()).toEqual([
      ".gitignore",
      "identity.json",
      "lock",
      "log",
      "lost+found",
      "pages",
    ]);
    await expect(restoreDirectory({ file, dataDir, initialCluster })).rejects.toThrow(
      /is not empty; restore a backup into a new or empty directory/,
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

/** Builds a node's snapshot without the configuration and instances, which a restore replaces. */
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
