import { describe, expect, it } from "vitest";
import { workDone, workSince } from "../../../../base/work.ts";
import { encodeWatchEvents } from "../../../../wire/codec/watch-events-encoder.ts";
import { fromBinary, kvService } from "../../../../wire/proto/index.ts";
import { VirtualClock } from "../../driver/testing/virtual-clock.ts";
import { EventLog } from "../../watch/testing/event-log.ts";
import { type EncodedEvents, EventEncoder } from "./event-encoder.ts";

function eventsOf(count: number, value = "v") {
  return new EventLog().change(
    ...Array.from({ length: count }, (_, at) => [`k${at}`, value] as const),
  );
}

describe("EventEncoder", () => {
  it("encodes an event list shared by several watches once, and a long list incrementally", async () => {
    const clock = new VirtualClock();
    const encoder = new EventEncoder(clock);
    const events = eventsOf(5_000);
    const before = workDone();
    const encoded: EncodedEvents[] = [];
    for (let watch = 0; watch < 200; watch += 1) {
      expect(encoder.encode(events, 1, (long) => encoded.push(long))).toBeUndefined();
    }
    await clock.turn();
    expect(encoded).toHaveLength(200);
    expect(new Set(encoded).size).toBe(1);
    expect(encoder.encode(events, 1, () => undefined)).toBe(encoded[0]);
    const [[kind, steps] = []] = workSince(before);
    expect(kind).toBe("encoding answers");
    expect(steps).toBeLessThan(2 * events.length);
    const { pieces, bytes } = encoded[0]!;
    expect(pieces).toHaveLength(3);
    const whole = Buffer.concat(pieces);
    expect(whole).toHaveLength(bytes);
    const message = fromBinary(kvService.WatchEventsSchema, whole);
    expect(message).toMatchObject({ revision: 1n });
    expect(message.events.map(({ kv }) => Buffer.from(kv?.key ?? []).toString())).toEqual(
      events.map(({ key }) => key),
    );
  });

  it("splits large values into smaller chunks", async () => {
    const clock = new VirtualClock();
    const found: EncodedEvents[] = [];
    const events = eventsOf(2_001, "v".repeat(2_000));
    new EventEncoder(clock).encode(events, 1, (long) => found.push(long));
    await clock.turn();
    expect(found[0]?.pieces.length).toBe(4);
  });

  it("encodes a short event list synchronously and reuses the result", () => {
    const encoder = new EventEncoder(new VirtualClock());
    const events = eventsOf(3);
    const encoded = encoder.encode(events, 1, () => expect.unreachable());
    expect(encoder.encode(events, 1, () => expect.unreachable())).toBe(encoded);
    expect(encoded?.pieces[0]?.length).toBeGreaterThan(encodeWatchEvents([], 1).length);
  });
});
