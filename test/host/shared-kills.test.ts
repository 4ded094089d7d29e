// @group processes quick
import type { ChildProcess } from "node:child_process";
import { closeSync, openSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { SharedEngine } from "../../src/index.ts";
import { isWindows } from "../../tools/checks/platforms/skips.ts";
import { scratchFolder, small } from "./engine-processes.ts";
import { ended, SharedProcesses } from "./shared-processes.ts";

/** Keeps three writers running while it kills the host, a guest, or both, and checks every write. */
async function writeUnderKills(dataDir: string, rounds: number): Promise<void> {
  await using processes = new SharedProcesses(dataDir, { ...small, snapshotEntries: 200 });
  let writers: ChildProcess[] = [];
  const written = () => processes.having("wrote");
  const countOf = (writer: ChildProcess) =>
    written().filter(({ pid }) => pid === writer.pid).length;
  const allWrite = async () => {
    const before = writers.map(countOf);
    const isWriting = (writer: ChildProcess, at: number) => countOf(writer) > before[at]! + 20;
    await expect
      .poll(() => writers.every(isWriting) || processes.errors, { timeout: 60_000 })
      .toBe(true);
  };
  const refill = async () => {
    while (writers.length < 3) writers.push(processes.start("write"));
    await allWrite();
  };
  await refill();
  await using observer = await SharedEngine.start({ dataDir, mayHost: false });
  for (let round = 0; round < rounds; round++) {
    await refill();
    const findHost = () => writers.find(({ pid }) => pid === observer.host?.pid);
    await expect.poll(findHost).toBeDefined();
    const host = findHost()!;
    const guest = writers.find((writer) => writer !== host)!;
    const victims = [[host], [guest], [host, guest]][round % 3]!;
    await Promise.all(victims.map((victim) => ended(victim, "SIGKILL")));
    writers = writers.filter((writer) => !victims.includes(writer));
    await allWrite();
  }
  await observer.close();
  await Promise.all(writers.map((writer) => ended(writer, "SIGKILL")));

  await using engine = await SharedEngine.start(dataDir, small);
  const stored = new Map<string, number>();
  for await (const { entries } of engine.client().pages({ prefix: "written/" })) {
    for (const { key, version } of entries) stored.set(Buffer.from(key).toString(), version);
  }
  // Version 1 means that the write was applied, and only once.
  expect(written().filter(({ wrote }) => stored.get(wrote!) !== 1)).toEqual([]);
  expect(processes.errors).toEqual([]);
}

/** Opens a few files at a time without sharing, as a virus scanner might. Returns their count. */
function scan(dataDir: string): () => number {
  let [held, count] = [[] as number[], 0];
  const release = () => held.splice(0).map(closeSync);
  const timer = setInterval(() => {
    // Pause every other time, because a scanner that never lets go would stop any program.
    if (release().length > 0) return;
    try {
      for (const name of readdirSync(dataDir, { recursive: true, encoding: "utf8" })) {
        if (Math.random() < 0.3) held = [...held, ...tryOpen(join(dataDir, name))];
      }
    } catch {
      // A folder does not exist yet, or no longer.
    }
    count += held.length;
  }, 10);
  onTestFinished(() => {
    clearInterval(timer);
    release();
  });
  return () => count;
}

function tryOpen(path: string): number[] {
  try {
    return [openSync(path, 0x1000_0000)];
  } catch {
    return [];
  }
}

describe("three processes that share a directory", { timeout: 240_000 }, () => {
  it("lose and repeat no acknowledged write when hosts and guests are killed", async () => {
    await writeUnderKills(join(scratchFolder(), "my data"), 3);
  });

  it("do the same while a virus scanner opens their files", async ({ skip }) => {
    skip(!isWindows, "only on Windows does an open file get in the way");
    const dataDir = join(scratchFolder(), "data");
    const opened = scan(dataDir);
    await writeUnderKills(dataDir, 3);
    expect(opened()).toBeGreaterThan(100);
  });

  it("damage no large transaction when a host that reuses their memory is killed", async () => {
    const dataDir = join(scratchFolder(), "data");
    const settings = { cacheBytes: 4 * 2 ** 20 };
    await using processes = new SharedProcesses(dataDir, settings);
    const written = () => processes.having("wrote");
    for (const count of [60, 120, 180]) {
      const host = processes.start("writeLarge");
      const hasWritten = () => written().filter(({ pid }) => pid === host.pid).length > count;
      await expect.poll(hasWritten, { timeout: 60_000, interval: 5 }).toBe(true);
      await ended(host, "SIGKILL");
    }
    await using engine = await SharedEngine.start(dataDir, settings);
    const isIntact = new Map<string, boolean>();
    for await (const { entries } of engine.client().pages({ prefix: "written/" }))
      for (const { key, value } of entries)
        isIntact.set(Buffer.from(key).toString(), Buffer.alloc(8_000, key).equals(value));
    expect([...isIntact].filter(([, intact]) => !intact)).toEqual([]);
    expect(written().filter(({ wrote }) => !isIntact.has(wrote!))).toEqual([]);
    expect(processes.errors).toEqual([]);
  });

  it("pass on the leadership of a killed guest long before its lease expires", async () => {
    const dataDir = join(scratchFolder(), "data");
    await using _host = await SharedEngine.start(dataDir);
    await using processes = new SharedProcesses(dataDir);
    const leaders = () => processes.having("leads").map(({ pid }) => pid);
    const first = processes.start("lead");
    await expect.poll(leaders).toEqual([first.pid]);
    const second = processes.start("lead");
    await ended(first, "SIGKILL");
    await expect.poll(leaders).toEqual([first.pid, second.pid]);
  });
});
