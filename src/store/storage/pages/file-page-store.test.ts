import { crc32 } from "node:zlib";
import { describe, expect, it, vi } from "vitest";
import type { LogId } from "../../../base/ids.ts";
import type { PageStore } from "../../../raft/ports/page-store.ts";
import { FileStorage } from "../file-storage.ts";
import { correctBit } from "../repair/correct-bit.ts";
import { CrashPoint } from "../testing/crash-points.ts";
import type { DiskOperation } from "../testing/disk-operation.ts";
import { commandEntries, hardStateOf, LogSession, testIdentity } from "../testing/log-session.ts";
import { ManualClock } from "../testing/manual-clock.ts";
import { randomBytesOf, seededRandom } from "../testing/seeded-random.ts";
import { SimulatedDisk } from "../testing/simulated-disk.ts";
import { openPageStore } from "./file-page-store.ts";
import { readRootCopy } from "./root-copy.ts";

const directory = "/data/pages";
const newDisk = (seed = 1) => new SimulatedDisk({ random: seededRandom(seed) });
const contextOf = ({ fileSystem }: SimulatedDisk) => ({
  directory,
  fileSystem,
  syncBytes: 100,
});
const open = (disk: SimulatedDisk) =>
  openPageStore({ context: contextOf(disk), raiseFormat: undefined }, () => undefined);
const at = (index: number) => ({ term: 1, index }) as LogId;
const namesOn = (disk: SimulatedDisk) => [...disk.directories.get(directory)!.names()].sort();
const failOnce = (disk: SimulatedDisk, wanted: DiskOperation["kind"], errno = "EIO") =>
  disk.fail(({ kind }) => kind === wanted, errno, 1);
const seeds = Array.from({ length: 12 }, (_, seed) => seed + 1);

/** Writes a file whose bytes all have its number. */
async function addFile(store: PageStore, pieces = [40]): Promise<number> {
  const writer = store.create();
  try {
    for (const length of pieces) await writer.write(new Uint8Array(length).fill(writer.file));
    await writer.commit();
  } finally {
    await writer.close();
  }
  return writer.file;
}

async function checkpoint(store: PageStore, index: number, kept: number[] = []): Promise<void> {
  await store.publish(at(index), [...kept, await addFile(store)], [Uint8Array.of(index)]);
  await store.sweep(() => false);
}

describe("a page file", () => {
  it.each([[[120]], [[120, 120]], [[40]]])(
    "fails if any sync does (pieces of %j bytes)",
    async (pieces) => {
      const disk = newDisk();
      const store = await open(disk);
      failOnce(disk, "sync");
      await expect(addFile(store, pieces)).rejects.toMatchObject({ code: "STORAGE_IO_ERROR" });
      expect([namesOn(disk), store.bytes]).toEqual([[], 0]);
    },
  );

  it("survives a power loss once it is committed", async () => {
    for (const disk of seeds.map(newDisk)) {
      const store = await open(disk);
      await addFile(store);
      disk.powerLoss();
      expect([...disk.contentOf(store.pathOf(1))]).toEqual(Array(40).fill(1));
    }
  });

  it("stays while the root or a view needs it", async () => {
    const disk = newDisk();
    const store = await open(disk);
    await checkpoint(store, 5);
    const firstBytes = store.bytes;
    await store.publish(at(6), [await addFile(store)], []);
    await store.sweep((file) => file === 1);
    expect([store.read(1, 0, new Uint8Array(40)), store.unusedBytes]).toEqual([true, firstBytes]);
    await store.sweep(() => false);
    expect([store.read(1, 0, new Uint8Array(40)), store.unusedBytes]).toEqual([false, 0]);
    expect(namesOn(disk)).toEqual(["0000000003.pages", "0000000004-1-6.root"]);
  });

  it("is opened at the start even if a virus scanner has it open at first", async () => {
    const disk = newDisk();
    await checkpoint(await open(disk), 5);
    const store = await open(disk);
    const busy = () => {
      throw Object.assign(new Error("EBUSY"), { code: "EBUSY" });
    };
    const blocking = vi.spyOn(disk.fileSystem, "openBlocking").mockImplementationOnce(busy);
    const waiting = vi.spyOn(disk.fileSystem, "open");
    await store.openRoot();
    expect(waiting).toHaveBeenCalledWith(store.pathOf(1), expect.anything());
    blocking.mockImplementation(busy);
    expect(store.read(1, 0, new Uint8Array(40))).toBe(true);
  });

  it("is damaged if it has lost bytes", async () => {
    const disk = newDisk();
    const store = await open(disk);
    await checkpoint(store, 5);
    expect(() => store.read(1, store.bytes - 1, new Uint8Array(2))).toThrow(/ends before byte/);
    disk.replace(store.pathOf(1), new Uint8Array(40));
    await expect(open(disk)).rejects.toThrow(/it has 40 bytes/);
  });
});

