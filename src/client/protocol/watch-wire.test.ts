import { describe, expect, it } from "vitest";
import { encodeSameEvents, joinWatchAnswers } from "../../wire/codec/watch-events-encoder.ts";
import { create, fromBinary, kvService, toBinary } from "../../wire/proto/index.ts";
import { decodeWatchOutputs, encodeWatchInput } from "./watch-wire.ts";

const key = Uint8Array.of(1);
const value = Uint8Array.of(2, 3);
const pair = { key, value, createRevision: 1n, modRevision: 7n, version: 2n, lease: 9n };
const record = { key, value, createRevision: 1, modRevision: 7, version: 2, lease: 9 };

type Response = kvService.WatchStreamResponse["response"];

function answer(id: bigint, response: Response): Uint8Array {
  const schema = kvService.WatchStreamResponseSchema;
  return toBinary(schema, create(schema, { id, response }));
}

describe("the watch wire codec", () => {
  it.each([
    { rangeEnd: undefined, name: "a single key" },
    { rangeEnd: new Uint8Array(0), name: "an open-ended range" },
    { rangeEnd: Uint8Array.of(5), name: "a range" },
  ])("encodes a create request for $name", ({ rangeEnd }) => {
    const given = { id: 4, key, rangeEnd, startRevision: 8, previous: true };
    const body = encodeWatchInput({ kind: "create", ...given, noPut: true, noDelete: false });
    const { request } = fromBinary(kvService.WatchStreamRequestSchema, body);
    expect(request).toMatchObject({
      case: "create",
      value: { id: 4n, key, startRevision: 8n, prevKv: true, noPut: true, progress: true },
    });
    if (request.case === "create") expect(request.value.rangeEnd).toEqual(rangeEnd);
  });

  it("encodes cancel and progress requests", () => {
    for (const kind of ["cancel", "progress"] as const) {
      const body = encodeWatchInput({ kind, id: 3 });
      const { request } = fromBinary(kvService.WatchStreamRequestSchema, body);
      expect(request).toEqual({ case: kind, value: 3n });
    }
  });

  it("decodes events with their previous values into copied bytes", () => {
    const events = [
      create(kvService.WatchEventSchema, { kv: pair, prevKv: pair }),
      create(kvService.WatchEventSchema, { deleted: true, kv: { key, modRevision: 8n } }),
    ];
    const message = create(kvService.WatchEventsSchema, { events, revision: 8n });
    const body = answer(5n, { case: "events", value: message });
    const [output, ...others] = decodeWatchOutputs(body);
    const bytes = body.length;
    body.fill(0);
    expect(others).toEqual([]);
    expect(output).toEqual({
      kind: "events",
      id: 5,
      revision: 8,
      bytes,
      events: [
        { kind: "put", revision: 7, record, previous: record },
        { kind: "delete", revision: 8, key, previous: undefined },
      ],
    });
  });

  it("decodes created, progress and canceled responses", () => {
    const created = create(kvService.WatchCreatedSchema, { revision: 2n });
    const canceled = create(kvService.WatchCanceledSchema, { code: 10_007, message: "m" });
    const compacted = create(kvService.WatchCanceledSchema, { code: 10_007, compactRevision: 9n });
    expect([
      ...decodeWatchOutputs(answer(1n, { case: "created", value: created })),
      ...decodeWatchOutputs(answer(1n, { case: "progress", value: 6n })),
      ...decodeWatchOutputs(answer(1n, { case: "canceled", value: canceled })),
      ...decodeWatchOutputs(answer(1n, { case: "canceled", value: compacted })),
    ]).toEqual([
      { kind: "created", id: 1, revision: 2 },
      { kind: "progress", id: 1, revision: 6 },
      { kind: "canceled", id: 1, code: 10_007, message: "m" },
      { kind: "canceled", id: 1, code: 10_007, message: "", oldestRevision: 9 },
    ]);
  });

  it("decodes batched responses in order and divides the message's byte count among them", () => {
    const one = answer(1n, { case: "progress", value: 6n });
    const events = create(kvService.WatchEventsSchema, { revision: 7n });
    const two = answer(2n, { case: "events", value: events });
    const body = joinWatchAnswers([one, two, one]);
    expect(decodeWatchOutputs(body)).toEqual([
      { kind: "progress", id: 1, revision: 6 },
      { kind: "events", id: 2, events: [], revision: 7, bytes: Math.ceil(body.length / 3) },
      { kind: "progress", id: 1, revision: 6 },
    ]);
  });

  it("gives each watch its own copy of events that a message holds once", () => {
    const kv = { key: Uint8Array.of(1), value: new Uint8Array(50_000), modRevision: 7n };
    const value = create(kvService.WatchEventsSchema, { revision: 7n, events: [{ kv }] });
    const first = answer(1n, { case: "events", value });
    const [one, two] = decodeWatchOutputs(joinWatchAnswers([first, encodeSameEvents(2)]));
    expect(two).toEqual({ ...one, id: 2, bytes: 50_001 });
    const [mine, theirs] = [one, two].map((output) => {
      const event = output?.kind === "events" ? output.events[0] : undefined;
      return event?.kind === "put" ? event.record.value : undefined;
    });
    mine?.fill(9);
    expect([mine?.[0], theirs?.[0]]).toEqual([9, 0]);
    const flood = joinWatchAnswers([first, ...Array(100).fill(encodeSameEvents(2))]);
    expect(() => decodeWatchOutputs(flood)).toThrow("cannot decode a watch response");
  });

  it.each([
    { name: "a reference without events", body: encodeSameEvents(1) },
    { name: "malformed bytes", body: Uint8Array.of(0xff) },
    { name: "a message from a newer version", body: answer(1n, { case: undefined }) },
    {
      name: "an event without a key",
      body: answer(1n, {
        case: "events",
        value: create(kvService.WatchEventsSchema, {
          events: [create(kvService.WatchEventSchema)],
        }),
      }),
    },
    { name: "a revision beyond 2^53", body: answer(1n, { case: "progress", value: 2n ** 60n }) },
  ])("rejects $name with INVALID_RESPONSE", ({ body }) => {
    expect(() => decodeWatchOutputs(body)).toThrow(
      expect.objectContaining({ code: "INVALID_RESPONSE" }),
    );
  });
});
