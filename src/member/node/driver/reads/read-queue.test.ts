import { describe, expect, it } from "vitest";
import { EngineError } from "../../../../base/errors.ts";
import type { LogIndex, RequestId } from "../../../../base/ids.ts";
import type { WaitTimer } from "../metrics/latencies.ts";
import { follow, outcomeOf } from "../testing/outcome.ts";
import { VirtualClock } from "../testing/virtual-clock.ts";
import { TurnBudget } from "../turn-budget.ts";
import { Gauge } from "../waiter.ts";
import { ReadQueue } from "./read-queue.ts";
import { ReadScheduler } from "./read-scheduler.ts";

const at = (index: number) => index as LogIndex;
const id = (request: number) => request as RequestId;

/** Creates a queue, and a function that adds a read and records when it is served. */
function newQueue(requestsMax = 10, timer: WaitTimer = { nowMs: () => 0, ended: () => undefined }) {
  const clock = new VirtualClock();
  const budget = new TurnBudget(clock, 10);
  const gauge = new Gauge();
  const line = new ReadScheduler({ clock, budget, timer, isHeld: () => false });
  const queue = new ReadQueue(requestsMax, gauge, line, timer.nowMs);
  const served: string[] = [];
  const read = (name: string, deadlineMs = 1_000) =>
    follow(queue.add(() => served.push(name), deadlineMs, undefined).promise);
  return { queue, gauge, served, read };
}

describe("ReadQueue", () => {
  it("serves a batch only after its read index is applied locally", () => {
    const { queue, gauge, served, read } = newQueue();
    read("a");
    read("b");
    queue.ask(id(1));
    queue.confirmed(id(1), at(7), at(5));
    expect(served).toEqual([]);
    queue.applied(at(6));
    expect(served).toEqual([]);
    queue.applied(at(7));
    expect(served).toEqual(["a", "b"]);
    expect(gauge.count).toBe(0);
  });

  it("records one latency per batch, from its first read until the batch is served", () => {
    const ended: [number, number][] = [];
    let nowMs = 5;
    const { queue, read } = newQueue(1, {
      nowMs: () => nowMs,
      ended: (tookMs, count) => ended.push([tookMs, count]),
    });
    for (; nowMs < 8; nowMs += 1) read("a");
    queue.ask(id(1));
    queue.confirmed(id(1), at(7), at(7));
    expect(ended).toEqual([[3, 3]]);
  });

  it("does not add a read to a batch that has already requested its read index", () => {
    const { queue, served, read } = newQueue();
    read("early");
    queue.ask(id(1));
    read("late");
    queue.confirmed(id(1), at(3), at(3));
    expect(served).toEqual(["early"]);
    expect(queue.wantsIndex).toBe(true);
    queue.ask(id(2));
    queue.confirmed(id(2), at(4), at(4));
    expect(served).toEqual(["early", "late"]);
  });

  it("handles responses that arrive out of order", () => {
    const { queue, served, read } = newQueue();
    read("first");
    queue.ask(id(1));
    read("second");
    queue.ask(id(2));
    queue.confirmed(id(2), at(9), at(1));
    queue.confirmed(id(1), at(4), at(1));
    queue.applied(at(5));
    expect(served).toEqual(["first"]);
    queue.applied(at(9));
    expect(served).toEqual(["first", "second"]);
  });

  it("holds back new read index requests while requestsMax requests are in flight", () => {
    const { queue, read } = newQueue(1);
    read("a");
    queue.ask(id(1));
    read("b");
    expect(queue.wantsIndex).toBe(false);
    queue.confirmed(id(1), at(1), at(1));
    expect(queue.wantsIndex).toBe(true);
  });

  it("expires overdue reads at every stage and serves the rest", async () => {
    const { queue, served, read } = newQueue();
    const calls = [read("asked", 10), read("asked too", 30)];
    queue.ask(id(1));
    calls.push(read("open", 10));
    queue.expire(10, () => new EngineError("CLUSTER_UNAVAILABLE", "late"));
    queue.confirmed(id(1), at(1), at(1));
    queue.ask(id(2));
    queue.refused(id(2), new Error("no read is left to receive this error"));
    await new Promise((resolve) => setImmediate(resolve));
    expect(calls.map((call) => outcomeOf(call()))).toEqual([
      "CLUSTER_UNAVAILABLE rejected",
      "resolved",
      "CLUSTER_UNAVAILABLE rejected",
    ]);
    expect(served).toEqual(["asked too"]);
  });
});
