import { expect, it } from "vitest";
import { runToCompletion } from "../../store/kv/parts.ts";
import { RangeResponseSchema, TxnResponseSchema, toJson } from "../../wire/proto/etcd.ts";
import { create, fromBinary, toBinary } from "../../wire/proto/index.ts";
import { jsonInParts } from "./json-parts.ts";

const kvs = Array.from({ length: 5_000 }, (_, at) => ({
  ...{ key: Buffer.from(`key "${at}"`), value: new Uint8Array(at % 90), version: 1n },
  ...{ createRevision: 7n, modRevision: BigInt(at), lease: at % 50 === 0 ? -7n : 0n },
}));
const header = { clusterId: 2n ** 63n, revision: 9n };
const range = create(RangeResponseSchema, { header, kvs, more: true, count: 9_000n });
const inner = { response: { case: "responseRange" as const, value: range } };

it.each([
  { name: "a range", schema: RangeResponseSchema, message: range },
  {
    name: "a transaction",
    schema: TxnResponseSchema,
    message: create(TxnResponseSchema, { header, succeeded: true, responses: [inner, inner] }),
  },
  { name: "nothing", schema: RangeResponseSchema, message: create(RangeResponseSchema, {}) },
])("produces the same JSON incrementally as in one step: $name", ({ schema, message }) => {
  const bytes = toBinary<typeof schema>(schema, message as never);
  const whole = toJson(schema, fromBinary(schema, bytes), { useProtoFieldName: true });
  expect(`${runToCompletion(jsonInParts(schema, bytes))}`).toBe(JSON.stringify(whole));
  const parts = [...jsonInParts(schema, bytes)].length;
  expect(parts).toBeGreaterThanOrEqual(Math.floor(bytes.length / 128 / 1024));
});
