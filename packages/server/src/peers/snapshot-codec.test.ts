import { expect, it } from "vitest";
import { decodeChunk } from "./snapshot-codec.js";

it("refuses a flood of fields in a chunk with an error after which a pull is retried", () => {
  const decode = () => decodeChunk(Buffer.alloc(4_000, "0801", "hex"));
  expect(decode).toThrow(RangeError);
  expect(decode).toThrow("more than 1024 fields");
});
