import { describe, expect, it } from "vitest";
import type { LogIndex, Term } from "../../../base/ids.ts";
import { BATCH_HEADER_BYTES, SECTOR_BYTES } from "../format/log-format.ts";
import { CrashPoint } from "../testing/crash-points.ts";
import { commandEntries, entryText, hardStateOf, type LogSession } from "../testing/log-session.ts";
import { SimulatedStorage, settled } from "../testing/simulated-storage.ts";

const KIB = 1024;
const tuning = { segmentBytesMin: 4 * KIB, segmentBytes: 32 * KIB, batchBytesMax: 8 * KIB };
const entries = commandEntries(1, 16, 1, "x".repeat(5 * KIB));
const later = commandEntries(16, 20);

/** Returns the sizes of the log's files in KiB, spare ones included. */
function sizes({ disk }: SimulatedStorage): number[] {
  const paths = disk.paths().filter((path) => path.startsWith("/data/log/"));
  return paths.sort().map((path) => disk.contentOf(path).length / KIB);
}

async function purge(session: LogSession, index: number): Promise<void> {
  await session.cover(index, 1);
  await session.log.purge({ index: index as LogIndex, term: 1 as Term }, 1_000 * KIB);
}

/** Leaves a large current segment, a large prepared one, and a spare. */
async function grown(storage: SimulatedStorage): Promise<LogSession> {
  const session = await storage.open({}, tuning);
  await session.persist({ hardState: hardStateOf(1, 1) });
  for (const entry of entries) await session.persist({ entries: [entry] });
  await settled();
  await purge(session, 10);
  return session;
}

async function compact(session: LogSession): Promise<void> {
  await session.log.shrink?.();
  await purge(session, 15);
  await session.opened.snapshots?.removeOlder?.();
  await session.log.shrink?.();
}

describe("FileLog.shrink", () => {
  it("lets a purge leave only two segments of the smallest size", async () => {
    const storage = new SimulatedStorage(1);
    const session = await grown(storage);
    expect(sizes(storage).slice(-3)).toEqual([32, 32, 32]);
    expect(storage.disk.paths().join()).toContain(".spare");
    await compact(session);
    expect(sizes(storage)).toEqual([4, 4]);
    expect(session.opened.snapshots?.retained).toHaveLength(1);
  });

  it("seals the new segment, whose first batch is the only copy of the vote", async () => {
    const storage = new SimulatedStorage(4);
    await compact(await grown(storage));
    const { disk } = storage;
    disk.kill();
    const paths = disk.paths().filter((path) => path.startsWith("/data/log/"));
    const current = paths.sort()[0]!;
    const second = disk.contentOf(current).subarray(SECTOR_BYTES, SECTOR_BYTES + 4);
    expect(new TextDecoder().decode(second)).toBe("DELW");
    disk.flip(current, BATCH_HEADER_BYTES);
    await expect(storage.open({}, tuning)).rejects.toMatchObject({ code: "DATA_CORRUPTION" });
  });

  it("keeps the reserve, and does not wait, if the disk is full", async () => {
    const storage = new SimulatedStorage(2);
    const session = await grown(storage);
    await compact(session);
    await session.persist({ entries: commandEntries(16, 17, 1, "x".repeat(5 * KIB)) });
    await settled();
    storage.disk.capacityBytes = 0;
    const before = sizes(storage);
    await session.log.shrink?.();
    expect([sizes(storage), session.room, session.failures]).toEqual([before, [], []]);
  });

  it("stays in a large segment if no new reserve would fit", async () => {
    const storage = new SimulatedStorage(3);
    const session = await grown(storage);
    // There is room to replace the prepared segment, and then something else fills the disk.
    const { fileSystem } = storage.disk;
    fileSystem.freeBytes = () => 0;
    await session.log.shrink?.();
    expect(sizes(storage).slice(-2)).toEqual([32, 4]);
  });

  it.each(["kill", "powerLoss"] as const)(
    "loses no acknowledged write or vote in a %s at any point",
    async (end) => {
      for (let operation = 1, hasEnded = false; !hasEnded; operation++) {
        const point = new CrashPoint(operation, end);
        const session = await grown(point.storage);
        let acknowledged = 15;
        const write = async (): Promise<void> => {
          for (const entry of later) {
            await session.persist({ entries: [entry] });
            acknowledged = entry.index;
            // Spread the writes over the steps of the compaction.
            for (let turn = 0; turn < 40; turn++) await Promise.resolve();
          }
        };
        hasEnded = await point.run(operation, () => Promise.all([compact(session), write()]));
        if (hasEnded) point.storage.disk[end]();
        const again = await point.storage.open({}, tuning);
        const { base, last, hardState } = again.log.recovered;
        expect(hardState).toEqual(hardStateOf(1, 1));
        expect(last.index).toBeGreaterThanOrEqual(acknowledged);
        expect(base.index).toBeLessThanOrEqual(
          again.opened.snapshots?.newest?.lastIncluded.index ?? 0,
        );
        expect((await again.readAll()).map(entryText)).toEqual(
          [...entries, ...later].slice(base.index, last.index).map(entryText),
        );
      }
    },
  );
});
