import { expect, it } from "vitest";
import { ManualClock } from "../../../store/storage/testing/manual-clock.ts";
import { Lease, type LeaseSetup } from "./lease.ts";

/** Returns a lease of ten seconds whose renewals get no response, and the times at which they are sent. */
function leaseOf(clock: ManualClock, setup: Partial<LeaseSetup>) {
  const sent: number[] = [];
  const port = { execute: () => new Promise(() => sent.push(clock.nowMs())) } as never;
  const fixed = { port, clock, id: 1, ttlMs: 10_000, keepAlive: true, onEnd: () => undefined };
  return { sent, lease: new Lease({ ...fixed, sentMs: clock.nowMs(), ...setup }) };
}

it("renews at once if its grant has waited for most of the TTL, as during a takeover", () => {
  const clock = new ManualClock();
  const { sent } = leaseOf(clock, { sentMs: clock.nowMs() - 7_000 });
  clock.advance(1);
  expect(sent).toHaveLength(1);
});

it("lasts for as long as standby renewals keep it, and warns before they run out", () => {
  const clock = new ManualClock();
  const untilMs = clock.nowMs() + 30_000;
  const ignore = () => undefined;
  const standby = {
    get leftMs() {
      return Math.min(4_500, untilMs - clock.nowMs());
    },
    renewed: ignore,
    outlastBlocks: ignore,
    end: ignore,
  };
  const { lease } = leaseOf(clock, { standby });
  clock.advance(29_500);
  expect([lease.isHeld, lease.lost.aborted]).toEqual([true, false]);
  clock.advance(400);
  expect(lease.lost.aborted).toBe(true);
});
