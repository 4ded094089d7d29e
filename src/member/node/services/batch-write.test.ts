import { expect, it } from "vitest";
import type { LogIndex } from "../../../base/ids.ts";
import { KvStateMachine } from "../../../store/kv/kv-state-machine.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { isBatch, transactionOf } from "./batch-write.ts";

function field(number: number, ...parts: (string | Buffer)[]): Buffer {
  const body = Buffer.concat(parts.map((part) => Buffer.from(part)));
  return Buffer.concat([Buffer.of((number << 3) | 2, body.length), body]);
}
const insert = (key: string, value: string) => field(1, field(1, key), field(2, value));
const remove = (key: string) => field(2, field(1, key));
const batchOf = (...operations: Buffer[]) => field(4, ...operations.map((one) => field(1, one)));

it("applies the operations of a batch in order, at one revision", () => {
  const batch = batchOf(
    ...[insert("a", "1"), insert("b", "1"), remove("c")],
    ...[insert("a", "2"), remove("b"), insert("c", "3")],
  );
  expect([isBatch(batch), isBatch(insert("a", "1"))]).toEqual([true, false]);
  const machine = new KvStateMachine();
  machine.apply(1 as LogIndex, transactionOf(new Slab(), batch));
  const values = ["a", "b", "c"].map((key) => machine.get(Buffer.from(key)));
  expect(values.map((value) => value && Buffer.from(value).toString())).toEqual([
    "2",
    undefined,
    "3",
  ]);
  expect(machine.revision).toBe(1);
});

it.each([
  {
    name: "an operation of another kind",
    batch: batchOf(insert("a", "1"), field(3, field(1, "a"))),
  },
  { name: "an empty operation", batch: batchOf(Buffer.of()) },
  { name: "an unknown field", batch: field(4, field(2, "x")) },
  { name: "a second command", batch: Buffer.concat([batchOf(remove("a")), remove("b")]) },
  { name: "missing bytes", batch: batchOf(insert("a", "1")).subarray(0, -1) },
])("refuses a batch with $name", ({ batch }) => {
  const refusal = expect.objectContaining({ code: "INVALID_REQUEST" });
  expect(() => transactionOf(new Slab(), batch)).toThrow(refusal);
});
