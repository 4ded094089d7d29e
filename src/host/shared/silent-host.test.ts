import { describe, expect, it, onTestFinished } from "vitest";
import { VirtualClock } from "../../member/node/driver/testing/virtual-clock.ts";
import { HostProbe } from "./host-probe.ts";
import { HostSource } from "./host-source.ts";
import { SilentHost } from "./silent-host.ts";

/** A guest whose host responds unless `block` has been called. */
function guest({ isSuspended = false } = {}) {
  const clock = new VirtualClock();
  const host = new HostSource();
  host.become({ pid: 7, machine: "m", sinceMs: 1, isSelf: false });
  onTestFinished(() => host.end());
  const world = { blocked: Promise.resolve(), probes: 0, lines: [] as string[] };
  const log = (line: string): void => void world.lines.push(line);
  const silent = new SilentHost({
    host,
    named: () => ({ pid: 7, program: "app" }),
    dataDir: "./data",
    clock,
    probe: new HostProbe(clock, () => {
      world.probes += 1;
      return world.blocked;
    }),
    isSuspended: async () => isSuspended,
    timeoutMs: 5_000,
    logger: { info: log, warn: log },
  });
  const block = (forMs: number): void => {
    world.blocked = new Promise((resolve) => clock.setTimer(forMs, resolve));
  };
  return { clock, host, silent, world, block };
}

describe("SilentHost", () => {
  it("counts a block that begins after the doubt, reports it once, and then rests", async () => {
    const { clock, host, silent, world, block } = guest();
    silent.doubt();
    await clock.advance(2_900);
    expect(silent.pausedMs).toBe(0);
    block(20_000);
    await clock.advance(19_000);
    expect(clock.nowMs() - silent.pausedUntilMs).toBeLessThan(250);
    expect(host.current?.isSilent).toBe(true);
    await clock.advance(10_000);
    expect([silent.pausedMs, host.current?.isSilent]).toEqual([19_750, undefined]);
    expect(world.lines).toEqual([
      expect.stringContaining("process 7 (app) has ./data open but is not responding"),
      "process 7 is responding again",
    ]);
    const { probes } = world;
    await clock.advance(60_000);
    expect(world.probes).toBe(probes);
  });

  it.each([
    { name: "a blocked host for ten minutes", isSuspended: false, pausedMs: 599_750 },
    { name: "no suspended host", isSuspended: true, pausedMs: 0 },
  ])("waits for $name", async ({ isSuspended, pausedMs }) => {
    const { clock, host, silent, block } = guest({ isSuspended });
    block(800_000);
    silent.doubt();
    await clock.advance(700_000);
    expect([silent.pausedMs, host.current?.isSilent]).toEqual([pausedMs, true]);
  });
});
