import { describe, expect, it } from "vitest";
import type { KvEvent } from "../../store/kv/history/kv-event.ts";
import { RecentEvents } from "./recent-events.ts";
import { encodeEvent } from "./watch-answers.ts";

const leases = { hasNoAliases: true, aliasOf: BigInt, idOf: () => 0 };

function overwrite(revision: number, bytes = 1): KvEvent {
  const value = { memory: new ArrayBuffer(bytes), from: 0, to: bytes };
  const record = { ...value, createRevision: 1, modRevision: revision, version: 2, lease: 0 };
  const previous = { ...record, modRevision: 1, version: 1 };
  return { revision, key: "k", record, previous };
}

describe("the cache of events shared by many watches", () => {
  it("encodes an event once and includes the previous value only on request", () => {
    const [events, event] = [new RecentEvents(), overwrite(2)];
    const first = events.encode(event, true, leases);
    expect(first).toEqual(encodeEvent(event, true, leases));
    expect(events.encode(event, true, leases)).toBe(first);
    expect(events.encode(event, false, leases)).toEqual(encodeEvent(event, false, leases));
  });

  it("skips large events, and evicts an event after 256 newer ones", () => {
    const [events, large, small] = [new RecentEvents(), overwrite(2, 4_096), overwrite(3)];
    expect(events.encode(large, true, leases)).not.toBe(events.encode(large, true, leases));
    const first = events.encode(small, true, leases);
    for (let at = 0; at < 256; at++) events.encode(overwrite(4 + at), true, leases);
    expect(events.encode(small, true, leases)).not.toBe(first);
  });
});
