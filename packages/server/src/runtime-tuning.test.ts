import { execFileSync } from "node:child_process";
import { PerformanceObserver } from "node:perf_hooks";
import { runInNewContext } from "node:vm";
import { afterEach, expect, it, vi } from "vitest";
import { heapGrowthPercent, tuneRuntime } from "./runtime-tuning.js";

const MIB = 2 ** 20;
const runtime = vi.hoisted(() => ({ flags: [] as string[], heapBytes: 0 }));
vi.mock("node:v8", () => ({
  setFlagsFromString: (flag: string) => runtime.flags.push(flag),
  getHeapStatistics: () => ({ used_heap_size: runtime.heapBytes }),
}));
const v8 = await vi.importActual<typeof import("node:v8")>("node:v8");
v8.setFlagsFromString("--expose-gc");
const collect: () => void = runInNewContext("gc");

const observe = vi.spyOn(PerformanceObserver.prototype, "observe");
const growths = () => runtime.flags.filter((flag) => flag.startsWith("--heap"));

afterEach(() => {
  for (const observer of observe.mock.contexts) (observer as PerformanceObserver).disconnect();
  runtime.flags.length = 0;
});

it.each([
  { heapMib: 30, machineMib: 256, percent: 0 },
  { heapMib: 64, machineMib: 1_024, percent: 200 },
  { heapMib: 65, machineMib: 1_024, percent: 0 },
])("lets $heapMib MiB of heap grow by $percent % within $machineMib MiB", (given) => {
  expect(heapGrowthPercent(given.heapMib * MIB, given.machineMib * MIB)).toBe(given.percent);
});

it("follows the size of the heap from one full collection to the next", async () => {
  const [ours, own] = ["--heap-growing-percent=200", "--heap-growing-percent=0"];
  runtime.heapBytes = 30 * MIB;
  tuneRuntime(1_024 * MIB);
  expect(growths()).toEqual([ours]);
  runtime.heapBytes = 100 * MIB;
  collect();
  await expect.poll(growths).toEqual([ours, own]);
  runtime.heapBytes = 40 * MIB;
  collect();
  await expect.poll(growths).toEqual([ours, own, ours]);
});

it("sets only flags that this version of V8 knows", () => {
  runtime.heapBytes = 30 * MIB;
  tuneRuntime(1_024 * MIB);
  expect(runtime.flags).toHaveLength(4);
  // Node.js refuses to start with any other.
  const said = execFileSync(process.execPath, [...runtime.flags, "--print", "'started'"]);
  expect(`${said}`.trim()).toBe("started");
});

it("leaves alone what the process was started with", () => {
  runtime.heapBytes = 30 * MIB;
  process.execArgv.push("--heap_growing_percent=30", "--max-inlined-bytecode-size=460");
  try {
    tuneRuntime(1_024 * MIB);
  } finally {
    process.execArgv.splice(-2);
  }
  expect(runtime.flags).toEqual([
    "--max-inlined-bytecode-size-cumulative=4000",
    "--max-inlined-bytecode-size-absolute=12000",
  ]);
});
