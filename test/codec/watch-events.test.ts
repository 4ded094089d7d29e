import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { KvPair } from "../../src/wire/codec/kv-command.ts";
import { Slab } from "../../src/wire/codec/slab.ts";
import { decodeWatchAnswers } from "../../src/wire/codec/watch-events-decoder.ts";
import {
  encodeWatchAnswer,
  encodeWatchEvents,
  joinWatchAnswers,
  type WatchedChange,
} from "../../src/wire/codec/watch-events-encoder.ts";
import { create, fromBinary, kvCommand, kvService, toBinary } from "../../src/wire/proto/index.ts";

const number = fc.nat({ max: Number.MAX_SAFE_INTEGER });
const bytes = fc.uint8Array({ maxLength: 200 });
const pair = fc.record({
  key: bytes,
  value: bytes,
  createRevision: number,
  modRevision: number,
  version: number,
  lease: number,
});
const changes = fc.array(
  fc.record({
    deleted: fc.boolean(),
    pair,
    previous: fc.option(pair, { nil: undefined }),
  }),
  { maxLength: 4 },
);

function generatedPair({ key, value, ...numbers }: KvPair): kvCommand.KeyValue {
  const { createRevision, modRevision, version, lease } = numbers;
  return create(kvCommand.KeyValueSchema, {
    key,
    value,
    createRevision: BigInt(createRevision),
    modRevision: BigInt(modRevision),
    version: BigInt(version),
    lease: BigInt(lease),
  });
}

function generated(id: number, list: readonly WatchedChange[], revision: number) {
  const events = list.map(({ deleted, pair: kv, previous }) =>
    create(kvService.WatchEventSchema, {
      deleted,
      kv: generatedPair(kv),
      ...(previous === undefined ? {} : { prevKv: generatedPair(previous) }),
    }),
  );
  const value = create(kvService.WatchEventsSchema, { events, revision: BigInt(revision) });
  return create(kvService.WatchStreamResponseSchema, {
    id: BigInt(id),
    response: { case: "events", value },
  });
}

describe("watch stream responses", () => {
  it("match the generated encoder byte for byte", async () => {
    await fc.assert(
      fc.property(number, changes, number, (id, list, revision) => {
        const answer = encodeWatchAnswer(id, encodeWatchEvents(list, revision));
        const expected = generated(id, list, revision);
        expect(answer).toEqual(toBinary(kvService.WatchStreamResponseSchema, expected));
      }),
    );
  });

  it("are batched into one message in order", async () => {
    const one = fc.tuple(number, changes, number);
    await fc.assert(
      fc.property(fc.array(one, { minLength: 1, maxLength: 4 }), (list) => {
        const answers = list.map(([id, events, revision]) => generated(id, events, revision));
        const schema = kvService.WatchStreamResponseSchema;
        const joined = joinWatchAnswers(answers.map((answer) => toBinary(schema, answer)));
        const { more, ...first } = fromBinary(schema, joined);
        expect([{ ...first, more: [] }, ...more]).toEqual(answers);
      }),
    );
  });

  it("round-trip without retaining the input", async () => {
    const one = fc.tuple(number, changes, number);
    await fc.assert(
      fc.property(fc.array(one, { minLength: 1, maxLength: 4 }), (list) => {
        const answers = list.map(([id, events, revision]) =>
          encodeWatchAnswer(id, encodeWatchEvents(events, revision)),
        );
        const joined = joinWatchAnswers(answers).slice();
        const read = decodeWatchAnswers(joined, new Slab());
        joined.fill(0xff);
        expect(read).toEqual(
          list.map(([id, events, revision]) => ({ kind: "events", id, changes: events, revision })),
        );
      }),
    );
  });

  it("decode to the same values as the generated decoder returns, for every response type", async () => {
    const { WatchStreamResponseSchema: schema } = kvService;
    const big = number.map(BigInt);
    const response = fc.oneof(
      fc.record({ case: fc.constant("created" as const), value: fc.record({ revision: big }) }),
      fc.record({ case: fc.constant("progress" as const), value: big }),
      fc.record({
        case: fc.constant("canceled" as const),
        value: fc.record({
          code: fc.nat(),
          message: fc.string({ unit: "grapheme" }),
          compactRevision: big,
        }),
      }),
    );
    await fc.assert(
      fc.property(big, response, (id, said) => {
        const body = toBinary(schema, create(schema, { id, response: said as never }));
        const [answer] = decodeWatchAnswers(body, new Slab());
        const value = typeof said.value === "bigint" ? { revision: said.value } : said.value;
        const numbers = Object.entries(value).map(([name, held]) => [
          name,
          typeof held === "bigint" ? Number(held) : held,
        ]);
        expect(answer).toEqual({ kind: said.case, id: Number(id), ...Object.fromEntries(numbers) });
      }),
    );
  });
});
