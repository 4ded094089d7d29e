import { expect, it } from "vitest";
import { runToCompletion } from "../../store/kv/parts.ts";
import { BoltFile } from "./bolt-file.ts";
import { BoltReader } from "./bolt-reader.ts";
import { PAGE_BYTES, PAGE_KIND } from "./format.ts";
import { leafElement } from "./pages.ts";

/** Returns the number of children of each branch page. */
function branchSizes(file: Buffer): number[] {
  const sizes: number[] = [];
  for (let at = 0; at < file.length; at += PAGE_BYTES * (1 + file.readUInt32LE(at + 12))) {
    if (file.readUInt16LE(at + 8) === PAGE_KIND.branch) sizes.push(file.readUInt16LE(at + 10));
  }
  return sizes;
}

// Four keys of 1,000 bytes fill a branch, and one of 5,000 bytes exceeds a page.
it.each([1_000, 5_000])(
  "writes trees of any height with keys of %i bytes, and no branch with an only child",
  (keyBytes) => {
    for (let count = 0; count < 70; count++) {
      const entries = Array.from({ length: count }, (_, at) => ({
        key: Buffer.alloc(keyBytes, at),
        value: Buffer.alloc(2_000 + 100 * at, at + 1),
      }));
      const elements = () =>
        entries.flatMap(({ key, value }) => [undefined, leafElement(key, value)]);
      const planned = runToCompletion(
        BoltFile.plan([
          { name: "a", elements },
          { name: "b", elements },
        ]),
      );
      const file = Buffer.concat([...planned.pieces()]);
      expect(file.length).toBe(planned.bytes);
      expect(branchSizes(file), `${count} leaves`).not.toContain(1);
      const reader = new BoltReader({
        size: file.length,
        read: (at, length) => file.subarray(at, at + length),
      });
      const isRead = ({ key, value }: { key: Uint8Array; value: Uint8Array }, at: number) =>
        entries[at]!.key.equals(key) && entries[at]!.value.equals(value);
      expect([...reader.entries("b")].map(isRead)).toEqual(entries.map(() => true));
    }
  },
);
