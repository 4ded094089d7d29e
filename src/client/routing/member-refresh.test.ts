import { expect, it } from "vitest";
import { MemberRefresh } from "./member-refresh.ts";

it("refreshes the member list with backoff while a member is disconnected, then resets the backoff", () => {
  let isFullyConnected = false;
  let nowMs = 0;
  const asked: number[] = [];
  const look = new MemberRefresh({
    isFullyConnected: () => isFullyConnected,
    ask: () => asked.push(nowMs),
  });
  const pass = (ms: number): void => {
    for (const endMs = nowMs + ms; nowMs < endMs; nowMs += 500) look.inUse(nowMs);
  };
  pass(1_000);
  isFullyConnected = true;
  pass(9_000);
  expect(asked).toEqual([]);
  isFullyConnected = false;
  pass(50_000);
  expect(asked).toEqual([10_000, 14_000, 22_000, 30_000, 38_000, 46_000, 54_000]);
  look.learned(nowMs);
  pass(2_500);
  expect(asked.at(-1)).toBe(62_000);
  isFullyConnected = true;
  pass(20_000);
  isFullyConnected = false;
  pass(2_500);
  expect(asked).toHaveLength(9);
});
