import { expect, it } from "vitest";
import { WriteTimes } from "./write-times.ts";

it("keeps a bounded number of marks, whose times become later but never earlier", () => {
  let nowMs = 0;
  const times = new WriteTimes({ nowMs: () => nowMs, wallMs: () => nowMs });
  for (; nowMs <= 100_000; nowMs++) times.note(nowMs, nowMs, 0, true);
  const marks = times.after(0);
  expect(marks.length).toBeLessThanOrEqual(16_384);
  expect(marks.every(({ index, atMs }) => index === atMs)).toBe(true);
  // A joined mark still accounts for the oldest write in it.
  expect(marks.slice(1).every(({ sinceMs }, at) => sinceMs === marks[at]!.index + 1)).toBe(true);
  expect(marks.at(-1)?.index).toBe(100_000);
});
