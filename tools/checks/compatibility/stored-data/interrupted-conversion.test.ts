// @group long
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, describe, expect, it } from "vitest";
import { putFor } from "../../../../src/member/node/driver/testing/kv-commands.ts";
import type { RunningKvNode } from "../../../../src/member/node/driver/testing/start-kv-node.ts";
import { LEASE_NAMESPACE } from "../../../../src/store/kv/leases/lease-snapshot.ts";
import { KV_NAMESPACE } from "../../../../src/store/kv/snapshot/namespaces.ts";
import { Slab } from "../../../../src/wire/codec/slab.ts";
import { encodeDelete } from "../../../../src/wire/codec/write-command-encoder.ts";
import { type Crash, SimulatedDirectory } from "./simulated-directory.ts";

/** Has keys, history, leases, sessions and users, both in its snapshot and in its log. */
const packed = readFileSync(
  join(import.meta.dirname, "released", "0.3.0", "snapshot-and-log", "1.json.gz"),
);
const defaultCache = {};
const tinyCache = { cacheBytes: 2_048, pageBytes: 256, inlineBytesMax: 64 };

/** The snapshot records of the directory as the release left it. */
let released: readonly string[];

beforeAll(async () => {
  released = recordsOf((await new SimulatedDirectory(packed, 1).start())!);
});

/** The records that any write may change: the revision, the clock and the totals. */
const changing: readonly number[] = [
  KV_NAMESPACE.state,
  LEASE_NAMESPACE.leaseState,
  KV_NAMESPACE.end,
];

function recordsOf({ store }: RunningKvNode): string[] {
  const snapshot = store.snapshot();
  const records: string[] = [];
  for (let some = snapshot.next(2 ** 20); some.length > 0; some = snapshot.next(2 ** 20)) {
    for (const { key, value } of some) {
      if (changing.includes(key[0]!)) continue;
      records.push(`${Buffer.from(key).toString("hex")} ${Buffer.from(value).toString("hex")}`);
    }
  }
  snapshot.release();
  return records;
}

/** Puts one key after another, and adds each to `acknowledged`, until `done` returns true. */
async function write(
  directory: SimulatedDirectory,
  { node }: RunningKvNode,
  acknowledged: string[],
  done: () => boolean,
): Promise<void> {
  while (!directory.hasCrashed && !done()) {
    const key = `new/${acknowledged.length}`;
    if (await directory.settle(node.write(putFor(key, key, 0)))) acknowledged.push(key);
  }
}

function expectWhole(running: RunningKvNode | undefined, acknowledged: readonly string[]): void {
  const found = new Set(recordsOf(running!));
  expect(released.filter((record) => !found.has(record))).toEqual([]);
  const values = acknowledged.map((key) => `${Buffer.from(running!.store.getByString(key) ?? [])}`);
  expect(values).toEqual(acknowledged);
}

function isDone(directory: SimulatedDirectory): boolean {
  return directory.format === 2 && directory.filesIn("snapshots").length === 0;
}

/** Finishes the conversion, and expects all data before it and after a power cut. */
async function expectConverts(
  directory: SimulatedDirectory,
  sizes: object,
  acknowledged: readonly string[],
): Promise<void> {
  expectWhole(await directory.start(sizes), acknowledged);
  await directory.until("the conversion", () => isDone(directory));
  directory.crash("powerLoss");
  expectWhole(await directory.start(sizes), acknowledged);
}

/** Returns the format that the crash has left, or `undefined` if the conversion ended before it. */
async function interrupt(sizes: object, crash: Crash, operation: number) {
  const directory = new SimulatedDirectory(packed, operation);
  const acknowledged: string[] = [];
  directory.planCrash(crash, operation);
  const running = await directory.start(sizes);
  if (running !== undefined) {
    await write(directory, running, acknowledged, () => acknowledged.length === 8);
    await directory.until("the conversion", () => isDone(directory));
  }
  if (!directory.hasCrashed) return undefined;
  const { format } = directory;
  if (format === 1) {
    // The deploy is rolled back, and the release writes past any checkpoint that is left.
    const old = await directory.start();
    expectWhole(old, acknowledged);
    const count = acknowledged.length + 1;
    await write(directory, old!, acknowledged, () => acknowledged.length === count);
    directory.crash("powerLoss");
  }
  await expectConverts(directory, sizes, acknowledged);
  return format;
}

describe.each([
  { data: "fits in the cache", sizes: defaultCache },
  { data: "is several times the cache", sizes: tinyCache },
])("the conversion of a directory of 0.3.0 whose data $data", ({ sizes }) => {
  it.each(["kill", "powerLoss"] as const)("survives a %s at each disk operation", async (crash) => {
    const formats: number[] = [];
    for (;;) {
      const format = await interrupt(sizes, crash, formats.length + 1);
      if (format === undefined) break;
      formats.push(format);
    }
    expect(new Set(formats)).toEqual(new Set([1, 2]));
  });

  it("keeps format 1 on a full disk, and converts once there is space", async () => {
    const formats = new Set<number>();
    for (let freeBytes = 0; !formats.has(2); freeBytes += 2_048) {
      const directory = new SimulatedDirectory(packed, freeBytes);
      const { disk } = directory;
      // This start prepares the log's next segment.
      await directory.start();
      directory.crash("kill");
      disk.capacityBytes = disk.usedBytes + freeBytes;
      const running = (await directory.start(sizes))!;
      const { counters } = running.node.driver;
      await directory.until(
        "an attempt",
        () => counters.checkpointsFailed > 0 || isDone(directory),
      );
      formats.add(directory.format);
      expectWhole(running, []);
      await directory.settle(running.node.write(encodeDelete(new Slab(), Buffer.from("none"))));
      if (directory.format === 1 && freeBytes % 4_096 === 0) {
        directory.crash("powerLoss");
        expectWhole(await directory.start(), []);
        directory.crash("kill");
        disk.capacityBytes = Number.POSITIVE_INFINITY;
      } else {
        disk.capacityBytes = Number.POSITIVE_INFINITY;
        await directory.until("the conversion", () => isDone(directory));
        directory.crash("powerLoss");
      }
      await expectConverts(directory, sizes, []);
    }
    expect(formats).toEqual(new Set([1, 2]));
  });
});

it("has a fixture of several times the tiny cache, which spills before the conversion", async () => {
  const directory = new SimulatedDirectory(packed, 1);
  const { driver } = (await directory.start(tinyCache))!.node;
  await directory.until("the conversion", () => isDone(directory));
  expect(driver.metrics().pageLiveBytes).toBeGreaterThan(5 * tinyCache.cacheBytes);
});
