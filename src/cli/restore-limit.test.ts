import { describe, expect, it, onTestFinished, vi } from "vitest";
import { timeText } from "../jobs/inspect/reasons.ts";
import { pointText } from "../member/backup/catalog/choose-backup.ts";
import { parseLimit } from "./restore-limit.ts";

const atMs = Date.UTC(2027, 0, 5, 14, 30);
const read = (text: string) => parseLimit(text, expect.unreachable, atMs);

describe("--until", () => {
  it.each([
    timeText(atMs),
    "2027-01-05T14:30:00.000Z",
    ' "2027-01-05t14:30z", ',
    "2027-01-05 09:30:00 -0500",
    "2027-01-05 20:00 UTC+05:30",
    "2027-01-05 15:30:00,0+01",
    "20270105T143000.000Z",
    "d-engine-20270105T143000.000Z-ab-cd-r1.0.snapshot",
    "damaged-2027-01-05T14-30-00",
    `@${atMs}`,
    `@${atMs / 1_000}`,
    `"time":${atMs},`,
    `atMs:${atMs}`,
    "1799159400.000",
    "1.7991594e+09",
  ])("reads the time %s", (text) => {
    expect(read(text)).toEqual({ kind: "time", atMs });
  });

  it.each(["7", " 7 ", pointText({ atMs, revision: 7 })])("reads the revision %s", (text) => {
    expect(read(text)).toEqual({ kind: "revision", revision: 7 });
  });

  it.each([
    "",
    "2027-02-30 10:00Z",
    "2026-13-01 10:00Z",
    "2026-01-05 25:00Z",
    "2026-01-05",
    "14:30",
    "01/05/2026 14:30",
    "2026-01-05 14:30 CST",
    "1.5",
    "@7",
    "-1",
    "9".repeat(17),
  ])("refuses %j", (text) => {
    expect(() => parseLimit(text, () => undefined)).toThrow(/Use a revision|no such date/);
  });

  it("points out a time in the future", () => {
    expect(() => read("2027-01-05T14:30:01Z")).toThrow("in the future");
  });

  it("says how it has read a local time, and refuses one that the clock skips or repeats", () => {
    vi.stubEnv("TZ", "America/New_York");
    onTestFinished(() => void vi.unstubAllEnvs());
    expect(() => read("2026-03-08 03:30")).toThrow("read as local time");
    for (const text of ["2026-03-08 02:30", "2026-11-01 01:30"])
      expect(() => read(text)).toThrow("skips or repeats");
  });
});
