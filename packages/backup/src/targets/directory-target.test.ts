import { createHook } from "node:async_hooks";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { expect, it, onTestFinished } from "vitest";
import { DirectoryTarget } from "./directory-target.js";

function newTarget(subfolder = "") {
  const folder = mkdtempSync(join(tmpdir(), "target-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return {
    folder,
    target: new DirectoryTarget(join(folder, subfolder), new AbortController().signal),
  };
}

/** Counts file calls from now on. Calls that overlap count as one. */
function countRoundTrips(): () => number {
  const inFlight = new Set<number>();
  let roundTrips = 0;
  const hook = createHook({
    init(id, type) {
      if (type === "FSREQPROMISE" && inFlight.add(id).size === 1) roundTrips++;
    },
    before: (id) => inFlight.delete(id),
  }).enable();
  onTestFinished(() => void hook.disable());
  return () => roundTrips;
}

it("creates no backup directory with a tab in its path", async () => {
  const { folder, target } = newTarget("a\tb");
  await expect(target.write("name", Readable.from([]))).rejects.toThrow("its path contains a tab");
  expect(readdirSync(folder)).toEqual([]);
});

it("lists many files in few round trips", async () => {
  const { folder, target } = newTarget();
  const files = Array.from({ length: 300 }, (_, bytes) => ({ name: `d-engine-${bytes}`, bytes }));
  for (const { name, bytes } of files) writeFileSync(join(folder, name), Buffer.alloc(bytes));
  const roundTrips = countRoundTrips();
  expect((await target.list()).sort((a, b) => a.bytes - b.bytes)).toEqual(files);
  expect(roundTrips()).toBeLessThan(10);
});

it("writes many small chunks in few round trips", async () => {
  const { folder, target } = newTarget();
  const chunks = Array.from({ length: 200 }, (_, at) => Buffer.alloc(at % 2 ? 16 : 12_000, at));
  const roundTrips = countRoundTrips();
  await target.write("name", Readable.from(chunks));
  expect(roundTrips()).toBeLessThan(30);
  expect(readFileSync(join(folder, "name")).equals(Buffer.concat(chunks))).toBe(true);
});
