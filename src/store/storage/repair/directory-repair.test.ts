import { describe, expect, it } from "vitest";
import type { LogId } from "../../../base/ids.ts";
import type { Random } from "../../../base/ports/random.ts";
import { FileDamage } from "../storage-errors.ts";
import { batchOffsets } from "../testing/batch-offsets.ts";
import { CrashPoint } from "../testing/crash-points.ts";
import { commandEntries, entryText, hardStateOf } from "../testing/log-session.ts";
import { seededRandom } from "../testing/seeded-random.ts";
import { SimulatedStorage } from "../testing/simulated-storage.ts";
import { DirectoryRepair } from "./directory-repair.ts";

/** Writes a log of several segments, sometimes with a snapshot in the middle. */
async function written(seed: number): Promise<{ storage: SimulatedStorage; last: number }> {
  const random = seededRandom(seed);
  const storage = new SimulatedStorage(seed, { segmentBytes: 8192, batchBytesMax: 2048 });
  const session = await storage.open();
  let last = 0;
  let term = 1;
  let known = 0;
  let covered = 0;
  let committed = 0;
  const batches = 5 + Math.floor(random.next() * 40);
  const coveredAfter = Math.floor(random.next() * batches * 2);
  for (let i = 0; i < batches; i++) {
    if (random.next() < 0.1) term++;
    // Occasionally a new leader overwrites the tail.
    const replaced = random.next() < 0.1 ? Math.min(last - Math.max(covered, committed), 2) : 0;
    const first = last + 1 - replaced;
    if (replaced > 0) term++;
    last = first + Math.floor(random.next() * 6);
    const hardState = term > known ? hardStateOf(term, 1) : undefined;
    known = term;
    const entries = commandEntries(first, last + 1, term);
    committed = first - 1;
    await session.persist({ entries, hardState, commitIndex: committed as never });
    if (random.next() < 0.3) await storage.idle();
    if (i !== coveredAfter) continue;
    await session.cover(last, term);
    covered = last;
  }
  await session.opened.close();
  storage.disk.kill();
  return { storage, last };
}

/** Flips a bit or zeroes some sectors at a random position, and returns a description. */
function damage({ disk }: SimulatedStorage, random: Random): string {
  const paths = disk.paths().filter((path) => /\.(log|pb|sha256)$/.test(path));
  const path = paths[Math.floor(random.next() * paths.length)]!;
  const content = disk.contentOf(path);
  const written = path.endsWith(".log") ? (batchOffsets(content).at(-1) ?? 0) + 512 : 0;
  const offset = Math.floor(random.next() * (written === 0 ? content.length : written));
  const sectors = Math.floor(random.next() * 4);
  if (sectors === 0) content[offset]! ^= 1 << (offset % 8);
  else content.fill(0, offset - (offset % 512), offset + sectors * 512);
  disk.replace(path, content);
  return `${path} at ${offset}, ${sectors} sectors`;
}

describe("DirectoryRepair.findings", () => {
  it("reports the same damage as startup does, and repairing that damage loses nothing", async () => {
    const seen = { sound: 0, mended: 0, lost: 0 };
    for (let seed = 1; seed <= 80; seed++) {
      const { storage } = await written(seed);
      const { disk } = storage;
      const before = await contentOf(storage);
      const where = `seed ${seed}: ${damage(storage, seededRandom(seed))}`;
      const image = new Map(disk.paths().map((name) => [name, disk.contentOf(name)]));
      const repair = await DirectoryRepair.open(storage.options());
      const { damages, state } = repair.findings;
      const canMend = repair.canMend(true);
      await repair.close();
      for (const [name, bytes] of image) {
        expect(Buffer.compare(disk.contentOf(name), bytes), `${where}, ${name}`).toBe(0);
      }
      const error = await contentOf(storage).catch((caught: Error) => caught);
      if (damages[0] === undefined) {
        expect(error, where).not.toBeInstanceOf(Error);
        seen.sound++;
        continue;
      }
      expect(error, where).toMatchObject({ message: damages[0].message });
      disk.kill();
      if (!canMend) {
        expect(state?.last.index ?? 0, where).toBeLessThanOrEqual(before.last);
        seen.lost++;
        continue;
      }
      const again = await DirectoryRepair.open(storage.options());
      await again.mend({ isAlone: true });
      await again.close();
      const after = await contentOf(storage);
      // Recovering from an older snapshot, or none, yields more entries.
      const entries = after.entries.slice(after.entries.length - before.entries.length);
      expect({ ...after, entries }, where).toEqual(before);
      seen.mended++;
    }
    for (const count of Object.values(seen)) expect(count).toBeGreaterThan(10);
  });
});

