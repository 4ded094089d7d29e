import { beforeEach, describe, expect, it } from "vitest";
import type { SessionResult } from "../../../../wire/codec/session-message.ts";
import { decodeSessionResponse } from "../../../../wire/codec/session-response-decoder.ts";
import { sessionValueSize } from "../../../../wire/codec/session-response-encoder.ts";
import { Slab } from "../../../../wire/codec/slab.ts";
import { LongResult } from "./long-result.ts";
import { Outbox, responseBytesMax } from "./outbox.ts";

const unsentBytesMax = 2 * responseBytesMax;
const value = new Uint8Array(100_000);

let written: Uint8Array[];
let taken: (() => void)[];
let answered: number[];
let behind: boolean[];
let unanswered: number;
let outbox: Outbox;

beforeEach(() => {
  [written, taken, answered, behind] = [[], [], [], []];
  unanswered = Number.POSITIVE_INFINITY;
  outbox = new Outbox({
    clock: { defer: setImmediate, soon: queueMicrotask },
    unsentBytesMax,
    write: (bytes, done) => {
      written.push(bytes);
      taken.push(done);
    },
    unanswered: () => unanswered,
    answered: (id) => answered.push(id),
    changed: () => undefined,
    behind: (isBehind) => behind.push(isBehind),
  });
});

describe("Outbox", () => {
  it("batches the results of one event-loop iteration into one message", async () => {
    for (let id = 1; id <= 1_000; id += 1) outbox.add(write(id));
    expect(written).toEqual([]);
    await turn();
    expect(written).toHaveLength(1);
    expect(ids()).toEqual(answered);
    expect(answered).toHaveLength(1_000);
    expect(outbox.isEmpty).toBe(true);
  });

  it("sends the last outstanding result without waiting for the next iteration", async () => {
    unanswered = 2;
    outbox.add(write(1));
    await Promise.resolve();
    expect(written).toEqual([]);
    outbox.add(write(2));
    await Promise.resolve();
    expect(written).toHaveLength(1);
    expect(answered).toEqual([1, 2]);
  });

  it("stops writing at its buffer limit while the connection is stalled", async () => {
    outbox.addLong(listOf(Array(100).fill(value)));
    expect(outbox.unreadBytes).toBeGreaterThan(100 * value.length);
    await turn();
    const sum = (): number => written.reduce((bytes, message) => bytes + message.length, 0);
    expect(sum()).toBeGreaterThanOrEqual(unsentBytesMax - value.length);
    expect(sum()).toBeLessThan(unsentBytesMax + responseBytesMax);
    expect(behind).toEqual([true]);
    expect(answered).toEqual([]);
    while (taken.length > 0) taken.shift()?.();
    expect(behind).toEqual([true, false]);
    expect(answered).toEqual([1]);
    expect(outbox.unreadBytes).toBe(0);
    expect(ids().every((id) => id === 1)).toBe(true);
    expect(Math.max(...written.map((message) => message.length))).toBeLessThan(responseBytesMax);
  });

  it("sends a single value that exceeds the target message size", async () => {
    const large = new Uint8Array(3 * responseBytesMax);
    outbox.addLong(listOf([value, large, value]));
    await turn();
    while (taken.length > 0) taken.shift()?.();
    expect(written.map((message) => message.length > large.length)).toEqual([false, true, false]);
    expect(answered).toEqual([1]);
  });

  it("sends nothing after it is closed", async () => {
    outbox.add(write(1));
    outbox.close();
    outbox.add(write(2));
    await turn();
    expect(written).toEqual([]);
    expect(outbox.isEmpty).toBe(true);
  });
});

function listOf(elements: readonly Uint8Array[]): LongResult {
  const bytes = elements.reduce((sum, element) => sum + sessionValueSize(element), 0);
  return new LongResult(1, { kind: "read", elements }, bytes);
}

function write(id: number): SessionResult {
  return { kind: "write", id, succeeded: true, revision: id, existed: false };
}

function ids(): number[] {
  const slab = new Slab();
  return written.flatMap((bytes) => decodeSessionResponse(bytes, slab).results.map(({ id }) => id));
}

function turn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}
