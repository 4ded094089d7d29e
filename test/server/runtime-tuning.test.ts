// @group processes
import { execFileSync } from "node:child_process";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, it } from "vitest";
import { nodeRuntime, tuneRuntime } from "../../src/member/server/runtime-tuning.ts";

const MIB = 2 ** 20;
const paced = "--heap-growing-percent=200";
const unpaced = "--heap-growing-percent=0";

/** Tunes a fake runtime on a machine with 1 GiB of memory. */
function tuned(heapMib: number, givenFlags: readonly string[] = []) {
  const flags: string[] = [];
  const listeners: (() => void)[] = [];
  let usedMib = heapMib;
  tuneRuntime({
    givenFlags,
    machineBytes: () => 1_024 * MIB,
    usedHeapBytes: () => usedMib * MIB,
    setFlag: (flag) => flags.push(flag),
    onFullCollection: (listener) => listeners.push(listener),
  });
  return {
    flags,
    growths: () => flags.filter((flag) => flag.startsWith("--heap")),
    collectTo: (leftMib: number) => {
      usedMib = leftMib;
      for (const listener of listeners) listener();
    },
  };
}

it("lets the heap triple only while the resulting garbage fits in an eighth of the machine's memory", () => {
  expect(tuned(65).growths()).toEqual([]);
  const { growths, collectTo } = tuned(30);
  expect(growths()).toEqual([paced]);
  for (const leftMib of [64, 65, 300, 40]) collectTo(leftMib);
  expect(growths()).toEqual([paced, unpaced, paced]);
});

it("does not override V8 flags that were passed to Node.js", () => {
  const { flags } = tuned(30, ["--heap_growing_percent=30", "--max-inlined-bytecode-size=460"]);
  expect(flags).toEqual([
    "--max-inlined-bytecode-size-cumulative=4000",
    "--max-inlined-bytecode-size-absolute=12000",
  ]);
});

it("sets only flags that this V8 version supports", () => {
  const { flags } = tuned(30);
  expect(flags).toHaveLength(4);
  // Node.js refuses to start with an unknown flag.
  const said = execFileSync(process.execPath, [...flags, "--print", "'started'"]);
  expect(`${said}`.trim()).toBe("started");
});

it("detects full garbage collections in Node.js", async () => {
  setFlagsFromString("--expose-gc");
  let heard = 0;
  nodeRuntime.onFullCollection(() => {
    heard += 1;
  });
  runInNewContext("gc()");
  await expect.poll(() => heard).toBeGreaterThan(0);
});
