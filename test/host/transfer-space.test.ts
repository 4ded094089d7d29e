// @group processes
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect, it, onTestFinished, type TestContext } from "vitest";
import { silentLogger } from "../../src/base/ports/logger.ts";
import { EmbeddedEngine, StandaloneEngine, verifyBackup } from "../../src/index.ts";
import { freeAddresses } from "../../tools/harness/index.ts";
import { smallDisk } from "../server/small-disk.ts";
import { scratchFolder } from "./engine-processes.ts";

const MIB = 2 ** 20;
const settings = {
  segmentBytes: MIB,
  valueBytesMax: 100_000,
  snapshotLogBytes: MIB,
  logTailBytes: 0,
  historyBytesMax: MIB,
};
const logger = { ...silentLogger };
const diskFull = { code: "DISK_FULL" };

/** Mounts a disk, of which a quarter is the reserve. */
function diskOf(mebibytes: number, { skip }: TestContext): string {
  const disk = smallDisk(mebibytes * 1024);
  if (typeof disk === "string") return skip(disk);
  onTestFinished(() => disk[Symbol.dispose]());
  return disk.path;
}

/** Writes 24 MiB, or a part of them. A disk of 64 MiB then has no space for a copy. */
async function fill(engine: EmbeddedEngine, keys = 384): Promise<void> {
  const value = Buffer.alloc(MIB / 16, "v");
  for (let at = 1_000; at < 1_000 + keys; at++) await engine.client().put(`key/${at}`, value);
}

describe("on a disk without space for a copy of the store", () => {
  it("saves backups elsewhere, and cancels those that would fill it", async (context) => {
    const disk = diskOf(64, context);
    const [dataDir, file] = [join(disk, "data"), join(scratchFolder(), "backup")];
    await using engine = await EmbeddedEngine.start({
      ...settings,
      dataDir,
      backupTo: scratchFolder(),
    });
    await fill(engine);
    await engine.admin.backUp({ full: true });
    await writeFile(file, engine.admin.downloadSnapshot());
    expect((await verifyBackup(file)).bytes).toBeGreaterThan(24 * MIB);
    await expect(engine.admin.saveSnapshot()).rejects.toMatchObject(diskFull);
    expect(readdirSync(join(dataDir, "snapshots"))).toEqual([]);
    const beside = writeFile(join(disk, "backup"), engine.admin.downloadSnapshot());
    await expect(beside).rejects.toMatchObject(diskFull);
    await fill(engine, 16);
  });

  it("refuses to upload to a folder on that disk", async (context) => {
    const disk = diskOf(64, context);
    const config = { ...settings, dataDir: join(disk, "data") };
    {
      await using filled = await EmbeddedEngine.start(config);
      await fill(filled);
    }
    await using engine = await EmbeddedEngine.start({
      ...config,
      logger,
      backupTo: join(disk, "b"),
    });
    await expect(engine.admin.backUp()).rejects.toThrow("set backupTo to another disk");
    await fill(engine, 16);
  });

  it("cancels a stalled download before its files get a write refused", async (context) => {
    const dataDir = join(diskOf(64, context), "data");
    await using engine = await EmbeddedEngine.start({ ...settings, dataDir });
    await fill(engine);
    const download = engine.admin.downloadSnapshot()[Symbol.asyncIterator]();
    await download.next();
    await fill(engine);
    await expect(download.next()).rejects.toMatchObject(diskFull);
    expect(engine.metrics().snapshotsCanceled).toBe(1);
  });

  it("sends the store to a new member, once that has the space", async (context) => {
    const [disk, otherDisk] = [diskOf(64, context), diskOf(100, context)];
    const [listen, other] = (await freeAddresses(2)) as [string, string];
    await using leader = await StandaloneEngine.start({
      ...settings,
      listen,
      dataDir: join(disk, "data"),
    });
    await fill(leader.engine);
    writeFileSync(join(otherDisk, "ballast"), Buffer.alloc(32 * MIB));
    const joining = { nodeId: 2, listen: other, join: [listen], dataDir: join(otherDisk, "data") };
    await using member = await StandaloneEngine.start({ ...settings, ...joining });
    const metrics = () => member.engine.metrics();
    await expect.poll(() => metrics().snapshotReceiptFailures, { timeout: 20_000 }).not.toBe(0);
    expect(metrics().snapshotChunksReceived).toBe(0);
    rmSync(join(otherDisk, "ballast"));
    await expect.poll(() => metrics().snapshotsInstalled, { timeout: 20_000 }).toBe(1);
    expect(readdirSync(join(disk, "data", "snapshots"))).toEqual([]);
    await fill(leader.engine, 16);
  });
});

it("leaves a download unsealed if a page is damaged", async () => {
  const [dataDir, file] = [scratchFolder(), join(scratchFolder(), "backup")];
  {
    await using filled = await EmbeddedEngine.start({ ...settings, dataDir });
    await fill(filled, 64);
  }
  const name = readdirSync(join(dataDir, "pages"))
    .sort()
    .find((one) => one.endsWith(".pages"))!;
  const bytes = readFileSync(join(dataDir, "pages", name));
  bytes[bytes.indexOf("v".repeat(2_000))]! ^= 1;
  writeFileSync(join(dataDir, "pages", name), bytes);
  await using engine = await EmbeddedEngine.start({ ...settings, dataDir, logger });
  const damaged = { code: "DATA_CORRUPTION" };
  await expect(writeFile(file, engine.admin.downloadSnapshot())).rejects.toMatchObject(damaged);
  await expect(verifyBackup(file)).rejects.toMatchObject(damaged);
});
