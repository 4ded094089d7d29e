import * as fc from "fast-check";
import { expect, it } from "vitest";
import { client, create, toBinary } from "../proto/index.ts";
import { encodeReadSuccess, encodeWriteSuccess } from "./client-success-encoder.ts";
import { Slab } from "./slab.ts";

const bytes = fc.uint8Array({ maxLength: 300, size: "max" });
const fewBytes = fc.oneof(bytes, fc.constant(new Uint8Array(0)));
const slab = new Slab();

function generated(successResult: client.ClientResponse["successResult"]): Uint8Array {
  const response = create(client.ClientResponseSchema, { successResult });
  return toBinary(client.ClientResponseSchema, response);
}

it("encodes a write response like the generated code", async () => {
  const success = fc.record({
    succeeded: fc.boolean(),
    revision: fc.oneof(fc.nat(1), fc.maxSafeNat()),
    existed: fc.boolean(),
    detail: fc.option(fewBytes, { nil: undefined }),
  });
  await fc.assert(
    fc.property(success, (written) => {
      const { revision, detail = new Uint8Array(0), ...flags } = written;
      const fields = { ...flags, detail, revision: BigInt(revision) };
      const value = create(client.WriteResultSchema, fields);
      expect(encodeWriteSuccess(slab, written)).toEqual(generated({ case: "writeResult", value }));
    }),
  );
});

it("encodes a read response like the generated code, omitting missing keys", async () => {
  const found = fc.array(fc.tuple(fewBytes, fc.option(fewBytes, { nil: undefined })));
  await fc.assert(
    fc.property(found, (pairs) => {
      const results = pairs.flatMap(([key, value]) =>
        value === undefined ? [] : [{ key, value }],
      );
      const value = create(client.ReadResultsSchema, { results });
      const [keys, values] = [pairs.map(([key]) => key), pairs.map(([, held]) => held)];
      expect(encodeReadSuccess(slab, keys, values)).toEqual(generated({ case: "readData", value }));
    }),
  );
});
