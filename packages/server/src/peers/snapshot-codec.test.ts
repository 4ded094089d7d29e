import { expect, it } from "vitest";
import { decodeChunk } from "./snapshot-codec.js";

it("rejects a chunk with too many fields, using a retryable error", () => {
  const decode = () => decodeChunk(Buffer.alloc(4_000, "0801", "hex"));
  expect(decode).toThrow(RangeError);
  expect(decode).toThrow("more than 1024 fields");
});
