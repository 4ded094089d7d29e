import { expect, it } from "vitest";
import type { FileSystem } from "../file-system.js";
import { zeroFill } from "./zero-fill.js";

const kibibyte = 1024;

it("writes at most 64 KiB at a time, and syncs after each mebibyte and at the end", async () => {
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
  expect(await zeroFill(fileSystem, "segment", 2_116 * kibibyte, () => false)).toBe(true);
  expect([...lengths]).toEqual([64 * kibibyte, 4 * kibibyte]);
  expect(synced).toEqual([1_024, 2_048, 2_116]);
});
