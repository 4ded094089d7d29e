import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, it } from "vitest";
import { compiled } from "../clients/site.js";
import { hasGlibc } from "./allocator.js";
import { MIB } from "./growth.js";
import { MEASURED_ENVIRONMENT } from "./read-usage.js";

const module = pathToFileURL(compiled(join(import.meta.dirname, "read-usage.js")));
/** Leaves 32 MiB of gaps in the heap, and then leaks 16 MiB into them. */
const program = `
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

it("ignores gaps in the native heap, and counts a leak that fills them", ({ skip }) => {
  skip(!hasGlibc(), "needs glibc 2.34 or later");
  const flags = ["--expose-gc", "--single-threaded-gc", "--input-type=module"];
  const output = execFileSync(process.execPath, flags, {
    cwd: import.meta.dirname,
    env: { ...process.env, ...MEASURED_ENVIRONMENT },
    input: program,
  });
  const { gaps, leak } = JSON.parse(String(output));
  expect(Math.abs(gaps)).toBeLessThan(4 * MIB);
  expect(Math.abs(leak - 16 * MIB)).toBeLessThan(4 * MIB);
});
