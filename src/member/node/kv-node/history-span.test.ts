import { expect, it } from "vitest";
import { HistorySpan } from "./history-span.ts";

it("reports the age of the oldest revision, slightly too low at worst", () => {
  const store = { revision: 0, oldestRevision: 0 };
  let nowMs = 5_000;
  const span = new HistorySpan(store, { nowMs: () => nowMs });
  const write = (revisions: number, everyMs: number): void => {
    for (let at = 0; at < revisions; at++) {
      span.tick();
      nowMs += everyMs;
      store.revision += 1;
    }
  };
  expect(span.ageMs).toBe(0);
  write(1_000, 60_000);
  expect(span.ageMs).toBe(60_000_000);
  // A burst compacts everything but its own last ten seconds.
  write(20_000, 1);
  store.oldestRevision = store.revision - 10_000;
  expect(span.ageMs).toBeGreaterThan(9_500);
  expect(span.ageMs).toBeLessThanOrEqual(10_000);
  store.oldestRevision = store.revision;
  span.tick();
  nowMs += 7;
  expect(span.ageMs).toBe(7);
});
