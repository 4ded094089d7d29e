import { closeSync, openSync, readSync, writeSync } from "node:fs";
import { platform } from "node:process";
import { expect, it } from "vitest";
import { countsPer, kernelCounts } from "./kernel-counts.ts";

const calls = 1_000;

it("kernelCounts counts the reads and writes of a process", ({ skip }) => {
  skip(platform !== "linux", "needs /proc");
  const counted = { pid: process.pid, threads: "all" } as const;
  const zeros = openSync("/dev/zero", "r");
  const nothing = openSync("/dev/null", "w");
  const before = kernelCounts(counted);
  for (let call = 0; call < calls; call++) readSync(zeros, Buffer.alloc(1));
  for (let call = 0; call < 2 * calls; call++) writeSync(nothing, "x");
  const { reads, writes, wakeUps } = countsPer(calls, before, kernelCounts(counted));
  closeSync(zeros);
  closeSync(nothing);
  expect(reads).toBeCloseTo(1, 0);
  expect(writes).toBeCloseTo(2, 0);
  expect(wakeUps).toBeGreaterThanOrEqual(0);
});

it("kernelCounts returns undefined for a process that does not exist", () => {
  expect(kernelCounts({ pid: 2 ** 30, threads: "event loop" })).toBeUndefined();
  expect(countsPer(1, undefined, undefined)).toEqual({});
});
