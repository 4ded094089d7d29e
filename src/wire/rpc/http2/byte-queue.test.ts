import * as fc from "fast-check";
import { expect, it } from "vitest";
import { ByteQueue } from "./byte-queue.ts";

it("returns the bytes in order, whatever the chunk sizes", async () => {
  const size = fc.oneof(fc.nat(9), fc.nat(20_000));
  const step = fc.record({ kind: fc.constantFrom("push", "push", "take", "unshift"), size });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
      const queue = new ByteQueue();
      let expected = Buffer.alloc(0);
      for (const [at, { kind, size }] of steps.entries()) {
        const part = Buffer.alloc(size, `${at}abcdefg`);
        if (kind === "take") {
          const length = Math.min(size, expected.length);
          expect(queue.take(Buffer.alloc(length))).toEqual(expected.subarray(0, length));
          expected = expected.subarray(length);
        } else {
          queue[kind](part);
          expected = Buffer.concat(kind === "push" ? [expected, part] : [part, expected]);
        }
      }
      expect(queue.take(Buffer.alloc(queue.length))).toEqual(expected);
    }),
  );
});

it("copies a small chunk instead of retaining the whole socket read buffer", () => {
  const read = Buffer.alloc(65_536, "a");
  const queue = new ByteQueue();
  queue.push(read.subarray(0, 1));
  read.fill("b");
  expect(queue.take(Buffer.alloc(1)).toString()).toBe("a");
});
