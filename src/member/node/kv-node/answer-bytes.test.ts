import * as fc from "fast-check";
import { expect, it } from "vitest";
import { encodeReadSuccess } from "../../../wire/codec/client-success-encoder.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { client, create, toBinary } from "../../../wire/proto/index.ts";
import { AnswerBytes } from "./answer-bytes.ts";

/** Key and value sizes. For small entries, the framing outweighs the data. */
const entries = fc.array(
  fc.record({ key: fc.integer({ min: 1, max: 200 }), value: fc.integer({ min: 0, max: 70_000 }) }),
  { minLength: 1, maxLength: 40 },
);

it("never accepts a response that would exceed the size limit once encoded", async () => {
  await fc.assert(
    fc.property(entries, (sizes) => {
      const pairs = sizes.map(({ key, value }) => {
        return { key: new Uint8Array(key), value: new Uint8Array(value) };
      });
      // The smallest limit that accepts all entries.
      let max = 0;
      for (const { key, value } of pairs) max += key.length + value.length + 24;
      const size = new AnswerBytes(max, "");
      for (const { key, value } of pairs) size.add(key, value);
      const [keys, values] = [pairs.map(({ key }) => key), pairs.map(({ value }) => value)];
      expect(encodeReadSuccess(new Slab(), keys, values).length).toBeLessThanOrEqual(max);
      const scanned = pairs.map((pair) => create(client.KvEntrySchema, pair));
      const scan = create(client.ScanResponseSchema, { entries: scanned, revision: 2n ** 53n });
      expect(toBinary(client.ScanResponseSchema, scan).length).toBeLessThanOrEqual(max);
    }),
  );
});
