import { Readable } from "node:stream";
import { expect, it } from "vitest";
import { inBlocks } from "../../format/in-blocks.ts";
import { partBytesOf } from "./s3-target.ts";

it.each([0, 1e10, 1e11])(
  "fits far more than an estimate of %d bytes into 10,000 parts",
  (bytes) => {
    const sizes = Array.from({ length: 10_000 }, (_, part) => partBytesOf(bytes, part));
    const sum = (parts: number[]) => parts.reduce((a, b) => a + b);
    expect(sum(sizes.filter((size) => size === sizes[0]))).toBeGreaterThanOrEqual(8 * bytes);
    expect(sum(sizes)).toBeGreaterThan(4e11);
  },
);

it("cuts a stream into blocks that grow beyond the expected size", async () => {
  const blocks: string[] = [];
  const sizes = { expectedBytes: 1, bytesOf: (block: number) => 2 + block };
  for await (const { block } of inBlocks(Readable.from([Buffer.from("abcdefghij")]), 2, sizes)) {
    blocks.push(block.toString());
  }
  expect(blocks).toEqual(["ab", "cde", "fghi", "j"]);
});
