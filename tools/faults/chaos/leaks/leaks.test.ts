// @group long
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { hasGlibc } from "./allocator.ts";
import { leaksOf } from "./growth.ts";
import { LeakCheck } from "./leak-check.ts";

// `npm run faults -- leaks --only KIND` narrows a failure down.
describe("a host and its guests", { timeout: 300_000 }, () => {
  let check: LeakCheck;
  beforeAll(async () => {
    check = new LeakCheck(mkdtempSync(join(tmpdir(), "d-engine-leaks-")));
    await check.warmUp();
  }, 300_000);
  afterAll(() => check[Symbol.asyncDispose]());

  it("leave no buffers, native memory or descriptors behind", async () => {
    const growths = await check.measureOutside();
    expect(leaksOf(growths)).toEqual([]);
    expect(growths).toHaveLength(hasGlibc() ? 12 : process.platform === "linux" ? 9 : 3);
  });

  it("leave no objects behind", async () => {
    expect(leaksOf(await check.measureHeap())).toEqual([]);
  });

  it("are caught if each job leaves 100 bytes behind", async () => {
    await check.plantLeak();
    expect(leaksOf(await check.measureHeap(["plain jobs"], 1.5))).toEqual([
      expect.stringMatching(/^objectBytes of the host: .*; \d{4} × string/),
      expect.stringMatching(/^objectBytes of the guest: .*; \d{4} × string/),
    ]);
  });
});