describe("a root", () => {
  /** Fails the second checkpoint after its root has been renamed. */
  async function withDoubtfulRoot(disk: SimulatedDisk) {
    const store = await open(disk);
    await checkpoint(store, 5);
    const file = await addFile(store);
    failOnce(disk, "syncDirectory");
    await expect(store.publish(at(6), [file], [])).rejects.toThrow(/EIO/);
    return store;
  }

  it("keeps its files and the old ones after a failed write, until a later root is durable", async () => {
    const disk = newDisk();
    const store = await withDoubtfulRoot(disk);
    await store.sweep(() => false);
    expect([store.newest, namesOn(disk).length]).toEqual([at(5), 4]);
    await checkpoint(store, 7);
    expect(namesOn(disk)).toEqual(["0000000005.pages", "0000000006-1-7.root"]);
  });

  it("is durable once a start has seen it", async () => {
    for (const disk of seeds.map(newDisk)) {
      await withDoubtfulRoot(disk);
      for (const end of ["kill", "powerLoss"] as const) {
        disk[end]();
        expect((await open(disk)).newest).toEqual(at(6));
      }
    }
  });

  it("is never replaced by an older one if it is damaged", async () => {
    const disk = newDisk();
    await withDoubtfulRoot(disk);
    disk.flip(`${directory}/0000000004-1-6.root`, 9, 1);
    await expect(open(disk)).rejects.toThrow(/checksum does not match/);
  });

  it("can be corrected, whichever bit has flipped, but not if two have", () => {
    const root = randomBytesOf(seededRandom(1))(24);
    for (let bit = 0; bit < 8 * root.length; bit++) {
      const one = root.map((byte, offset) =>
        offset === bit >> 3 ? byte ^ (1 << (bit % 8)) : byte,
      );
      const two = one.map((byte, offset) => (offset === 0 ? byte ^ 1 : byte));
      const results = [one, two].map((bytes) => correctBit(bytes, crc32(root)));
      expect([results, one]).toEqual([[true, false], root]);
    }
  });
});

describe("the copy of a root", () => {
  it("ends the new page file, or has its own if no page has changed", async () => {
    const disk = newDisk();
    const store = await open(disk);
    await checkpoint(store, 5);
    await store.publish(at(6), [1], [Uint8Array.of(6)]);
    await store.sweep(() => false);
    for (const [file, index] of [
      [1, 5],
      [3, 6],
    ] as const) {
      const copy = await readRootCopy(contextOf(disk), file);
      expect([copy?.lastIncluded, copy?.content]).toEqual([at(index), Uint8Array.of(index)]);
    }
    expect((await open(disk)).newest).toEqual(at(6));
    await checkpoint(store, 7, [1]);
    expect(namesOn(disk)).not.toContain("0000000003.pages");
  });

  it("is ignored if any of its bytes is damaged", async () => {
    const disk = newDisk();
    const store = await open(disk);
    await checkpoint(store, 5);
    for (let offset = 40; offset < store.bytes; offset++) {
      disk.flip(store.pathOf(1), offset, 1);
      expect(await readRootCopy(contextOf(disk), 1)).toBeUndefined();
      disk.flip(store.pathOf(1), offset, 1);
    }
  });

  it.each(["open", "write", "sync"] as const)(
    "is written again after a failed %s",
    async (kind) => {
      for (const disk of seeds.map(newDisk)) {
        const store = await open(disk);
        const file = await addFile(store);
        failOnce(disk, kind, "ENOSPC");
        await expect(store.publish(at(5), [file], [])).rejects.toMatchObject({ code: "DISK_FULL" });
        await checkpoint(store, 6, [file]);
        disk.powerLoss();
        expect((await open(disk)).newest).toEqual(at(6));
      }
    },
  );
});