describe("a missing file", () => {
  it.each([
    { name: "a middle segment", missing: /log\/0+3\.log$/, isDamaged: true, mends: true },
    {
      name: "a segment after the snapshot",
      missing: /log\/0+5\.log$/,
      isDamaged: true,
      mends: false,
    },
    {
      name: "the oldest segment, which looks purged",
      missing: /log\/0+2\.log$/,
      isDamaged: false,
      mends: false,
    },
    { name: "the snapshot", missing: /\.pb$/, isDamaged: true, mends: false },
  ])("is reported the same way as at startup: $name", async ({ missing, isDamaged, mends }) => {
    const storage = new SimulatedStorage(3, { segmentBytes: 4096, batchBytesMax: 1024 });
    const session = await storage.open();
    for (let i = 1; i <= 30; i++) {
      const hardState = i % 5 === 0 ? hardStateOf(i, 1) : undefined;
      await session.persist({ entries: commandEntries(i, i + 1), hardState });
      if (i === 20) await session.cover(20, 1);
      if (i === 22) await session.log.purge({ index: 5, term: 1 } as LogId);
    }
    await session.opened.close();
    storage.disk.kill();
    const before = storage.disk.paths().filter((path) => !missing.test(path));
    for (const path of storage.disk.paths()) if (missing.test(path)) storage.disk.remove(path);
    expect(storage.disk.paths()).toEqual(before);
    const repair = await DirectoryRepair.open(storage.options());
    const [damage] = repair.findings.damages;
    const canMend = repair.canMend(false);
    await repair.close();
    const refusal = await contentOf(storage).catch((error: Error) => error);
    expect(damage?.path).toBe(refusal instanceof FileDamage ? refusal.path : undefined);
    expect({ isDamaged: damage !== undefined, canMend }).toEqual({ isDamaged, canMend: mends });
  });
});

const log = "/data/log/0000000000000001.log";

/**
 * Writes twelve entries and a snapshot of the first six, then damages an entry that the snapshot
 * covers.
 */
async function damagedBelowSnapshot(storage: SimulatedStorage): Promise<void> {
  const session = await storage.open();
  await session.persist({ entries: commandEntries(1, 4), hardState: hardStateOf(2, 1) });
  await session.persist({ entries: commandEntries(4, 7) });
  await session.cover(6, 1);
  await session.persist({ entries: commandEntries(7, 13), hardState: hardStateOf(3, 1) });
  await session.opened.close();
  storage.disk.kill();
  storage.disk.flip(log, batchOffsets(storage.disk.contentOf(log))[2]! + 70);
}

describe("DirectoryRepair.canMend", () => {
  it("is false for a member that may have lost its vote, even if no entry is lost", async () => {
    const storage = new SimulatedStorage(1);
    const session = await storage.open();
    await session.persist({ entries: commandEntries(1, 4), hardState: hardStateOf(2, 1) });
    await session.persist({ hardState: hardStateOf(5, 3) });
    await session.persist({ entries: commandEntries(4, 7) });
    await session.opened.close();
    storage.disk.kill();
    const content = storage.disk.contentOf(log);
    const [, , , vote] = batchOffsets(content);
    storage.disk.flip(log, vote! + 70);
    const repair = await DirectoryRepair.open(storage.options());
    expect(repair.findings.damages).toMatchObject([{ path: log, offset: vote }]);
    expect(repair.findings.state).toMatchObject({ isComplete: true, last: { index: 6 } });
    expect(repair.canMend(false)).toBe(false);
    await expect(repair.mend({ isAlone: false })).rejects.toThrow(/without data loss/);
    expect(repair.canMend(true)).toBe(true);
    await repair.close();
  });

  it("makes mend change nothing if there is no space to rewrite the log", async () => {
    const storage = new SimulatedStorage(2);
    await damagedBelowSnapshot(storage);
    const before = storage.disk.paths();
    storage.disk.capacityBytes = storage.disk.usedBytes + 20_000;
    const repair = await DirectoryRepair.open(storage.options());
    await expect(repair.mend({ isAlone: true })).rejects.toMatchObject({ code: "DISK_FULL" });
    await repair.close();
    expect(storage.disk.paths()).toEqual(before);
  });
});

