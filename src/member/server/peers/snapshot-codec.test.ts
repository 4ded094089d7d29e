import { expect, it } from "vitest";
import { decodeChunk } from "./snapshot-codec.ts";

it("rejects a chunk that has too many fields with a retryable error", () => {
  const decode = () => decodeChunk(Buffer.alloc(4_000, "0801", "hex"));
  expect(decode).toThrow(RangeError);
  expect(decode).toThrow("more than 1024 fields");
});
