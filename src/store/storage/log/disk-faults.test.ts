import { describe, expect, it } from "vitest";
import { EngineError } from "../../../base/errors.ts";
import type { LogIndex, Term } from "../../../base/ids.ts";
import { FileStorage } from "../file-storage.ts";
import {
  commandEntries,
  commandEntry,
  hardStateOf,
  LogSession,
  openOptions,
} from "../testing/log-session.ts";
import { SimulatedStorage, settled } from "../testing/simulated-storage.ts";

import type { FileLog } from "./file-log.ts";

const tuning = { segmentBytes: 8192, batchBytesMax: 2048 };

describe("a log on a failing disk", () => {
  it.each(["EIO", "ENOSPC", "EROFS"])(
    "stops permanently when a write fails with %s",
    async (errno) => {
      const storage = new SimulatedStorage(1, tuning);
      const session = await storage.open();
      await session.persist({ entries: commandEntries(1, 3) });
      await settled();
      storage.disk.fail(({ kind, path }) => kind === "write" && path.endsWith(".log"), errno, 1);
      session.write({ entries: commandEntries(3, 5) });
      session.write({ entries: commandEntries(5, 7) });
      await settled();
      session.write({ entries: commandEntries(7, 9) });
      await storage.idle();
      expect(session.persistedTo).toBe(1);
      expect(session.failures).toHaveLength(1);
      expect(session.failures[0]).toMatchObject({
        code: errno === "EROFS" ? "STORAGE_PERMISSION_DENIED" : "STORAGE_IO_ERROR",
        message: expect.stringMatching(
          new RegExp(`writing /data/log/0{15}1\\.log failed: ${errno}`),
        ),
      });
      expect(session.failures[0]?.message.includes("copy on write")).toBe(errno === "ENOSPC");
      await session.opened.close();
      expect(session.persistedTo).toBe(1);
      const again = await storage.open();
      expect(again.log.recovered.last.index).toBeGreaterThanOrEqual(2);
    },
  );

  it.each(["EMFILE", "ENFILE", "ENOMEM"])(
    "retries after %s while preparing a segment",
    async (errno) => {
      const storage = new SimulatedStorage(1, tuning);
      const session = await storage.open();
      await settled();
      storage.disk.fail(({ kind }) => kind === "open", errno, 3);
      for (let index = 1; index < 40; index++) {
        session.write({ entries: commandEntries(index, index + 1) });
        await storage.idle();
      }
      expect([session.persistedTo, session.failures, session.room]).toEqual([39, [], []]);
    },
  );

  it.each([
    { step: "rename", times: 3, failures: [] },
    { step: "open", times: 3, failures: [] },
    { step: "rename", times: 4, failures: [{ code: "STORAGE_IO_ERROR" }] },
  ])(
    "prepares a deleted segment again, up to three times ($step fails $times times)",
    async ({ step, times, failures }) => {
      const storage = new SimulatedStorage(1, tuning);
      const session = await storage.open();
      await settled();
      const made = step === "open" ? ".log" : "";
      const deleted: string[] = [];
      const deleteFile = ({ kind, path }: { kind: string; path: string }): boolean => {
        if (kind !== step || !path.endsWith(made)) return false;
        storage.disk.remove(path);
        deleted.push(path);
        return true;
      };
      storage.disk.fail(deleteFile, "ENOENT", times);
      for (let index = 1; index < 40; index++) {
        session.write({ entries: commandEntries(index, index + 1) });
        await storage.idle();
      }
      expect(deleted).toHaveLength(times);
      expect(session.failures).toMatchObject(failures);
      expect([session.persistedTo === 39, session.room]).toEqual([failures.length === 0, []]);
    },
  );

  it("can retry a purge after a directory sync fails", async () => {
    const storage = new SimulatedStorage(1, tuning);
    const session = await storage.open();
    for (let index = 1; index < 40; index++)
      await session.persist({ entries: commandEntries(index, index + 1) });
    await session.cover(39, 1);
    await settled();
    const base = session.log.purgePoint(39 as LogIndex, 0)!;
    storage.disk.fail(({ kind }) => kind === "syncDirectory", "EMFILE", 1);
    await expect(session.log.purge(base)).rejects.toThrow("raise ulimit -n");
    await session.log.purge(base);
  });

  it("reports a failure that happened before the failure listener was attached", async () => {
    const opened = await new FileStorage(new SimulatedStorage(1).options()).open(openOptions());
    (opened.log as FileLog).fail(new Error("the directory is gone"));
    await settled();
    const session = new LogSession(opened);
    await expect(session.until(1)).rejects.toThrow("the directory is gone");
  });

  it("does not acknowledge in-flight writes after another part of the log fails", async () => {
    const inFlight: (() => void)[] = [];
    let isSlow = false;
    const storage = new SimulatedStorage(2, tuning, {
      schedule: ({ kind, path }, run) => {
        if (isSlow && kind === "write" && path.endsWith(".log")) inFlight.push(run);
        else queueMicrotask(run);
      },
    });
    const session = await storage.open();
    isSlow = true;
    storage.disk.fail(({ kind, path }) => kind === "rename" && path.endsWith(".tmp"), "EIO", 1);
    session.write({ entries: commandEntries(1, 3) });
    await settled();
    expect(inFlight).toHaveLength(1);
    expect(session.failures).toMatchObject([{ code: "STORAGE_IO_ERROR" }]);
    for (const run of inFlight) run();
    await settled();
    expect(session.persisted).toEqual([]);
    expect(session.failures).toHaveLength(1);
    await session.opened.close();
    isSlow = false;
    storage.disk.powerLoss();
    expect((await storage.open()).log.recovered.last.index).toBeLessThanOrEqual(2);
  });

  it("closes even if the next segment that it is waiting for is never ready", async () => {
    const renames: (() => void)[] = [];
    let isSlow = false;
    const storage = new SimulatedStorage(15, tuning, {
      schedule: ({ kind, path }, run) => {
        if (isSlow && kind === "rename" && path.endsWith(".tmp")) renames.push(run);
        else queueMicrotask(run);
      },
    });
    const session = await storage.open();
    isSlow = true;
    storage.disk.fail(({ kind, path }) => kind === "rename" && path.endsWith(".tmp"), "EIO", 1);
    session.write({ entries: commandEntries(1, 200, 1, "w".repeat(100)) });
    await settled();
    expect(renames).toHaveLength(1);
    expect(session.failures).toEqual([]);
    for (const run of renames) run();
    await settled();
    expect(session.failures).toMatchObject([{ code: "STORAGE_IO_ERROR" }]);
    await session.opened.close();
    expect(session.persisted).toEqual([]);
    expect(session.failures).toHaveLength(1);
  });

  it("reports a failure that happens while closing", async () => {
    const storage = new SimulatedStorage(16, tuning);
    const session = await storage.open();
    await session.persist({ entries: commandEntries(1, 3) });
    session.write({ entries: commandEntries(3, 5) });
    storage.disk.fail(({ kind, path }) => kind === "write" && path.endsWith(".log"), "EIO", 1);
    await session.opened.close();
    await settled();
    expect(session.persistedTo).toBe(1);
    expect(session.failures).toMatchObject([{ code: "STORAGE_IO_ERROR" }]);
  });

  it("fails to start on a faulty disk and starts once the disk recovers", async () => {
    const storage = new SimulatedStorage(3, tuning);
    const session = await storage.open();
    await session.persist({ entries: commandEntries(1, 3) });
    await session.opened.close();
    for (const kind of ["read", "write", "open", "readdir"] as const) {
      storage.disk.fail((operation) => operation.kind === kind, "EIO", 1);
      await expect(storage.open(), kind).rejects.toMatchObject({ code: "STORAGE_IO_ERROR" });
      storage.disk.heal();
    }
    expect((await storage.open()).log.recovered.last.index).toBe(2);
  });

  it("rejects a read of a damaged batch, reports its location, and still serves other batches", async () => {
    const storage = new SimulatedStorage(4, tuning);
    const session = await storage.open();
    await session.persist({ entries: commandEntries(1, 3) });
    await session.persist({ entries: commandEntries(3, 5) });
    const path = "/data/log/0000000000000001.log";
    storage.disk.flip(path, 1024 + 100);
    await expect(session.log.read(1 as LogIndex, 3 as LogIndex, 1e6)).rejects.toMatchObject({
      code: "DATA_CORRUPTION",
      message: expect.stringContaining(`${path} is damaged at byte 1024`),
    });
    const entries = await session.log.read(3 as LogIndex, 5 as LogIndex, 1e6);
    expect(entries).toEqual(commandEntries(3, 5));
  });

  it("gives an entry that exceeds segmentBytes a larger segment, and then returns to that size", async () => {
    const storage = new SimulatedStorage(5, tuning);
    const session = await storage.open();
    const large = commandEntry(2, 1, "x".repeat(30_000));
    const entries = [commandEntry(1, 1), large, ...commandEntries(3, 5)];
    await session.persist({ entries });
    await session.opened.close();
    const again = await storage.open();
    expect(await again.readAll()).toEqual(entries);
    const segments = storage.disk.paths().filter((path) => path.endsWith(".log"));
    const sizes = segments.sort().map((path) => storage.disk.contentOf(path).length);
    expect(sizes.filter((bytes) => bytes !== 8192)).toEqual([31_232]);
  });

  it("writes an oversized entry in its own batch", async () => {
    const storage = new SimulatedStorage(6, tuning);
    const session = await storage.open();
    const entries = [commandEntry(1, 1), commandEntry(2, 1, "x".repeat(6000)), commandEntry(3, 1)];
    await session.persist({ entries, hardState: hardStateOf(2) });
    await session.opened.close();
    const again = await storage.open();
    expect(await again.readAll()).toEqual(entries);
  });
});