describe("a start with checkpoints that are ahead of the log", () => {
  function start({ fileSystem }: SimulatedDisk) {
    const tools = { randomBytes: randomBytesOf(seededRandom(1)) };
    const options = {
      directory: "/data",
      fileSystem,
      clock: new ManualClock(),
      segmentBytes: 4096,
    };
    const storage = new FileStorage({ ...tools, ...options });
    return storage.open({ createIdentity: () => testIdentity, usesPages: true });
  }

  async function withoutRoot(): Promise<SimulatedDisk> {
    const disk = newDisk();
    const { pages } = await start(disk);
    await checkpoint(pages!, 5);
    await checkpoint(pages!, 6, [1]);
    disk.kill();
    disk.remove(`${directory}/0000000004-1-6.root`);
    return disk;
  }

  it("restores a missing root, instead of serving the older log", async () => {
    const { pages, log } = await start(await withoutRoot());
    expect([pages?.newest, log.recovered.base]).toEqual([at(6), at(6)]);
  });

  it.each([
    { logTerm: 1, newest: { term: 2, index: 6 } },
    { logTerm: 2, newest: undefined },
    { logTerm: 3, newest: { term: 2, index: 6 } },
  ])("restores a root of term 2 unless the log has its entry (term $logTerm)", async (given) => {
    const disk = newDisk();
    const session = new LogSession(await start(disk));
    const entries = commandEntries(1, 9, given.logTerm);
    await session.persist({ hardState: hardStateOf(3), entries });
    const pages = session.opened.pages!;
    await pages.publish({ term: 2, index: 6 } as LogId, [await addFile(pages)], []);
    disk.kill();
    disk.remove(`${directory}/0000000002-2-6.root`);
    expect((await start(disk)).pages?.newest).toEqual(given.newest);
  });

  it("fails if a page file is missing too", async () => {
    const disk = await withoutRoot();
    disk.remove(`${directory}/0000000001.pages`);
    await expect(start(disk)).rejects.toThrow(/0001.pages is damaged: it is missing/);
    expect(namesOn(disk)).toEqual(["0000000003.pages"]);
  });

  it("does not begin a new store on top of page files", async () => {
    const disk = await withoutRoot();
    for (const path of disk.paths()) if (!path.endsWith(".pages")) disk.remove(path);
    await expect(start(disk)).rejects.toThrow(/identity is lost/);
  });

  it.each(["kill", "powerLoss"] as const)(
    "finds a durable one after a %s at any step",
    async (end) => {
      for (let step = 1, hasEnded = false; !hasEnded; step++) {
        for (const seed of seeds.slice(0, 3)) {
          const point = new CrashPoint(seed * 100 + step, end);
          const { disk } = point.storage;
          const { pages } = await start(disk);
          await checkpoint(pages!, 5);
          hasEnded = await point.run(step, () => checkpoint(pages!, 6));
          if (hasEnded) disk[end]();
          const found = (await start(disk)).pages?.newest?.index;
          expect(hasEnded ? [6] : [5, 6]).toContain(found);
          disk.powerLoss();
          expect((await start(disk)).pages?.newest?.index).toBe(found);
        }
      }
    },
  );
});
