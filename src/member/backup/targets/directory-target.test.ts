import { createHook } from "node:async_hooks";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { expect, it, onTestFinished } from "vitest";
import { DirectoryTarget } from "./directory-target.ts";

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

const contentOf = (text: string) => Readable.from([Buffer.from(text)]);

it("is empty before its first write, and takes a name again after a failed or a whole write", async () => {
  const { target } = newTarget("backups");
  expect(await target.list()).toEqual([]);
  async function* failing() {
    yield Buffer.alloc(600 * 1024);
    throw new Error("no more");
  }
  await expect(target.write("d-engine-a", failing())).rejects.toThrow("no more");
  expect(await target.list()).toEqual([]);
  for (const content of ["first", "again"]) {
    await target.write("d-engine-a", contentOf(content));
    expect(await text(target.read("d-engine-a"))).toBe(content);
  }
});

it("does not take a directory that it cannot read for an empty one", async () => {
  const { folder, target } = newTarget("file");
  writeFileSync(join(folder, "file"), "");
  await expect(target.list()).rejects.toThrow(`reading ${join(folder, "file")} failed`);
  await expect(text(target.read("name"))).rejects.toMatchObject({ outcome: "rejected" });
});

it("removes only the unfinished files that are ours", async () => {
  const { folder, target } = newTarget();
  const kept = ["d-engine-a", "d-engine-b.7.part"];
  for (const name of [...kept, "d-engine-a.7.part"]) writeFileSync(join(folder, name), "");
  await target.removeUnfinished((name) => name === "d-engine-a");
  expect(readdirSync(folder).sort()).toEqual(kept);
});

it("leaves the store its space, and stores nothing once it is aborted", async () => {
  const { folder } = newTarget();
  const abort = new AbortController();
  const target = new DirectoryTarget(folder, abort.signal, { path: folder, spareBytes: () => 5 });
  await target.write("fits", contentOf("12345"), 5);
  await expect(target.write("large", contentOf("123456"), 6)).rejects.toMatchObject({
    code: "DISK_FULL",
  });
  abort.abort(new Error("closing"));
  await expect(target.write("late", contentOf("1"), 1)).rejects.toThrow("closing");
  expect(readdirSync(folder)).toEqual(["fits"]);
});
