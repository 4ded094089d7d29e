import * as fc from "fast-check";
import { expect, it } from "vitest";
import { RangeRequestSchema } from "../../wire/proto/etcd.ts";
import { create, fromBinary, toBinary } from "../../wire/proto/index.ts";
import { plainRangeOf } from "./plain-range.ts";
import { checkRange } from "./range-query.ts";
import { readingOf } from "./read-range.ts";

const fewBytes = fc.uint8Array({ maxLength: 2, max: 1 });
const plainFields = {
  key: fc.uint8Array({ minLength: 1 }),
  rangeEnd: fewBytes,
  limit: fc.bigInt(0n, 2n ** 53n - 1n),
  revision: fc.bigInt(0n, 3n),
  serializable: fc.boolean(),
  keysOnly: fc.boolean(),
  countOnly: fc.boolean(),
};
const anyFields = {
  ...plainFields,
  key: fewBytes,
  limit: fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n),
  sortOrder: fc.nat(3),
  sortTarget: fc.nat(5),
  maxCreateRevision: fc.bigInt(0n, 1n),
};

const encoded = (fields: object) =>
  toBinary(RangeRequestSchema, create(RangeRequestSchema, fields));

/** Decodes a request with the generated code. Throws if the request is invalid. */
function inFull(bytes: Uint8Array) {
  const request = fromBinary(RangeRequestSchema, bytes);
  checkRange(request);
  return { query: readingOf(request).query, serializable: request.serializable };
}

it("decodes a range request without sorting or filters the same way as the generated code", async () => {
  await fc.assert(
    fc.property(fc.record(plainFields).map(encoded), (bytes) => {
      expect(plainRangeOf(bytes)).toEqual(inFull(bytes));
    }),
  );
});

it("falls back to the generated code for any request that the fast path would decode differently", async () => {
  const part = fc.oneof(fc.record(anyFields, { requiredKeys: [] }).map(encoded), fc.uint8Array());
  // Include duplicate fields and truncated messages.
  const request = fc.tuple(fc.array(part, { maxLength: 2 }), fc.nat(1)).map(([parts, cut]) => {
    const whole = new Uint8Array(Buffer.concat(parts));
    return whole.subarray(0, Math.max(0, whole.length - cut));
  });
  await fc.assert(
    fc.property(request, (bytes) => {
      const plain = plainRangeOf(bytes);
      if (plain !== undefined) expect(plain).toEqual(inFull(bytes));
    }),
    { numRuns: 2_000 },
  );
});
