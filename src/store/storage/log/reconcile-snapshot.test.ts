import { describe, expect, it } from "vitest";
import type { LogIndex } from "../../../base/ids.ts";
import { commandEntries, commandEntry, entryText, hardStateOf } from "../testing/log-session.ts";
import { SimulatedStorage } from "../testing/simulated-storage.ts";
import { contentOf, createSnapshot, idAt } from "../testing/snapshot-content.ts";

/** Creates a storage that crashed after receiving a snapshot but before resetting its log. */
async function crashedInstall(
  seed: number,
  entries: ReturnType<typeof commandEntries>,
  label: ReturnType<typeof idAt>,
  hardState = hardStateOf(2, 1),
): Promise<SimulatedStorage> {
  const storage = new SimulatedStorage(seed, { segmentBytes: 8192, batchBytesMax: 2048 });
  const session = await storage.open();
  if (entries.length > 0) await session.persist({ entries, hardState });
  await createSnapshot(session.opened.snapshots!, label, contentOf(1, 100));
  storage.disk.powerLoss();
  return storage;
}

describe("reconciling the log with the newest snapshot at startup", () => {
  it("keeps the whole log if it contains the snapshot's last entry", async () => {
    const entries = [...commandEntries(1, 10, 1), ...commandEntries(10, 20, 2)];
    const storage = await crashedInstall(1, entries, idAt(12, 2));
    const session = await storage.open();
    const { base, last, commitIndex, hardState } = session.log.recovered;
    expect({ base, last, commitIndex, hardState }).toEqual({
      base: idAt(0, 0),
      last: idAt(19, 2),
      commitIndex: 12,
      hardState: hardStateOf(2, 1),
    });
    expect((await session.readAll()).map(entryText)).toEqual(entries.map(entryText));
  });

  it.each([
    {
      name: "a different term at the snapshot's index",
      entries: commandEntries(1, 20, 1),
      label: idAt(12, 2),
    },
    {
      name: "a last entry before the snapshot's index",
      entries: commandEntries(1, 12, 2),
      label: idAt(12, 2),
    },
    { name: "no entries", entries: [], label: idAt(12, 2) },
  ])("permanently resets a log with $name", async ({ entries, label }) => {
    const storage = await crashedInstall(2, entries, label);
    for (let round = 0; round < 3; round++) {
      const { base, last, commitIndex, termRuns } = (await storage.open()).log.recovered;
      expect({ base, last, commitIndex, termRuns }).toEqual({
        base: label,
        last: label,
        commitIndex: 12,
        termRuns: [],
      });
      storage.disk.powerLoss();
    }
    const session = await storage.open();
    await session.persist({ entries: commandEntries(13, 15, 3) });
    // Entries appended after the reset also survive a power loss.
    storage.disk.powerLoss();
    const again = await storage.open();
    expect(again.log.recovered.last).toEqual(idAt(14, 3));
    expect((await again.readAll()).map(entryText)).toEqual(
      commandEntries(13, 15, 3).map(entryText),
    );
  });

  it("makes the log reset durable before any append can follow", async () => {
    const storage = await crashedInstall(3, commandEntries(1, 20, 1), idAt(12, 2));
    await storage.open();
    storage.disk.kill();
    // Delete the snapshot, so that only the log itself can show that its old entries were
    // discarded.
    for (const path of storage.disk.paths()) {
      if (path.startsWith("/data/snapshots/")) storage.disk.remove(path);
    }
    await expect(storage.open()).rejects.toMatchObject({
      code: "DATA_CORRUPTION",
      message: expect.stringMatching(/begins with entry 13, but there is no snapshot/),
    });
  });

  it("adopts the snapshot's term if the hard state never reached the disk", async () => {
    const storage = await crashedInstall(4, commandEntries(1, 5, 1), idAt(12, 7));
    const raised = { term: 7, votedFor: undefined, minElectionTimeoutMs: 1000.5 };
    expect((await storage.open()).log.recovered.hardState).toEqual(raised);
    storage.disk.powerLoss();
    expect((await storage.open()).log.recovered.hardState).toEqual(raised);
    const later = await crashedInstall(5, commandEntries(1, 5, 1), idAt(12, 7), hardStateOf(9, 2));
    expect((await later.open()).log.recovered.hardState).toEqual(hardStateOf(9, 2));
  });

  it("rejects a damaged snapshot and leaves the log unchanged", async () => {
    const storage = await crashedInstall(6, commandEntries(1, 20, 1), idAt(12, 2));
    const path = storage.disk.paths().find((other) => other.endsWith(".pb"))!;
    storage.disk.flip(path, 50);
    await expect(storage.open()).rejects.toMatchObject({
      code: "DATA_CORRUPTION",
      message: expect.stringContaining(path),
    });
    storage.disk.remove(path);
    storage.disk.remove(`${path}.sha256`);
    const session = await storage.open();
    expect(await session.readAll()).toHaveLength(19);
  });

  it("writes the log reset no matter how full the segment is", async () => {
    for (let count = 1; count <= 20; count++) {
      const storage = new SimulatedStorage(count, { segmentBytes: 8192, batchBytesMax: 2048 });
      const session = await storage.open();
      for (let index = 1; index <= count; index++) {
        await session.persist({ entries: [commandEntry(index, 1, "f".repeat(300))] });
      }
      await createSnapshot(session.opened.snapshots!, idAt(50, 2), contentOf(1, 10));
      storage.disk.kill();
      const again = await storage.open();
      expect(again.log.recovered.last).toEqual(idAt(50, 2));
      await again.persist({ entries: commandEntries(51, 60, 2) });
      storage.disk.powerLoss();
      expect((await storage.open()).log.recovered.last).toEqual(idAt(59, 2));
    }
  });

  it("reports a full disk, not an I/O failure, when the reset needs a new segment", async () => {
    let refused = 0;
    for (let count = 1; count <= 20; count++) {
      const storage = new SimulatedStorage(count, { segmentBytes: 8192, batchBytesMax: 2048 });
      const session = await storage.open();
      for (let index = 1; index <= count; index++) {
        await session.persist({ entries: [commandEntry(index, 1, "f".repeat(300))] });
      }
      await createSnapshot(session.opened.snapshots!, idAt(50, 2), contentOf(1, 10));
      storage.disk.kill();
      const held = storage.disk
        .paths()
        .filter((path) => path.endsWith(".log"))
        .at(-1)!;
      const isUnused = storage.disk.contentOf(held).every((byte) => byte === 0);
      if (isUnused) storage.disk.remove(held);
      storage.disk.capacityBytes = storage.disk.usedBytes;
      const outcome = await storage.open().then(
        () => "opened",
        (error: { code: string }) => error.code,
      );
      expect(["opened", "DISK_FULL"]).toContain(outcome);
      if (outcome === "opened") continue;
      refused++;
      storage.disk.capacityBytes = Number.POSITIVE_INFINITY;
      expect((await storage.open()).log.recovered.last).toEqual(idAt(50, 2));
    }
    expect(refused).toBeGreaterThan(0);
  });

  it("keeps the snapshot's term when the entries right after it are replaced", async () => {
    const storage = new SimulatedStorage(8, { segmentBytes: 8192, batchBytesMax: 2048 });
    const session = await storage.open();
    await session.persist({ entries: commandEntries(1, 20, 1) });
    await session.cover(100, 7);
    await session.persist({ reset: idAt(100, 7) });
    const segments = session.log.bytes;
    for (let index = 101; session.log.bytes === segments; index++) {
      await session.persist({ entries: [commandEntry(index, 8, "f".repeat(300))] });
    }
    // Replace them from a later segment.
    const entries = commandEntries(101, 104, 9);
    await session.persist({ entries });
    await session.log.purge(idAt(100, 7));
    storage.disk.powerLoss();
    const again = await storage.open();
    const { base, last } = again.log.recovered;
    expect({ base, last }).toEqual({ base: idAt(100, 7), last: idAt(103, 9) });
    expect((await again.readAll()).map(entryText)).toEqual(entries.map(entryText));
  });

  it("purges the segments before a log reset only once the purge point reaches the reset position", async () => {
    const storage = new SimulatedStorage(9, { segmentBytes: 8192, batchBytesMax: 2048 });
    const session = await storage.open();
    for (let index = 1; index <= 60; index++) {
      await session.persist({ entries: [commandEntry(index, 1, "f".repeat(300))] });
    }
    await createSnapshot(session.opened.snapshots!, idAt(100, 2), contentOf(1, 10));
    await session.persist({ reset: idAt(100, 2) });
    const before = session.log.bytes;
    await session.log.purge(idAt(99, 2));
    expect(session.log.bytes).toBe(before);
    await session.log.purge(idAt(100, 2));
    expect(session.log.bytes).toBe(2 * 8192);
    // The current segment remains, and is enough to recover the log's base.
    storage.disk.powerLoss();
    const again = await storage.open();
    expect(again.log.recovered.base).toEqual(idAt(100, 2));
    await expect(again.log.read(100 as LogIndex, 101 as LogIndex, 1)).rejects.toThrow(/retained/);
  });
});