describe("an interrupted repair", () => {
  const repairs = {
    mend: (repair: DirectoryRepair) => repair.mend({ isAlone: false }),
    reset: (repair: DirectoryRepair) => repair.reset(),
  };

  it("keeps the new files if moving them fails, so that the next startup can finish the repair", async () => {
    const storage = new SimulatedStorage(1);
    await damagedBelowSnapshot(storage);
    const repair = await DirectoryRepair.open(storage.options());
    const isNew = /^\/data\/prepared\/log\/0+1\.log$/;
    storage.disk.fail(({ kind, path }) => kind === "rename" && isNew.test(path), "EIO", 1);
    await expect(repairs.mend(repair)).rejects.toMatchObject({ code: "STORAGE_IO_ERROR" });
    await repair.close();
    expect(await contentOf(storage)).toMatchObject({ term: 3, last: 12 });
  });

  it.each(["mend", "reset"] as const)("performs %s atomically", async (name) => {
    const act = async ({ storage }: CrashPoint): Promise<void> => {
      const repair = await DirectoryRepair.open(storage.options());
      await repairs[name](repair);
      await repair.close();
    };
    let hasEnded = false;
    let wasFinished = 0;
    for (let operation = 1; !hasEnded; operation++) {
      const end = operation % 3 === 0 ? "kill" : "powerLoss";
      const where = `${end} at operation ${operation}`;
      const point = new CrashPoint(operation, end);
      const { storage } = point;
      await damagedBelowSnapshot(storage);
      hasEnded = await point.run(operation, () => act(point));
      storage.disk.kill();
      const again = await DirectoryRepair.open(storage.options()).catch((error: Error) => error);
      if (again instanceof DirectoryRepair) {
        if (again.hasFinished) wasFinished++;
        if (again.findings.damages.length > 0) await repairs[name](again);
        await again.close();
      } else {
        // Everything was set aside, so there is nothing left to repair.
        expect(name, where).toBe("reset");
        expect(again.message).toContain("holds no data");
        if (!hasEnded) wasFinished++;
      }
      const session = await storage.open();
      const { last, hardState } = session.log.recovered;
      expect({ last: last.index, term: hardState?.term }, where).toEqual(
        name === "mend" ? { last: 12, term: 3 } : { last: 0, term: undefined },
      );
      const entries = name === "mend" ? commandEntries(7, 13) : [];
      expect(await session.readAll(7), where).toEqual(entries);
      const paths = storage.disk.paths();
      const kept = paths.filter((path) => /damaged-.*\/log\/0+1\.log$/.test(path));
      expect(kept, where).toHaveLength(1);
      expect(paths.filter((path) => /prepared|exchange/.test(path))).toEqual([]);
    }
    expect(wasFinished).toBeGreaterThan(5);
  });
});

/** Opens the storage and summarizes what it recovers. */
async function contentOf(storage: SimulatedStorage) {
  const session = await storage.open();
  const { hardState, last } = session.log.recovered;
  const snapshot = session.opened.snapshots?.newest?.lastIncluded.index ?? 0;
  const entries = await session.readAll(snapshot + 1);
  // Read the whole snapshot, as a node does when loading it.
  const newest = session.opened.snapshots?.newest;
  const file = newest && (await session.opened.snapshots?.open(newest.lastIncluded));
  for await (const _ of file?.pieces(1000) ?? []);
  await session.opened.close();
  storage.disk.kill();
  return { term: hardState?.term, last: last.index, entries: entries.map(entryText) };
}
