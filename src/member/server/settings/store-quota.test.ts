import { tmpdir } from "node:os";
import { describe, expect, it } from "vitest";
import { DiskSpace } from "../disk-space.ts";
import { memoryLimits } from "../memory-limits.ts";
import { resolveSettings } from "./options.ts";
import {
  defaultCacheBytes,
  diskQuota,
  memoryQuota,
  QUOTA_DEFAULTS,
  quotaFor,
  spaceForWrites,
} from "./store-quota.ts";

const MIB = 2 ** 20;

it.each([
  { machine: 256, old: 128, cache: 32 },
  { machine: 1_024, old: 512, cache: 32 },
  { machine: 4_096, old: 2_048, cache: 128 },
  { machine: 64_000, old: 4_096, cache: 256 },
  { machine: 64_000, old: 64, cache: 32 },
])(
  "caches $cache MiB with $machine MiB of memory and a heap of $old MiB",
  ({ machine, old, cache }) => {
    expect(
      defaultCacheBytes({ machineBytes: machine * MIB, oldBytes: old * MIB, youngBytes: 0 }),
    ).toBe(cache * MIB);
  },
);

describe("the quota of a store in memory", () => {
  it.each([
    { name: "a small heap", old: 200, young: 48, machine: 24_000, gives: [102, 16_620] },
    { name: "a typical heap", old: 4_096, young: 48, machine: 24_000, gives: [3_024, 16_620] },
    { name: "a small container", old: 256, young: 3, machine: 512, gives: [144, 179] },
    { name: "a large young generation", old: 512, young: 384, machine: 1_024, gives: [336, 302] },
    {
      name: "a process smaller than the reserves",
      old: 64,
      young: 3,
      machine: 160,
      gives: [16, 20],
    },
  ])("is computed for $name", ({ old, young, machine, gives }) => {
    const room = quotaFor({
      oldBytes: old * MIB,
      youngBytes: young * MIB,
      machineBytes: machine * MIB,
    });
    const { heapBytes, totalBytes } = room;
    expect([heapBytes, totalBytes].map((bytes) => Math.floor(bytes / MIB))).toEqual(gives);
  });

  it("is storeBytesMax if that is set", () => {
    const limits = memoryLimits();
    expect(memoryQuota(QUOTA_DEFAULTS).own).toEqual(quotaFor(limits));
    const { own } = memoryQuota({ ...QUOTA_DEFAULTS, storeBytesMax: 5 });
    expect(own).toEqual({ heapBytes: 5, totalBytes: 5 });
  });
});

describe("the quota of a store on disk", () => {
  it.each([
    { name: "unlimited by default", storeBytesMax: 0, etcd: undefined, gives: 2 ** 53 - 1 },
    { name: "storeBytesMax", storeBytesMax: 5, etcd: undefined, gives: 5 },
    { name: "etcd's quota, whatever the memory", storeBytesMax: 0, etcd: 2 ** 50, gives: 2 ** 50 },
    { name: "the smaller of both", storeBytesMax: 5, etcd: 7, gives: 5 },
  ])("is $name", ({ storeBytesMax, etcd, gives }) => {
    const diskSpace = new DiskSpace(undefined, () => 0);
    const { own } = diskQuota({ ...QUOTA_DEFAULTS, storeBytesMax }, diskSpace, etcd);
    expect(own).toEqual({ heapBytes: gives, totalBytes: gives });
  });

  it("expects pending writes to take two log segments besides their own size", () => {
    expect([MIB, 20 * MIB].map((bytes) => spaceForWrites(bytes, 64 * MIB) / MIB)).toEqual([
      13, 148,
    ]);
  });

  it("adopts the readings that status requests and metrics take", async () => {
    const diskSpace = new DiskSpace(tmpdir(), () => 0);
    const { disk } = diskQuota(QUOTA_DEFAULTS, diskSpace);
    disk?.update(undefined);
    await expect.poll(() => diskSpace.read() && disk?.reading).toBeDefined();
  });
});

it("resolves cacheBytes to 32 MiB by default, and refuses less than 1 MiB", () => {
  expect(resolveSettings({}).room.cacheBytes).toBe(32 * MIB);
  expect(resolveSettings({ cacheBytes: MIB }).room.cacheBytes).toBe(MIB);
  expect(() => resolveSettings({ cacheBytes: MIB - 1 })).toThrow("cacheBytes");
});
