import { expect, it } from "vitest";
import { VirtualClock } from "../../node/driver/testing/virtual-clock.ts";
import { followStartup } from "./startup-marker.ts";

/** Follows a marker whose text at each time is `textAt(ms)`. Returns the reported pauses. */
async function pausesOf(textAt: (ms: number) => string): Promise<[number, number][]> {
  const clock = new VirtualClock();
  const startMs = clock.nowMs();
  const files = { readFile: async () => textAt(clock.nowMs() - startMs) } as never;
  const pauses: [number, number][] = [];
  const stop = new AbortController();
  const following = followStartup("lock", { files, clock }, stop.signal, (fromMs, toMs) => {
    pauses.push([fromMs - startMs, toMs - startMs]);
  });
  await clock.advance(5_000);
  stop.abort();
  await following;
  return pauses;
}

const counting = (id: string, ms: number) => `${id} ${Math.floor(ms / 250)}\n`;

it("a pause runs from the first sight of a marker until just before its last change", async () => {
  const pauses = await pausesOf((ms) => (ms < 1_000 ? "" : counting("a", Math.min(ms, 3_000))));
  expect([pauses[0]?.[0], pauses.at(-1)?.[1]]).toEqual([1_000, 2_900]);
  expect(pauses.slice(1).map(([fromMs]) => fromMs)).toEqual(
    pauses.slice(0, -1).map(([, to]) => to),
  );
});

it("a marker that a dead host left behind proves no pause", async () => {
  expect(await pausesOf(() => "a 7\n")).toEqual([]);
});

it("the time between two starting hosts is no pause, since a third may have served", async () => {
  const pauses = await pausesOf((ms) =>
    ms < 3_000 ? counting("a", Math.min(ms, 1_000)) : counting("b", ms),
  );
  expect(pauses.filter(([fromMs, toMs]) => fromMs < 3_000 && toMs > 1_000)).toEqual([]);
  expect(pauses.at(-1)?.[1]).toBeGreaterThan(4_000);
});
