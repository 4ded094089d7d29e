import { describe, expect, it, onTestFinished } from "vitest";
import { VirtualClock } from "../../member/node/driver/testing/virtual-clock.ts";
import type { Successor } from "./successor.ts";
import { Takeover } from "./takeover.ts";

const candidate = {
  pid: 7,
  program: "app",
  silentMs: Infinity,
  isSuspended: false,
};
const holder = { ...candidate, sinceMs: 1, silentMs: 0 };

function begun(successor: Successor | Error | undefined) {
  const clock = new VirtualClock();
  const world = { successor, isServed: false, checks: 0, warnings: [] as string[] };
  const takeover = new Takeover({
    clock,
    logger: { warn: (line) => void world.warnings.push(line) },
    dataDir: "./data",
    findSuccessor: async () => {
      world.checks += 1;
      if (world.successor instanceof Error) throw world.successor;
      return world.successor;
    },
    isServed: async () => world.isServed,
  });
  takeover.begin();
  onTestFinished(() => takeover.end());
  const isWaitingAfter = async (ms: number) => {
    await clock.advance(ms);
    return takeover.pausedUntilMs === clock.nowMs();
  };
  return { takeover, world, isWaitingAfter };
}

describe("Takeover", () => {
  it("waits for as long as the successor responds, and warns once", async () => {
    const { takeover, world, isWaitingAfter } = begun(holder);
    expect(await isWaitingAfter(700_000)).toBe(true);
    takeover.end();
    const { checks } = world;
    expect([await isWaitingAfter(5_000), takeover.pausedMs]).toEqual([false, 700_000]);
    expect(world.checks).toBe(checks);
    expect(world.warnings).toEqual([expect.stringMatching(/^process 7 \(app\) is slow .*data/)]);
  });

  it("counts no time if no process takes over, until one does", async () => {
    const { takeover, world, isWaitingAfter } = begun(undefined);
    expect(await isWaitingAfter(100)).toBe(true);
    expect([await isWaitingAfter(100_000), takeover.pausedMs]).toEqual([false, 0]);
    expect(takeover.allowsRenewalFiles).toBe(false);
    world.successor = candidate;
    expect(await isWaitingAfter(2_000)).toBe(true);
  });

  it("says once why it cannot look for a successor, and keeps looking", async () => {
    const { world, isWaitingAfter } = begun(new Error("EMFILE"));
    expect(await isWaitingAfter(10_000)).toBe(false);
    expect(world.warnings).toEqual([expect.stringMatching(/^cannot check .*data: .*EMFILE/)]);
    world.successor = candidate;
    expect(await isWaitingAfter(2_000)).toBe(true);
  });

  it.each([
    { isSuspended: false, limitMs: 600_000 },
    { isSuspended: true, limitMs: 60_000 },
  ])(
    "stops waiting after $limitMs ms without progress, and resumes with progress",
    async ({ isSuspended, limitMs }) => {
      const { takeover, isWaitingAfter } = begun({ ...candidate, isSuspended });
      expect([await isWaitingAfter(limitMs - 1_000), await isWaitingAfter(3_000)]).toEqual([
        true,
        false,
      ]);
      takeover.progressed();
      expect(await isWaitingAfter(2_000)).toBe(true);
    },
  );

  it("stops waiting for processes that keep failing to start", async () => {
    const { world, isWaitingAfter } = begun(undefined);
    const waits = [];
    for (const sinceMs of [1, 2, 3, 4]) {
      world.successor = { ...holder, sinceMs };
      waits.push(await isWaitingAfter(5_000));
    }
    expect(waits).toEqual([true, true, true, false]);
  });

  it("begins after a slow call only if the host has closed its socket", async () => {
    const { takeover, world, isWaitingAfter } = begun(holder);
    world.isServed = true;
    expect(await isWaitingAfter(1_000)).toBe(false);
    await takeover.doubt();
    expect(await isWaitingAfter(10)).toBe(false);
    world.isServed = false;
    await takeover.doubt();
    expect(await isWaitingAfter(10_000)).toBe(true);
  });
});