describe("a log on a full disk", () => {
  /** Writes one-sector entries until one is not persisted. */
  async function fill(storage: SimulatedStorage, session: Session, from: number): Promise<number> {
    let index = from;
    for (; index < from + 100; index++) {
      session.write({ entries: [commandEntry(index, 1, "d".repeat(300))] });
      await settled();
      if (session.persistedTo < index) break;
    }
    await storage.idle();
    return index;
  }

  it("reports a full disk one segment early, and reports when space is available again", async () => {
    const storage = new SimulatedStorage(7, tuning);
    const session = await storage.open();
    await settled();
    expect(session.room).toEqual([]);
    // Two segments exist; the third does not fit.
    storage.disk.capacityBytes = storage.disk.usedBytes + 1000;
    let index = 1;
    for (; session.room.length === 0; index++) {
      await session.persist({ entries: [commandEntry(index, 1, "d".repeat(300))] });
      await settled();
    }
    expect(session.room).toEqual([false]);
    // A whole segment remains for writes that cannot be refused (rule: disk-full).
    await session.persist({ entries: [commandEntry(index, 1)], hardState: hardStateOf(9) });
    expect(storage.disk.paths().some((path) => path.endsWith(".tmp"))).toBe(false);
    storage.clock.advance(60_000);
    await settled();
    expect(session.room).toEqual([false]);
    storage.disk.capacityBytes = Number.POSITIVE_INFINITY;
    storage.clock.advance(5_000);
    await settled();
    expect(session.room).toEqual([false, true]);
    expect(session.failures).toEqual([]);
  });

  it("holds back writes that do not fit in the last available segment, without losing any", async () => {
    const storage = new SimulatedStorage(8, tuning);
    const session = await storage.open();
    await settled();
    storage.disk.capacityBytes = storage.disk.usedBytes;
    const stuck = await fill(storage, session, 1);
    expect(session.persistedTo).toBe(stuck - 1);
    session.write({ entries: [commandEntry(stuck + 1, 1)] });
    storage.disk.capacityBytes = Number.POSITIVE_INFINITY;
    storage.clock.advance(5_000);
    await settled();
    expect(session.persistedTo).toBe(stuck + 1);
    await session.opened.close();
    expect((await storage.open()).log.recovered.last.index).toBe(stuck + 1);
  });

  it("closes while waiting for space, without acknowledging unwritten entries", async () => {
    const storage = new SimulatedStorage(9, tuning);
    const session = await storage.open();
    await settled();
    storage.disk.capacityBytes = storage.disk.usedBytes;
    const stuck = await fill(storage, session, 1);
    await session.opened.close();
    expect(session.persistedTo).toBe(stuck - 1);
    expect(session.failures).toEqual([]);
    expect((await storage.open()).log.recovered.last.index).toBe(stuck - 1);
  });

  it("uses space freed by a purge without waiting for the next retry", async () => {
    const storage = new SimulatedStorage(10, tuning);
    const session = await storage.open();
    await settled();
    storage.disk.capacityBytes = storage.disk.usedBytes;
    const stuck = await fill(storage, session, 1);
    expect(session.room).toEqual([false]);
    await session.log.purge({ index: (stuck - 5) as LogIndex, term: 1 as Term });
    await settled();
    // The waiting write is persisted, but there is no space for the following segment yet.
    expect(session.persistedTo).toBe(stuck);
    expect(session.room).toEqual([false]);
    await session.log.purge({ index: stuck as LogIndex, term: 1 as Term });
    await settled();
    expect(session.room).toEqual([false, true]);
  });

  it("refuses to create a data directory if there is no space for a segment", async () => {
    const storage = new SimulatedStorage(11, tuning);
    storage.disk.capacityBytes = 5000;
    await expect(storage.open()).rejects.toMatchObject({
      code: "DISK_FULL",
      message: expect.stringMatching(/\/data .*8192 bytes/),
    });
    storage.disk.capacityBytes = Number.POSITIVE_INFINITY;
    expect((await storage.open()).log.recovered.last.index).toBe(0);
  });
});

