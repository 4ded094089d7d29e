import { beforeEach, describe, expect, it } from "vitest";
import { EngineError } from "../../../../base/errors.ts";
import { Cancellation } from "../../../../base/timing/cancellation.ts";
import { VirtualClock } from "../../driver/testing/virtual-clock.ts";
import { type PendingRead, ReadThrottle } from "./read-throttle.ts";

let clock: VirtualClock;
let throttle: ReadThrottle;
let unread: number;
let hasRoom: boolean;
let served: number[];
let aborted: unknown[];
beforeEach(() => {
  clock = new VirtualClock();
  [unread, hasRoom, served, aborted] = [0, true, [], []];
  throttle = new ReadThrottle({
    clock,
    bytesMax: 100,
    unreadBytes: () => unread,
    hasRoom: () => hasRoom,
    serve: ({ operation }) => served.push(operation.id),
    onAborted: ({ operation }, error) => aborted.push([operation.id, (error as EngineError).code]),
  });
});

describe("Read flow control on an operation stream", () => {
  it("serves reads immediately while their results are small or already consumed", () => {
    const reads = Array.from({ length: 50 }, (_, at) => ask(at));
    expect(served).toHaveLength(50);
    expect(reads.map((read) => answer(read, 1))).not.toContain(false);
    unread = 0;
    ask(50);
    expect(served).toHaveLength(51);
  });

  it("reruns, one at a time, the reads whose results exceeded the limit on unread bytes", () => {
    const reads = [1, 2, 3, 4].map((id) => ask(id));
    expect(reads.map((read) => answer(read, 60))).toEqual([true, false, false, false]);
    throttle.next();
    expect(served).toEqual([1, 2, 3, 4]);
    const small = ask(5);
    unread = 0;
    throttle.next();
    expect(served).toEqual([1, 2, 3, 4, 2]);
    expect(answer(reads[1]!, 60)).toBe(true);
    unread = 0;
    throttle.next();
    expect(answer(reads[2]!, 60)).toBe(true);
    unread = 0;
    throttle.next();
    expect(answer(reads[3]!, 60)).toBe(true);
    unread = 0;
    throttle.next();
    expect(served).toEqual([1, 2, 3, 4, 2, 3, 4, 5]);
    expect(answer(small, 1)).toBe(true);
    expect(throttle.waiting).toBe(0);
  });

  it("sends an oversized result once all earlier results are consumed", () => {
    expect(answer(ask(1), 1_000)).toBe(true);
    const next = ask(2);
    expect(served).toEqual([1]);
    unread = 0;
    throttle.next();
    expect(answer(next, 1_000)).toBe(true);
  });

  it("applies the node-wide limit on unread bytes only to callers that have unread results", () => {
    hasRoom = false;
    const first = ask(1);
    expect(answer(first, 10)).toBe(true);
    ask(2);
    expect(served).toEqual([1]);
    unread = 0;
    throttle.next();
    expect(served).toEqual([1, 2]);
  });

  it("fails queued reads that time out or are canceled", async () => {
    answer(ask(1), 100);
    ask(2, 1_000);
    ask(3, 5_000);
    const canceled = ask(4, 0);
    ask(5, 0);
    canceled.signal.cancel(new EngineError("OUTCOME_UNKNOWN", "canceled"));
    await clock.advance(100);
    expect(aborted).toEqual([[4, "OUTCOME_UNKNOWN"]]);
    await clock.advance(1_000);
    expect(aborted.slice(1)).toEqual([[2, "CLUSTER_UNAVAILABLE"]]);
    expect(throttle.waiting).toBe(2);
    throttle.clear();
    expect(throttle.waiting).toBe(0);
    expect(clock.pending).toBe(0);
  });
});

function ask(id: number, timeoutMs = 0): PendingRead {
  const read: PendingRead = {
    operation: { kind: "read", id, timeoutMs, keys: [], policy: undefined },
    signal: new Cancellation(),
    sinceMs: clock.nowMs(),
    hasWaited: false,
    answerBytes: 0,
    expectedBytes: 0,
    isServed: false,
  };
  throttle.add(read);
  return read;
}

/** Offers a result of this size, which counts as unread if it is admitted. */
function answer(read: PendingRead, bytes: number): boolean {
  const admitted = throttle.admits(read, bytes);
  if (admitted) unread += bytes;
  return admitted;
}
