import { readFileSync } from "node:fs";

/** The fields of `struct mallinfo2`, in the order of its manual page. */
const fields = [
  "arena",
  "ordblks",
  "smblks",
  "hblks",
  "hblkhd",
  "usmblks",
  "fsmblks",
  "uordblks",
  "fordblks",
  "keepcost",
];

/**
 * Returns a function that reads how many bytes of glibc's heap are free, or `undefined` without glibc.
 * The gaps between live allocations stay resident. They look like a leak while they grow, and then
 * hide one. Node.js does not report them.
 */
export async function loadFreeBytesReader(): Promise<(() => number) | undefined> {
  if (!hasGlibc()) return undefined;
  const { default: koffi } = await import("koffi");
  const info = koffi.struct(Object.fromEntries(fields.map((name) => [name, "size_t"])));
  const mallinfo2 = koffi.load("libc.so.6").func("mallinfo2", info, []);
  return () => Number(mallinfo2().fordblks);
}

/** Whether this process uses glibc 2.34 or later. Earlier files have the version in their name. */
export function hasGlibc(): boolean {
  return (
    process.platform === "linux" && /\/libc\.so\.6\b/.test(readFileSync("/proc/self/maps", "utf8"))
  );
}
