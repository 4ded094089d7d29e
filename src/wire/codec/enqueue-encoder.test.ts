import * as fc from "fast-check";
import { expect, it } from "vitest";
import { encodeEnqueue } from "./enqueue-encoder.ts";
import { stringToKey } from "./key-string.ts";
import { newRange } from "./kv-range.ts";
import { Slab } from "./slab.ts";
import { encodeKvWrite } from "./write-marks.ts";

const slab = new Slab();
const none = new Uint8Array(0);
// Lengths on both sides of 128, where a length takes a second byte.
const text = fc.string({ unit: "grapheme-ascii", minLength: 1, maxLength: 200, size: "max" });
const lease = fc.integer({ min: 1, max: 2 ** 52 });

it("encodes the transaction that joins a queue like the general encoder", async () => {
  await fc.assert(
    fc.property(text, text, lease, text, (unless, key, lease, name) => {
      const absent = { target: "createRevision", result: "equal", number: 0, value: none } as const;
      const queue = { key: stringToKey(`${name}/`), rangeEnd: stringToKey(`${name}0`) };
      const expected = encodeKvWrite(slab, {
        kind: "txn",
        compares: [{ ...absent, key: stringToKey(unless), rangeEnd: undefined }],
        success: [
          { kind: "put", key: stringToKey(key), value: none, lease, ttlMs: 0 },
          { ...newRange(), ...queue, countOnly: true },
        ],
        failure: [],
      });
      expect(encodeEnqueue(slab, { unless, key, lease, queue: `${name}/` })).toEqual(expected);
    }),
  );
});
