import { expect, it } from "vitest";
import type { FileSystem } from "../file-system.ts";
import { zeroFill } from "./zero-fill.ts";

const kibibyte = 1024;

it.each([
  { batchBytes: 8 * kibibyte, expected: [64 * kibibyte, 4 * kibibyte] },
  { batchBytes: 512, expected: [4 * kibibyte] },
])(
  "writes $expected.0 bytes at a time for batches of $batchBytes, and syncs each mebibyte",
  async ({ batchBytes, expected }) => {
    const lengths = new Set<number>();
    const synced: number[] = [];
    let written = 0;
    const file = {
      write(_zeros: Uint8Array, start: number, end: number, position: number) {
        expect(position).toBe(written);
        lengths.add(end - start);
        written += end - start;
      },
      sync: () => synced.push(written / kibibyte),
      close: () => undefined,
    };
    const fileSystem = { open: () => file } as unknown as FileSystem;
    const size = { bytes: 2_116 * kibibyte, batchBytes };
    expect(await zeroFill(fileSystem, "segment", size, () => false)).toBe(true);
    expect([...lengths]).toEqual(expected);
    expect(synced).toEqual([1_024, 2_048, 2_116]);
  },
);
