import { describe, expect, it } from "vitest";
import { VirtualClock } from "../../member/node/driver/testing/virtual-clock.ts";
import { WatchPace } from "./watch-pace.ts";

function streamAfter(answers: number) {
  const clock = new VirtualClock();
  const pace = new WatchPace(clock);
  const wokenMs: number[] = [];
  const beganMs = clock.nowMs();
  const busy = { onReadable: () => wokenMs.push(clock.nowMs() - beganMs) };
  for (let told = 0; told < answers; told++) pace.told(busy);
  return { clock, pace, busy, wokenMs };
}

describe("watch stream pacing", () => {
  it("delays nothing while there are few responses", async () => {
    const { clock, pace, busy } = streamAfter(99);
    expect(pace.holdsBack(busy)).toBe(false);
    await clock.advance(20);
    pace.told(busy);
    expect(pace.holdsBack(busy)).toBe(false);
  });

  it("delays a busy watch until the pacing window ends, then wakes it", async () => {
    const { clock, pace, busy, wokenMs } = streamAfter(100);
    await clock.advance(5);
    expect([pace.holdsBack(busy), pace.holdsBack(busy)]).toEqual([true, true]);
    await clock.advance(100);
    expect(wokenMs).toEqual([20]);
    expect(pace.holdsBack(busy)).toBe(false);
  });

  it.each([
    { watches: 100, heldMs: 20 },
    { watches: 101, heldMs: 40 },
    { watches: 1_000, heldMs: 60 },
  ])("delays $watches busy watches for $heldMs ms", async ({ watches, heldMs }) => {
    const { clock, pace, busy, wokenMs } = streamAfter(1);
    for (let told = 1; told < watches; told++) pace.told({ onReadable: undefined });
    expect(pace.holdsBack(busy)).toBe(true);
    await clock.advance(100);
    expect(wokenMs).toEqual([heldMs]);
  });

  it("stops delaying when that merges nothing, until revisions queue up again", async () => {
    const { clock, pace, busy } = streamAfter(100);
    const isDelayedAfterBurst = (isMerged: boolean) => {
      for (let told = 0; told < 100; told++) pace.told(busy, isMerged);
      return pace.holdsBack(busy);
    };
    const delayed = [pace.holdsBack(busy)];
    for (const [waitMs, isMerged] of [
      [20, false],
      [900, false],
      [200, false],
      [20, false],
      [1_500, false],
      [20, true],
      [20, true],
    ] as const) {
      await clock.advance(waitMs);
      delayed.push(isDelayedAfterBurst(isMerged));
    }
    expect(delayed).toEqual([true, false, false, true, false, false, true, true]);
  });

  it("never delays a watch that has been idle", () => {
    expect(streamAfter(100).pace.holdsBack({ onReadable: undefined })).toBe(false);
  });

  it("cancels its timer on close", () => {
    const { clock, pace, busy } = streamAfter(100);
    pace.holdsBack(busy);
    pace.close();
    expect(clock.pending).toBe(0);
  });
});