type Session = Awaited<ReturnType<SimulatedStorage["open"]>>;

describe("LogStore.purge", () => {
  it("waits for in-flight reads instead of failing them", async () => {
    const storage = new SimulatedStorage(12, tuning);
    const session = await storage.open();
    for (let index = 1; index <= 40; index++) {
      await session.persist({ entries: [commandEntry(index, 1, "p".repeat(300))] });
    }
    const reading = session.log.read(1 as LogIndex, 41 as LogIndex, 1e6);
    const purging = session.log.purge({ index: 35 as LogIndex, term: 1 as Term });
    expect(await reading).toHaveLength(40);
    await purging;
    await expect(session.log.read(1 as LogIndex, 41 as LogIndex, 1e6)).rejects.toBeInstanceOf(
      EngineError,
    );
  });

  it("keeps all later entries, wherever the purge ends", async () => {
    const storage = new SimulatedStorage(15, tuning);
    const session = await storage.open();
    for (let index = 1; index <= 60; index++) {
      await session.persist({ entries: [commandEntry(index, 1, "p".repeat(300))] });
    }
    for (let upTo = 1; upTo < 60; upTo++) {
      await session.log.purge({ index: upTo as LogIndex, term: 1 as Term });
      const [next] = await session.log.read((upTo + 1) as LogIndex, 61 as LogIndex, 1);
      expect(next?.index).toBe(upTo + 1);
    }
    await expect(session.log.read(1 as LogIndex, 61 as LogIndex, 1)).rejects.toBeInstanceOf(
      EngineError,
    );
  });

  it("keeps the number of segment files bounded", async () => {
    const storage = new SimulatedStorage(13, { ...tuning, spareSegmentsMax: 2 });
    const session = await storage.open();
    for (let index = 1; index <= 300; index++) {
      await session.persist({ entries: [commandEntry(index, 1, "p".repeat(300))] });
      await settled();
      if (index % 100 !== 0) continue;
      await session.log.purge({ index: index as LogIndex, term: 1 as Term });
      const spares = storage.disk.paths().filter((path) => path.endsWith(".spare"));
      expect(spares).toHaveLength(2);
      expect(storage.disk.paths().length).toBeLessThanOrEqual(6);
      expect(session.log.bytes).toBe(2 * 8192);
    }
  });
});

