import { describe, expect, it } from "vitest";
import { binaryShapes, field, filled } from "../../../../tools/faults/costly-requests/shapes.mjs";
import * as etcd from "../../../wire/proto/etcd.ts";
import * as proto from "../../../wire/proto/index.ts";
import { bytesOfField, decodeLastingRequest, decodeRequest, queryOf } from "./decode-request.ts";

const methods = [etcd, ...Object.values(proto)]
  .flatMap((file): unknown[] => Object.values(file))
  .filter((value): value is proto.DescService => (value as proto.DescService)?.kind === "service")
  .flatMap((service) => service.methods);

const size = 20_000;

describe("decodeRequest", () => {
  it("rejects a request with too many fields, for every method", () => {
    expect(methods.length).toBeGreaterThan(70);
    for (const { input } of methods) {
      for (const { name, body } of binaryShapes(input, size)) {
        if (name.endsWith(" long")) continue;
        expect(() => decodeRequest(input, body()), `${input.name}: ${name}`).toThrow(
          expect.objectContaining({ code: "INVALID_REQUEST" }),
        );
      }
    }
  });

  const nested = Array.from({ length: 130 }).reduce<Buffer>(
    (inner) => field(2, field(4, inner)),
    Buffer.alloc(0),
  );
  const unusedAllowance = Buffer.concat([filled(field(1), 400), field(1, filled(field(3), 2_200))]);

  it.each([
    [
      "an oversized packed list",
      etcd.WatchRequestSchema,
      field(1, field(5, filled("\0", 1_025))),
      "1024 list items",
    ],
    [
      "an oversized string",
      etcd.AuthenticateRequestSchema,
      field(1, filled("a", size)),
      '16384 bytes in "name"',
    ],
    ["deep nesting", etcd.TxnRequestSchema, nested, "260 levels of nesting"],
    [
      "one dense item after many sparse ones",
      etcd.TxnRequestSchema,
      unusedAllowance,
      "1024 fields",
    ],
    ["a message sent as a varint", etcd.TxnRequestSchema, Buffer.from([0x08, 0]), "is not a"],
    ["a key sent as a varint", etcd.PutRequestSchema, Buffer.from([0x08, 0]), "is not a"],
    [
      "a packed varint that overruns its list",
      etcd.WatchCreateRequestSchema,
      Buffer.from([0x2a, 1, 0x80, 0x08, 0]),
      "is not a",
    ],
  ])("refuses %s", (_, schema, bytes, message) => {
    expect(() => decodeRequest(schema, bytes)).toThrow(message);
  });

  it("decodes a repeated field up to its length limit and drops unknown fields", () => {
    const schema = proto.client.ClientReadRequestSchema;
    const lists = { itemsMax: 10_000, refusal: () => new RangeError("one too many") };
    const keys = filled(field(2, "k"), 30_000);
    const request = decodeRequest(schema, Buffer.concat([keys, field(99, "new")]), lists);
    expect([request.keys.length, request.$unknown]).toEqual([10_000, undefined]);
    expect(() => decodeRequest(schema, Buffer.concat([keys, field(2)]), lists)).toThrow(
      "one too many",
    );
  });
});

it("limits the number of fields in a write envelope and in a query", () => {
  const schema = proto.client.ClientWriteRequestSchema;
  expect(() => bytesOfField(schema, 2, filled(field(2), size))).toThrow("more than 1024 fields");
  expect(() => queryOf(field(1, filled(field(1), 200)))).toThrow("more than 64 fields");
});

it("does not let a watch retain the padding bytes of its request", () => {
  const key = Buffer.from("\x12\x03key", "latin1");
  const padding = Buffer.concat([Buffer.of(0x7a, 0x80, 0x80, 0x40), Buffer.alloc(2 ** 20)]);
  const request = decodeLastingRequest(
    proto.client.WatchRequestSchema,
    Buffer.concat([key, padding]),
  );
  expect(Buffer.from(request.key).toString()).toBe("key");
  expect(request.key.buffer.byteLength).toBeLessThan(16_384);
});
