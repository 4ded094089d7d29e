import { describe, expect, it } from "vitest";
import type { LogIndex, Term } from "../../../base/ids.ts";
import { commandEntries, commandEntry, type LogSession } from "../testing/log-session.ts";
import { SimulatedStorage, settled } from "../testing/simulated-storage.ts";
import { isGrowingSize } from "./segment-sizes.ts";

const KIB = 1024;
const tuning = { segmentBytesMin: 8 * KIB, segmentBytes: 64 * KIB, batchBytesMax: 64 * KIB };

/** Returns the sizes of the log's files in KiB, in the order of their ordinals. */
function sizes({ disk }: SimulatedStorage, suffix = ".log"): number[] {
  const paths = disk.paths().filter((path) => path.endsWith(suffix));
  return paths.sort().map((path) => disk.contentOf(path).length / KIB);
}

/** Writes entries [`from`, `to`), each in a batch of 1 KiB. */
async function append(session: LogSession, from: number, to: number): Promise<void> {
  for (const entry of commandEntries(from, to, 1, "x".repeat(600))) {
    await session.persist({ entries: [entry] });
  }
  await settled();
}

async function purge(session: LogSession, index: number, spareBytes: number): Promise<void> {
  await session.cover(index, 1);
  await session.log.purge({ index: index as LogIndex, term: 1 as Term }, spareBytes);
}

describe("the segments of a log", () => {
  it("start small and double with the log, up to segmentBytes", async () => {
    const storage = new SimulatedStorage(1, { ...tuning, segmentBytes: 24 * KIB });
    const session = await storage.open();
    await settled();
    expect(sizes(storage)).toEqual([4, 8]);
    await append(session, 1, 600);
    expect([...new Set(sizes(storage))]).toEqual([4, 8, 16, 24]);
    await session.opened.close();
    expect(await (await storage.open()).readAll()).toHaveLength(599);
  });

  it("grow at once for an entry that exceeds the prepared segment", async () => {
    const storage = new SimulatedStorage(2, tuning);
    const session = await storage.open();
    await append(session, 1, 2);
    await session.persist({ entries: [commandEntry(2, 1, "x".repeat(60 * KIB))] });
    expect(sizes(storage).slice(0, 2)).toEqual([4, 64]);
    storage.disk.powerLoss();
    expect(await (await storage.open()).readAll()).toHaveLength(2);
  });

  it("are filled by large batches almost to their end", async () => {
    const segmentBytes = 256 * KIB;
    const storage = new SimulatedStorage(3, { segmentBytes, batchBytesMax: 140 * KIB });
    const session = await storage.open();
    await session.persist({ entries: commandEntries(1, 2_000, 1, "x".repeat(KIB)) });
    expect(sizes(storage).length).toBeLessThanOrEqual(10);
  });

  it("are reused without zero-filling if the purge asks for enough spares", async () => {
    const storage = new SimulatedStorage(4, { ...tuning, spareSegmentsMax: 100 });
    const session = await storage.open();
    const filled: (number | undefined)[] = [];
    for (let from = 1; from < 400; from += 100) {
      await append(session, from, from + 100);
      await purge(session, from + 99, 150 * KIB);
      filled.push(session.log.preallocatedBytes);
    }
    expect(filled[0]).toBeGreaterThan(100 * KIB);
    expect(filled[3]).toBe(filled[1]);
    await append(session, 401, 410);
    await purge(session, 409, 40 * KIB);
    expect(sizes(storage, ".spare")).toEqual([8, 8, 8, 8, 8]);
  });

  it("report the disk space used after an entry", async () => {
    const session = await new SimulatedStorage(5).open();
    await append(session, 1, 11);
    const used = (index: number) => session.log.bytesAfter?.(index as LogIndex);
    expect([used(0), used(7), used(10)]).toEqual([10 * KIB, 3 * KIB, 0]);
  });

  it("reveal segmentBytes only once they have stopped growing", () => {
    const found = [192, 1536, 49_152, 64, 4096, 65_536].map((size) => isGrowingSize(size * KIB));
    expect(found).toEqual([true, true, true, false, false, false]);
  });
});

describe("a log that was written with large segments only", () => {
  async function oldLog(): Promise<SimulatedStorage> {
    const storage = new SimulatedStorage(6, tuning);
    const session = await storage.open({}, { segmentBytesMin: tuning.segmentBytes });
    await append(session, 1, 5);
    await session.opened.close();
    expect(sizes(storage)).toEqual([64, 64]);
    return storage;
  }

  it("replaces the prepared segment at startup, and the others once they are purged", async () => {
    const storage = await oldLog();
    const session = await storage.open();
    await settled();
    expect(sizes(storage)).toEqual([64, 8]);
    await append(session, 5, 65);
    await purge(session, 64, 100 * KIB);
    expect([sizes(storage), sizes(storage, ".spare")]).toEqual([[8, 8], []]);
  });

  it("keeps the prepared segment if the disk has no space for a smaller one", async () => {
    const storage = await oldLog();
    storage.disk.capacityBytes = storage.disk.usedBytes + 2 * KIB;
    const session = await storage.open();
    await append(session, 5, 10);
    expect([sizes(storage), session.room]).toEqual([[64, 64], []]);
  });
});

describe("a log with small segments on a full disk", () => {
  async function fullDisk(): Promise<{ storage: SimulatedStorage; session: LogSession }> {
    const storage = new SimulatedStorage(7, tuning);
    const session = await storage.open();
    await settled();
    storage.disk.capacityBytes = storage.disk.usedBytes + 2 * KIB;
    return { storage, session };
  }

  it("has room only for writes that leave part of the prepared segment free", async () => {
    const { storage, session } = await fullDisk();
    expect([6, 7].map((size) => session.log.hasRoomFor?.(size * KIB))).toEqual([true, false]);
    storage.disk.capacityBytes = Number.POSITIVE_INFINITY;
    await storage.idle();
    expect(session.log.hasRoomFor?.(60 * KIB)).toBe(true);
  });

  it("reports the full disk while a whole segment is still free", async () => {
    const { session } = await fullDisk();
    await append(session, 1, 5);
    expect(session.room).toEqual([false]);
    await append(session, 5, 10);
    expect(session.failures).toEqual([]);
  });

  it("writes an entry that exceeds the prepared segment once space is freed", async () => {
    const { storage, session } = await fullDisk();
    const batch = session.write({ entries: [commandEntry(1, 1, "x".repeat(20 * KIB))] });
    await storage.idle();
    expect([session.persisted, session.room]).toEqual([[], [false]]);
    storage.disk.capacityBytes = Number.POSITIVE_INFINITY;
    await storage.idle();
    await session.until(batch);
    await settled();
    expect(session.room).toEqual([false, true]);
  });
});
