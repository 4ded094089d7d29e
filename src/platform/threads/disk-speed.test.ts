import { expect, it } from "vitest";
import { DiskSpeed } from "./disk-speed.ts";

function after(speed: DiskSpeed, writes: number, tookMs: number, nowMs = 0): boolean {
  for (let at = 0; at < writes; at++) speed.wrote(tookMs, nowMs);
  return speed.isFast;
}

it("needs 16 fast writes as proof", () => {
  const speed = new DiskSpeed();
  expect([speed.isFast, after(speed, 15, 0.1), after(speed, 1, 0.1)]).toEqual([false, false, true]);
});

it("follows the average of the recent writes", () => {
  const speed = new DiskSpeed();
  expect(after(speed, 100, 1.5)).toBe(false);
  expect(after(speed, 100, 0.1)).toBe(true);
  expect(after(speed, 4, 5)).toBe(false);
});

it.each([
  { slowMs: 10, pauseMs: 200 },
  { slowMs: 30_000, pauseMs: 60_000 },
])("distrusts the disk for $pauseMs ms after one write of $slowMs ms", ({ slowMs, pauseMs }) => {
  const speed = new DiskSpeed();
  after(speed, 16, 0.1);
  expect(after(speed, 1, slowMs)).toBe(false);
  expect(after(speed, 100, 0.1, pauseMs - 1)).toBe(false);
  expect(after(speed, 15, 0.1, pauseMs)).toBe(false);
  expect(after(speed, 1, 0.1, pauseMs)).toBe(true);
});

it("does not let a short stall end the pause after a long one", () => {
  const speed = new DiskSpeed();
  after(speed, 1, 1_000);
  after(speed, 1, 10);
  expect(after(speed, 100, 0.1, 19_000)).toBe(false);
});
