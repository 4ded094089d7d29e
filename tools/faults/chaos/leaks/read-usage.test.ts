// @group long
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, it } from "vitest";
import { hasGlibc } from "./allocator.ts";
import { MIB } from "./growth.ts";
import { MEASURED_ENVIRONMENT } from "./read-usage.ts";

const module = pathToFileURL(join(import.meta.dirname, "read-usage.ts"));
/** Leaves 32 MiB of gaps in the heap, and then leaks 16 MiB into them. */
const nativeProgram = `
  import koffi from "koffi";
  import { readUsage } from "${module}";
  const libc = koffi.load("libc.so.6");
  const malloc = libc.func("void *malloc(size_t)");
  const memset = libc.func("void *memset(void *, int, size_t)");
  const free = libc.func("void free(void *)");
  const allocate = (bytes) => memset(malloc(bytes), 1, bytes);
  const read = async () => (await readUsage()).nativeBytes;

  const before = await read();
  const blocks = Array.from({ length: 8192 + 256 }, () => allocate(4096));
  for (const [at, block] of blocks.entries()) if (at % 33 !== 32) free(block);
  const withGaps = await read();
  for (let count = 0; count < 4096; count++) allocate(4096);
  console.log(JSON.stringify({ gaps: withGaps - before, leak: (await read()) - withGaps }));
`;

/** Has V8 optimize 100 long functions, and then leaks 2 MiB each of small and large objects. */
const heapProgram = `
  import { readUsage } from "${module}";
  const read = async () => (await readUsage()).heapBytes;
  const body = "let sum = 0;" + "sum += other(sum);".repeat(200) + "return sum +";
  const functions = Array.from({ length: 100 }, (_, at) => new Function("other", body + at));
  for (const one of functions) %PrepareFunctionForOptimization(one), one(Number), one(Boolean);

  const before = await read();
  for (const one of functions) %OptimizeFunctionOnNextCall(one), one(Boolean);
  const optimized = await read();
  const doubles = (count) => new Array(count).fill(0.5);
  globalThis.kept = [functions, doubles(2 ** 18), Array.from({ length: 256 }, () => doubles(1024))];
  console.log(JSON.stringify({ code: optimized - before, leak: (await read()) - optimized }));
`;

function run(program: string) {
  const flags = ["--expose-gc", "--single-threaded-gc", "--allow-natives-syntax"];
  const output = execFileSync(process.execPath, [...flags, "--input-type=module"], {
    cwd: import.meta.dirname,
    env: { ...process.env, ...MEASURED_ENVIRONMENT },
    input: program,
  });
  return JSON.parse(String(output));
}

it("ignores what the optimizer adds to the heap, and counts a leak of objects", () => {
  const { code, leak } = run(heapProgram);
  expect(Math.abs(code)).toBeLessThan(MIB / 4);
  expect(Math.abs(leak - 4 * MIB)).toBeLessThan(MIB / 4);
});

it("ignores gaps in the native heap, and counts a leak that fills them", ({ skip }) => {
  skip(!hasGlibc(), "needs glibc 2.34 or later");
  const { gaps, leak } = run(nativeProgram);
  expect(Math.abs(gaps)).toBeLessThan(4 * MIB);
  expect(Math.abs(leak - 16 * MIB)).toBeLessThan(4 * MIB);
});
