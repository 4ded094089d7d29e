import { expect, it } from "vitest";
import type { TerminalSize } from "./cli-io.ts";
import { type Progress, progressPrinter } from "./progress.ts";

/** Reports `progress` once a second, and returns the printed lines. */
function printed(seconds: number, progress: Progress, terminal?: TerminalSize): string[] {
  const lines: string[] = [];
  let nowMs = 0;
  const print = progressPrinter({ err: (line) => lines.push(line), terminal }, () => nowMs);
  for (; nowMs <= seconds * 1_000; nowMs += 1_000) print(progress);
  return lines;
}

it("is silent for short work, and prints less often into a log than on a terminal", () => {
  const progress = { step: "saving", done: 1 };
  expect(printed(1, progress)).toEqual([]);
  expect(printed(12, progress)).toEqual(["saving: 1 B after 2 s", "saving: 1 B after 12 s"]);
  expect(printed(12, progress, { columns: 80, rows: 24 })).toHaveLength(6);
});

it.each([
  [{ done: 2 ** 29, total: 2 ** 31 }, "512 MiB of 2.0 GiB (25 %)"],
  [{ done: 2_048, total: 1_024 }, "2.0 KiB"],
  [{ done: 1_000, total: 3_000, unit: "keys" }, "1,000 of 3,000 keys (33 %)"],
])("shows %j as %s", (amount, text) => {
  expect(printed(2, { step: "saving", ...amount })).toEqual([`saving: ${text} after 2 s`]);
});
