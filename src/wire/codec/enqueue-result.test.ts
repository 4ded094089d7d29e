import * as fc from "fast-check";
import { expect, it } from "vitest";
import { decodeEnqueueResult, encodeEnqueueResult, enqueueResult } from "./enqueue-result.ts";
import { decodeCommandResult } from "./kv-result-decoder.ts";

const number = fc.nat(52).chain((bits) => fc.integer({ min: 1, max: 2 ** bits }));
/** An unknown field at the end makes the general decoder read the bytes. */
const decodedSlowly = (bytes: Uint8Array) => decodeCommandResult(Uint8Array.of(...bytes, 0x78, 0));

it("encodes what both decoders read back", async () => {
  await fc.assert(
    fc.property(number, number, (count, revision) => {
      const result = enqueueResult(count, revision);
      const bytes = encodeEnqueueResult(result)!;
      expect([decodeEnqueueResult(bytes), decodedSlowly(bytes)]).toEqual([result, result]);
    }),
  );
});

it("accepts no damaged bytes that the general decoder reads differently", async () => {
  await fc.assert(
    fc.property(number, number, fc.nat(), fc.nat(255), (count, revision, at, byte) => {
      const bytes = encodeEnqueueResult(enqueueResult(count, revision))!;
      bytes[at % bytes.length] = byte;
      const result = decodeEnqueueResult(bytes);
      if (result !== undefined) expect(decodedSlowly(bytes)).toEqual(result);
    }),
    { numRuns: 1_000 },
  );
});
