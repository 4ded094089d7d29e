import { describe, expect, it } from "vitest";
import { silentLogger } from "../../../../base/ports/logger.ts";
import { checkSpaceToReceive, TransferSpace } from "./transfer-space.ts";

const MIB = 2 ** 20;

/** One transfer on a disk with a reserve of 160 MiB. Sizes are in MiB. */
function transferOn(free: number) {
  const now = { free, pinned: 0, measurements: 0, canceled: [] as string[] };
  const freeBytes = (): number => {
    now.measurements++;
    return now.free * MIB;
  };
  const counts = { cachedBytes: 0, reads: 0, fileBytes: 0, liveBytes: 0 };
  const setup = {
    pages: { bytes: 0 },
    state: { disk: { reserveBytes: 160 * MIB, isFull: false, freeBytes }, counts },
    log: { bytes: 0 },
    logger: silentLogger,
    counters: { snapshotsCanceled: 0 },
  };
  const space = new TransferSpace(setup);
  const tracked = space.track({
    pinnedBytes: () => now.pinned * MIB,
    cancel: ({ code }) => now.canceled.push(code),
  });
  return { now, setup, space, tracked };
}

describe("TransferSpace", () => {
  it.each([
    { free: 240, pinned: 1_000, canceled: [] },
    { free: 239, pinned: 6, canceled: ["DISK_FULL"] },
    { free: 0, pinned: 5, canceled: [] },
  ])("with $free MiB free and $pinned pinned, cancels $canceled", ({ free, pinned, canceled }) => {
    const { now, setup, space } = transferOn(free);
    now.pinned = pinned;
    space.tick();
    space.tick();
    expect([now.canceled, setup.counters.snapshotsCanceled]).toEqual([canceled, canceled.length]);
  });

  it.each([
    { filler: "reader", left: 239 },
    { filler: "pages", left: 0 },
    { filler: "log", left: 0 },
  ] as const)("sends until $left MiB are left if its $filler fill the disk", ({ filler, left }) => {
    const { now, setup, tracked } = transferOn(300);
    for (tracked.sent(MIB); now.canceled.length === 0 && now.free > 0; tracked.sent(MIB)) {
      now.free--;
      if (filler !== "reader") setup[filler].bytes += MIB;
    }
    expect(now.free).toBe(left);
  });

  it.each([
    { files: "being purged", free: 200, log: -100, written: 0 },
    { files: "being purged on a full disk", free: 100, log: -100, written: 0 },
    { files: "being written", free: 235, log: 0, written: 20 },
  ])("does not blame the reader for the node's files $files", ({ free, log, written }) => {
    const { now, setup, tracked } = transferOn(free);
    setup.log.bytes += log * MIB;
    now.free -= written;
    for (let sent = 0; sent < 300; sent++) tracked.sent(MIB);
    expect(now.canceled).toEqual([]);
  });

  it.each([0, 100])("stops a late copy above the reserve, after a purge of %i MiB", (purged) => {
    const { now, setup, tracked } = transferOn(220);
    setup.log.bytes -= purged * MIB;
    now.free += purged;
    for (tracked.sent(MIB); now.canceled.length === 0 && now.free > 0; tracked.sent(MIB))
      now.free--;
    expect(now.free).toBe(199);
  });

  it("cancels a reader that has stalled for ten minutes, if it pins files", () => {
    const { now, space, tracked } = transferOn(10_000);
    const after = (ticks: number): string[] => {
      for (let tick = 0; tick < ticks; tick++) space.tick();
      return now.canceled;
    };
    expect(after(2_000)).toEqual([]);
    tracked.sent(1);
    now.pinned = 1;
    expect(after(1_199)).toEqual([]);
    expect(after(1)).toEqual(["COMPACTED"]);
  });

  it("does not measure the disk without a transfer", () => {
    const { now, space, tracked } = transferOn(0);
    tracked.end();
    now.measurements = 0;
    space.tick();
    expect(now.measurements).toBe(0);
  });
});

describe("checkSpaceToReceive", () => {
  const label = { bytes: 100 * MIB };

  it("needs space for the rest of the file and of its pages, besides the reserve", () => {
    const { setup } = transferOn(350);
    expect(() => checkSpaceToReceive(setup, label, 0)).toThrow("free at least 10 MiB");
    expect(() => checkSpaceToReceive(setup, label, 10 * MIB)).not.toThrow();
  });

  it("gives the reserve to a snapshot that halves the store", () => {
    const { setup } = transferOn(100);
    setup.state.counts.fileBytes = 200 * MIB;
    expect(() => checkSpaceToReceive(setup, label, 0)).not.toThrow();
    setup.state.counts.fileBytes--;
    expect(() => checkSpaceToReceive(setup, label, 0)).toThrow("reserve");
  });
});