describe("preparing a segment", () => {
  it("zero-fills new files until purged files can be reused, and counts both kinds", async () => {
    const simulated = new SimulatedStorage(15, { ...tuning, spareSegmentsMax: 2 });
    const files = new FileStorage(simulated.options());
    const session = new LogSession(await files.open(openOptions()));
    const append = async (from: number, to: number) => {
      for (let index = from; index < to; index++) {
        await session.persist({ entries: [commandEntry(index, 1, "p".repeat(300))] });
        await settled();
      }
    };
    await append(1, 60);
    const { segmentsMade } = files.logCounters;
    expect(segmentsMade).toBeGreaterThan(2);
    expect(files.logCounters.segmentsReused).toBe(0);
    await session.log.purge({ index: 59 as LogIndex, term: 1 as Term });
    await append(60, 90);
    expect(files.logCounters).toMatchObject({ segmentsMade, segmentsReused: 2 });
  });

  it("makes the whole file durable before giving it its final name", async () => {
    const storage = new SimulatedStorage(14, tuning);
    await storage.open();
    await settled();
    const held = "/data/log/0000000000000002.log";
    for (let losses = 0; losses < 8; losses++) {
      storage.disk.powerLoss();
      expect(storage.disk.contentOf(held)).toHaveLength(8192);
    }
  });
});
