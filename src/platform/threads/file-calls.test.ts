import fs from "node:fs";
import { join } from "node:path";
import { afterEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { scratch } from "../../../test/platform/scratch.ts";
import { realTime } from "../../base/timing/real-time.ts";
import { ManualClock } from "../../store/storage/testing/manual-clock.ts";
import { DiskSpeed } from "./disk-speed.ts";
// The query gives this file a module of its own, without the servers and threads of other tests.
import {
  blockingWrites,
  diskCall,
  fileThreads,
  forbidBlocking,
  keepFileThread,
  whileStarting,
  writeLone,
} from "./file-calls.ts?own";

afterEach(() => void vi.restoreAllMocks());

/** Keeps the pool without a thread, and lets it respond to any call. */
function coldPool() {
  const isIdle = vi.spyOn(fileThreads, "isIdle", "get").mockReturnValue(true);
  vi.spyOn(fileThreads, "run").mockImplementation((call) => call.resolve("on a thread"));
  return { isIdle, warm: vi.spyOn(fileThreads, "warm").mockReturnValue() };
}

const probe = (priority?: "background") => diskCall("exists", ["."], priority);

describe("a call before the first thread runs", () => {
  it("blocks, except while any server forbids that", async () => {
    const { warm } = coldPool();
    const results = [await probe()];
    for (const allow of [forbidBlocking(), forbidBlocking()]) {
      results.push(await probe());
      allow();
    }
    expect([...results, await probe()]).toEqual([true, "on a thread", "on a thread", true]);
    expect(warm).toHaveBeenCalled();
  });

  it("blocks for a start beside a server, but not once that start has failed", async () => {
    coldPool();
    onTestFinished(forbidBlocking());
    const start = whileStarting(async () => {
      throw [await probe(), await probe("background")];
    });
    await expect(start).rejects.toEqual([true, "on a thread"]);
    expect(await probe()).toBe("on a thread");
  });

  it("starts a thread once calls have blocked for 100 ms within a second", async () => {
    const { warm } = coldPool();
    const nowMs = realTime.nowMs();
    let aheadMs = 2_000;
    vi.spyOn(realTime, "nowMs").mockImplementation(() => nowMs + aheadMs);
    vi.spyOn(fs, "existsSync").mockImplementation(() => {
      aheadMs += 60;
      throw new Error("slow and failing");
    });
    const warmed = [];
    for (const waitMs of [0, 1_000, 0]) {
      aheadMs += waitMs;
      await expect(probe()).rejects.toThrow("slow and failing");
      warmed.push(warm.mock.calls.length);
    }
    expect(warmed).toEqual([0, 0, 1]);
  });
});

it("keepFileThread holds a thread only for an engine that has run for half a second", async () => {
  const clock = new ManualClock();
  vi.spyOn(realTime, "setTimeout").mockImplementation((callback, delayMs) => {
    const timer = clock.setTimer(delayMs, callback);
    return { cancel: () => timer.cancel(), unref: () => undefined };
  });
  vi.spyOn(realTime, "clearTimeout").mockImplementation((timer) => timer.cancel());
  const events: string[] = [];
  vi.spyOn(fileThreads, "endIfUnused").mockImplementation(() => events.push("unused"));
  vi.spyOn(fileThreads, "hold").mockImplementation(() => {
    events.push("held");
    return () => events.push("released");
  });
  for (const runMs of [499, 500]) {
    const release = keepFileThread(expect.unreachable);
    await clock.advance(runMs);
    release();
  }
  expect(events).toEqual(["unused", "held", "released"]);
});

describe("writeLone", () => {
  function fastLog() {
    const path = join(scratch(), "log");
    const fd = fs.openSync(path, "w");
    onTestFinished(() => fs.closeSync(fd));
    const speed = Object.assign(new DiskSpeed(), { isFast: true });
    const wrote = vi.spyOn(speed, "wrote").mockReturnValue();
    return { ...coldPool(), path, fd, speed, wrote };
  }

  it("blocks on a fast disk, also after a write has failed", async () => {
    const { path, fd, speed, wrote } = fastLog();
    const before = blockingWrites.count;
    await expect(writeLone(2 ** 30, Buffer.from("a"), 0, speed)).rejects.toThrow("EBADF");
    expect(await writeLone(fd, Buffer.from("bc"), 1, speed)).toBe(2);
    expect([fs.readFileSync(path, "utf8"), blockingWrites.count - before]).toEqual(["\0bc", 2]);
    expect(wrote).toHaveBeenCalledTimes(2);
  });

  it.each([
    { why: "on a slow disk", isFast: false, isIdle: true, isServer: false },
    { why: "beside other calls", isFast: true, isIdle: false, isServer: false },
    { why: "in a server", isFast: true, isIdle: true, isServer: true },
  ])("takes a thread $why", async ({ isFast, isIdle, isServer }) => {
    const log = fastLog();
    vi.spyOn(fileThreads, "isCold", "get").mockReturnValue(false);
    log.speed.isFast = isFast;
    log.isIdle.mockReturnValue(isIdle);
    if (isServer) onTestFinished(forbidBlocking());
    expect(await writeLone(log.fd, Buffer.from("a"), 0, log.speed)).toBe("on a thread");
    // Only a write without company says something about the next ones.
    const speed = isFast ? undefined : log.speed;
    expect(fileThreads.run).toHaveBeenCalledWith(
      expect.objectContaining({ priority: "log", speed }),
    );
  });
});
