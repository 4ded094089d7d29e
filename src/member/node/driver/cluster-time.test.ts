import { describe, expect, it } from "vitest";
import type { LogIndex, Term } from "../../../base/ids.ts";
import { type Entry, NOOP } from "../../../raft/entry.ts";
import { ClusterTime, type StampSource } from "./cluster-time.ts";
import { VirtualClock } from "./testing/virtual-clock.ts";

/** One-byte commands have no timestamp; two-byte commands carry it in the second byte. */
function sourceAt(lastStampMs: number): StampSource {
  return { lastStampMs, stampOf: (command) => command[1] };
}

function stamped(...stamps: (number | undefined)[]): Entry[] {
  return stamps.map((stamp, at) => ({
    index: (at + 1) as LogIndex,
    term: 1 as Term,
    payload: stamp === undefined ? NOOP : { kind: "command", command: Uint8Array.of(0, stamp) },
  }));
}

/** Cluster time on a node that has recovered a state with this timestamp. */
function timeAt(stampMs: number, clock = new VirtualClock()) {
  const time = new ClusterTime(clock, sourceAt(stampMs));
  time.restored();
  return { time, clock };
}

describe("ClusterTime", () => {
  it("returns the highest timestamp plus the time elapsed since that timestamp was received", async () => {
    const { time, clock } = timeAt(0);
    await clock.advance(70);
    time.received(stamped(undefined, 100, 90), false);
    expect(time.nowMs()).toBe(100);
    expect(time.newestStampMs).toBe(100);
    await clock.advance(50);
    expect(time.nowMs()).toBe(150);
  });

  it("starts above zero, so that every timestamp is nonzero", () => {
    const { time } = timeAt(0);
    expect(time.nowMs()).toBe(1);
    expect(time.newestStampMs).toBe(0);
  });

  it("resumes from the stored timestamps after a restart, excluding downtime", () => {
    const { time, clock } = timeAt(40);
    time.restored(stamped(60, undefined, 50));
    expect(time.nowMs()).toBe(60);
    clock.stall(10);
    expect(time.nowMs()).toBe(70);
  });

  it("resets to an installed snapshot's timestamp only if it differs from the last known one", async () => {
    const clock = new VirtualClock();
    const source = { ...sourceAt(0), lastStampMs: 50 };
    const time = new ClusterTime(clock, source);
    time.restored();
    await clock.advance(100);
    time.restored();
    expect(time.nowMs()).toBe(150);
    time.restored(stamped(20));
    expect(time.nowMs()).toBe(150);
    source.lastStampMs = 120;
    time.restored();
    expect(time.nowMs()).toBe(120);
  });

  it("ignores the wall clock", async () => {
    const { time, clock } = timeAt(50);
    clock.setWall(24 * 3_600_000);
    expect(time.nowMs()).toBe(50);
    clock.setWall(-48 * 3_600_000);
    await clock.advance(5);
    expect(time.nowMs()).toBe(55);
  });

  it("includes the time during which the process was paused", () => {
    const { time, clock } = timeAt(50);
    clock.stall(7_000);
    expect(time.nowMs()).toBe(7_050);
  });

  it("loses no time on a leader between timestamping an entry and appending it", async () => {
    const { time, clock } = timeAt(1);
    for (let written = 0; written < 100; written += 1) {
      const stampMs = time.nowMs();
      await clock.advance(0.9);
      time.received(stamped(stampMs), true);
      expect(time.newestStampMs).toBe(stampMs);
    }
    expect(time.nowMs()).toBe(91);
  });

  it("resyncs to each leader timestamp, so that clock drift does not accumulate", async () => {
    const { time, clock } = timeAt(1);
    for (let second = 1; second <= 20; second += 1) {
      await clock.advance(20);
      time.received(stamped(second * 10), false);
      expect(time.nowMs()).toBe(second * 10);
    }
  });

  it("ignores a timestamp below the highest one seen, as sent by a leader whose time lagged", async () => {
    const { time, clock } = timeAt(100);
    await clock.advance(10);
    time.received(stamped(99, 100), false);
    expect(time.nowMs()).toBe(110);
    expect(time.newestStampMs).toBe(100);
  });

  it.each(["entries", "a snapshot"])(
    "discards a timestamp that is overwritten by %s from another leader",
    async (by) => {
      const clock = new VirtualClock();
      const source = { ...sourceAt(0), lastStampMs: 10 };
      const time = new ClusterTime(clock, source);
      time.restored();
      time.received(stamped(200), false);
      if (by === "entries") {
        time.received(
          stamped(30).map((entry) => ({ ...entry, term: 2 as Term })),
          false,
        );
      } else {
        source.lastStampMs = 30;
        time.restored();
      }
      await clock.advance(5);
      expect([time.nowMs(), time.newestStampMs]).toEqual([35, 30]);
    },
  );

  it("does not jump when the node becomes leader", async () => {
    const { time, clock } = timeAt(1);
    time.received(stamped(100), false);
    await clock.advance(30);
    const stampMs = time.nowMs();
    expect(stampMs).toBe(130);
    time.received(stamped(stampMs), true);
    expect(time.nowMs()).toBe(130);
  });

  it("ignores entries if the state machine has no timestamps", () => {
    const time = new ClusterTime(new VirtualClock());
    time.restored(stamped(50));
    time.received(stamped(100), false);
    expect(time.nowMs()).toBe(1);
  });
});
