import { runInNewContext } from "node:vm";
import { afterEach, expect, it, vi } from "vitest";
import { heapGrowthPercent, paceCollector } from "./collector-pace.js";

const MIB = 2 ** 20;
const runtime = vi.hoisted(() => ({ flags: [] as string[], heapBytes: 0 }));
vi.mock("node:v8", () => ({
  setFlagsFromString: (flag: string) => runtime.flags.push(flag),
  getHeapStatistics: () => ({ used_heap_size: runtime.heapBytes }),
}));
const v8 = await vi.importActual<typeof import("node:v8")>("node:v8");
v8.setFlagsFromString("--expose-gc");
const collect: () => void = runInNewContext("gc");

afterEach(() => {
  runtime.flags.length = 0;
});

it.each([
  { heapMib: 30, machineMib: 256, percent: 0 },
  { heapMib: 64, machineMib: 1_024, percent: 200 },
  { heapMib: 65, machineMib: 1_024, percent: 0 },
])("lets $heapMib MiB of heap grow by $percent % within $machineMib MiB", (given) => {
  expect(heapGrowthPercent(given.heapMib * MIB, given.machineMib * MIB)).toBe(given.percent);
});

it("follows the size of the heap from one full collection to the next, until it is disposed", async () => {
  const [ours, own] = ["--heap-growing-percent=200", "--heap-growing-percent=0"];
  runtime.heapBytes = 30 * MIB;
  {
    using _pace = paceCollector(1_024 * MIB);
    expect(runtime.flags).toEqual([ours]);
    runtime.heapBytes = 100 * MIB;
    collect();
    await expect.poll(() => runtime.flags).toEqual([ours, own]);
    runtime.heapBytes = 40 * MIB;
    collect();
    await expect.poll(() => runtime.flags).toEqual([ours, own, ours]);
  }
  expect(runtime.flags).toEqual([ours, own, ours, own]);
});

it("leaves alone what the process was started with", () => {
  runtime.heapBytes = 30 * MIB;
  process.execArgv.push("--heap-growing-percent=30");
  try {
    paceCollector(1_024 * MIB)[Symbol.dispose]();
  } finally {
    process.execArgv.pop();
  }
  expect(runtime.flags).toEqual([]);
});
