import { describe, expect, it } from "vitest";
import type { LogIndex } from "../../../../base/ids.ts";
import { silentLogger } from "../../../../base/ports/logger.ts";
import type { LogStore } from "../../../../raft/ports/log-store.ts";
import type { SnapshotStore } from "../../../../raft/ports/snapshot-store.ts";
import { VirtualClock } from "../testing/virtual-clock.ts";
import { SpaceReleaser } from "./space-releaser.ts";

function setUp() {
  const clock = new VirtualClock();
  const calls = new Set<string>();
  const checkpoints = { isInEffect: true, index: 5 as LogIndex, compact: async () => undefined };
  const purger = {
    mayPurge: false,
    keptFor: undefined,
    purgeAll: async () => void calls.add("purge"),
  };
  const releaser = new SpaceReleaser({
    ...{ clock, checkpoints, purger, logger: silentLogger, snapshots: {} as SnapshotStore },
    log: { shrink: async () => void calls.add("shrink") } as Partial<LogStore> as LogStore,
    maker: { save: () => expect.unreachable("a snapshot needs space") },
  });
  /** Returns what one check has done. */
  const check = async (isDiskFull: boolean): Promise<string> => {
    calls.clear();
    releaser.check(isDiskFull);
    await clock.advance(1);
    return [...calls].join(" and ");
  };
  return { checkpoints, purger, check };
}

describe("SpaceReleaser.check", () => {
  it("releases the log once each time the disk becomes full", async () => {
    const { check } = setUp();
    const done = [];
    for (const isFull of [false, true, true, false, true]) done.push(await check(isFull));
    expect(done).toEqual(["", "purge and shrink", "", "", "purge and shrink"]);
  });

  it("releases more after a checkpoint, and when a member or backup has caught up", async () => {
    const { checkpoints, purger, check } = setUp();
    await check(true);
    checkpoints.index = 6 as LogIndex;
    expect(await check(true)).toBe("purge and shrink");
    purger.mayPurge = true;
    expect(await check(true)).toBe("purge and shrink");
  });
});
