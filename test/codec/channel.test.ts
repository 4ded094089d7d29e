import * as fc from "fast-check";
import { expect, it } from "vitest";
import {
  decodeChannelRequest,
  decodeChannelResponse,
  encodeChannelRequest,
  encodeChannelResponse,
  encodeLinkEvent,
} from "../../src/wire/codec/channel.ts";
import { asChannelPayload } from "../../src/wire/codec/channel-query.ts";
import { CodecError } from "../../src/wire/codec/codec-error.ts";
import { decodeKvQuery } from "../../src/wire/codec/kv-query-decoder.ts";
import { encodeKvQuery } from "../../src/wire/codec/kv-query-encoder.ts";
import { decodeKvQueryResult } from "../../src/wire/codec/kv-query-result-decoder.ts";
import { encodeKvQueryResult } from "../../src/wire/codec/kv-query-result-encoder.ts";
import {
  ChannelRequestSchema,
  ChannelResponseSchema,
} from "../../src/wire/proto/gen/d_engine/kv/v1/channel_pb.ts";
import { create, fromBinary, kvCommand, toBinary } from "../../src/wire/proto/index.ts";

const actions = ["open", "publish", "change", "receive"];
const number = fc.nat({ max: Number.MAX_SAFE_INTEGER });
const name = fc.oneof(fc.constantFrom("a", "b", "ab"), fc.string({ unit: "grapheme" }));
const message = fc.record({
  name,
  value: fc.uint8Array({ maxLength: 200 }),
  isJson: fc.boolean(),
  publisher: number,
  sequence: number,
  isRepeat: fc.boolean(),
});

/** Converts numbers to the generated code's `bigint`. */
function widened(value) {
  if (typeof value === "number") return BigInt(value);
  if (Array.isArray(value)) return value.map(widened);
  if (typeof value !== "object" || value instanceof Uint8Array) return value;
  return Object.fromEntries(Object.entries(value).map(([key, one]) => [key, widened(one)]));
}

it("encodes and decodes a request as the generated code does", async () => {
  const requests = fc.record({
    action: fc.constantFrom(...actions),
    link: number,
    sequence: number,
    messages: fc.array(message),
    subscribe: fc.array(fc.record({ id: number, name, isPrefix: fc.boolean() })),
    unsubscribe: fc.array(number),
    waitMs: number,
  });
  await fc.assert(
    fc.property(requests, (request) => {
      const action = actions.indexOf(request.action);
      const generated = create(ChannelRequestSchema, { ...widened(request), action });
      expect(fromBinary(ChannelRequestSchema, encodeChannelRequest(request))).toEqual(generated);
      expect(decodeChannelRequest(toBinary(ChannelRequestSchema, generated))).toEqual(request);
    }),
  );
});

it("encodes and decodes a response as the generated code does", async () => {
  const event = fc.oneof(
    fc.record({ kind: fc.constant("message"), message }),
    fc.record({ kind: fc.constantFrom("subscribed", "denied", "full"), id: number }),
  );
  const numbers = fc.array(number);
  const fields = { link: number, reached: numbers, denied: numbers, events: fc.array(event) };
  await fc.assert(
    fc.property(fc.record(fields), (response) => {
      const events = response.events.map(({ kind, id, message }) => {
        return { event: { case: kind, value: message ?? id } };
      });
      const generated = create(ChannelResponseSchema, widened({ ...response, events }));
      const ours = { ...response, events: response.events.map(encodeLinkEvent) };
      expect(fromBinary(ChannelResponseSchema, encodeChannelResponse(ours))).toEqual(generated);
      expect(decodeChannelResponse(toBinary(ChannelResponseSchema, generated))).toEqual(response);
    }),
  );
});

it("carries both in a query and its result", () => {
  const value = new Uint8Array([1, 2]);
  const [payload, field] = [asChannelPayload(value), { case: "channel", value }];
  const [query, result] = [encodeKvQuery(payload), encodeKvQueryResult(payload)];
  expect(fromBinary(kvCommand.QuerySchema, query).query).toEqual(field);
  expect(fromBinary(kvCommand.QueryResultSchema, result).result).toEqual(field);
  expect([decodeKvQuery(query), decodeKvQueryResult(result)]).toEqual([payload, payload]);
});

it.each([
  [{ messages: [{ name: "n".repeat(1_025) }] }, /name.*longer than 1024/],
  [{ messages: [{ value: new Uint8Array(2 ** 20 + 1) }] }, /value.*longer than 1048576/],
  [{ messages: Array(1_001).fill({}) }, /more than 1000 items/],
  [{ action: 4 }, /unknown action/],
])("refuses a request beyond a limit (%#)", (request, why) => {
  const bytes = toBinary(ChannelRequestSchema, create(ChannelRequestSchema, request));
  expect(() => decodeChannelRequest(bytes)).toThrow(CodecError);
  expect(() => decodeChannelRequest(bytes)).toThrow(why);
});
