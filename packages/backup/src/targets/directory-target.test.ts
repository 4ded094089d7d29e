import { createHook } from "node:async_hooks";
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { expect, it, onTestFinished } from "vitest";
import { DirectoryTarget } from "./directory-target.js";

it("creates no backup directory with a tab in its path", async () => {
  const folder = mkdtempSync(join(tmpdir(), "target-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const target = new DirectoryTarget(join(folder, "a\tb"), new AbortController().signal);
  await expect(target.write("name", Readable.from([]))).rejects.toThrow("its path contains a tab");
  expect(readdirSync(folder)).toEqual([]);
});

it("lists many files in few round trips, each of which waits for a busy event loop", async () => {
  const folder = mkdtempSync(join(tmpdir(), "target-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const files = Array.from({ length: 300 }, (_, bytes) => ({ name: `d-engine-${bytes}`, bytes }));
  for (const { name, bytes } of files) writeFileSync(join(folder, name), Buffer.alloc(bytes));
  const inFlight = new Set<number>();
  let roundTrips = 0;
  const hook = createHook({
    init(id, type) {
      if (type === "FSREQPROMISE" && inFlight.add(id).size === 1) roundTrips++;
    },
    before: (id) => inFlight.delete(id),
  }).enable();
  onTestFinished(() => void hook.disable());
  const listed = await new DirectoryTarget(folder, new AbortController().signal).list();
  expect(listed.sort((a, b) => a.bytes - b.bytes)).toEqual(files);
  expect(roundTrips).toBeLessThan(10);
});
