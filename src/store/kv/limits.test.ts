import { describe, expect, it } from "vitest";
import { isEngineError } from "../../base/errors.ts";
import { KvStateMachine } from "./kv-state-machine.ts";
import { KV_LIMITS_DEFAULTS, type KvLimits, resolveKvLimits } from "./limits.ts";
import { MemoryQuota } from "./room/memory-quota.ts";

describe("resolveKvLimits", () => {
  it("fills in the defaults and freezes the result", () => {
    expect(resolveKvLimits()).toEqual(KV_LIMITS_DEFAULTS);
    expect(resolveKvLimits({ keyBytesMax: 10 })).toEqual({
      ...KV_LIMITS_DEFAULTS,
      keyBytesMax: 10,
    });
    expect(Object.isFrozen(resolveKvLimits())).toBe(true);
    expect(Object.isFrozen(KV_LIMITS_DEFAULTS)).toBe(true);
  });

  it("limits the history to a quarter of the memory quota", () => {
    const roomOf = (totalBytes: number) => new MemoryQuota({ heapBytes: 1, totalBytes });
    const { historyBytesMax } = KV_LIMITS_DEFAULTS;
    expect(resolveKvLimits({ room: roomOf(1_000_000) }).historyBytesMax).toBe(250_000);
    expect(resolveKvLimits({ room: roomOf(1) }).historyBytesMax).toBe(1_024);
    const limits = resolveKvLimits({ room: roomOf(2 ** 40) });
    expect(limits.historyBytesMax).toBe(historyBytesMax);
    // The leader's limit applies to all members, so the smallest member quota counts.
    limits.room?.shareWith([{ heapBytes: 1, totalBytes: 1_000_000 }]);
    expect(limits.historyBytesMax).toBe(250_000);
  });

  it.each<Partial<KvLimits>>([
    { keyBytesMax: 1 },
    { keyBytesMax: 65_536 },
    { valueBytesMax: 0 },
    { valueBytesMax: 2 ** 30 },
    { keysMax: 1 },
    { keysMax: 2 ** 48 },
  ])("accepts the boundary value %o", (limits) => {
    expect(resolveKvLimits(limits)).toMatchObject(limits);
  });

  it.each<Partial<KvLimits>>([
    { keyBytesMax: 0 },
    { keyBytesMax: 65_537 },
    { keyBytesMax: 1.5 },
    { valueBytesMax: -1 },
    { valueBytesMax: 2 ** 30 + 1 },
    { valueBytesMax: Number.NaN },
    { keysMax: 0 },
    { keysMax: 2 ** 48 + 1 },
    { keysMax: "9" as unknown as number },
    { valueBytesMaximum: 3 } as Partial<KvLimits>,
  ])("rejects %o and names the field", (limits) => {
    expect(() => resolveKvLimits(limits)).toThrow(Object.keys(limits)[0]);
    expect(() => new KvStateMachine(limits)).toThrow(Object.keys(limits)[0]);
  });

  it("lists every invalid field in one INVALID_REQUEST", () => {
    let error: unknown;
    try {
      resolveKvLimits({ keyBytesMax: 0, valueBytesMax: -1, keysMax: 5 });
    } catch (caught) {
      error = caught;
    }
    expect(isEngineError(error, "INVALID_REQUEST")).toBe(true);
    expect(String(error)).toMatch(/keyBytesMax.*1 to 65536, got 0; valueBytesMax.*got -1$/);
  });
});
