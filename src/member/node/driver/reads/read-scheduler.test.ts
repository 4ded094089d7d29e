import { describe, expect, it } from "vitest";
import { EngineError } from "../../../../base/errors.ts";
import { follow, outcomeOf } from "../testing/outcome.ts";
import { VirtualClock } from "../testing/virtual-clock.ts";
import { TurnBudget } from "../turn-budget.ts";
import { Gauge } from "../waiter.ts";
import { LongRead, PendingRead } from "./pending-read.ts";
import { ReadScheduler } from "./read-scheduler.ts";

/** Creates a scheduler with a 10 ms budget, and a function that builds a read of a given cost. */
function newScheduler() {
  const clock = new VirtualClock();
  const gauge = new Gauge();
  const state = { isHeld: false };
  const ended: [number, number][] = [];
  const scheduler = new ReadScheduler({
    clock,
    budget: new TurnBudget(clock, 10),
    timer: { nowMs: () => clock.nowMs(), ended: (tookMs, count) => ended.push([tookMs, count]) },
    isHeld: () => state.isHeld,
  });
  const served: unknown[] = [];
  const pending = (name: unknown, tookMs: number, deadlineMs = 1e9, signal?: AbortSignal) =>
    new PendingRead(
      gauge,
      deadlineMs,
      () => {
        clock.stall(tookMs);
        served.push(name);
        return name;
      },
      signal,
    );
  return { clock, gauge, state, line: scheduler, served, ended, pending };
}

const late = (): Error => new EngineError("CLUSTER_UNAVAILABLE", "late");

describe("ReadScheduler", () => {
  it("serves reads in order, as many per event-loop iteration as the budget allows", async () => {
    const { clock, line, served, pending } = newScheduler();
    const numbers = Array.from({ length: 20 }, (_, at) => at);
    const waiters = numbers.map((at) => pending(at, 4));
    line.push({ waiters, sinceMs: undefined, earliestMs: 1e9 });
    const turns: number[] = [];
    clock.defer(function turn() {
      turns.push(served.length);
      if (served.length < numbers.length) clock.defer(turn);
    });
    line.run();
    expect(served).toEqual([0, 1, 2]);
    await clock.advance(1_000);
    expect(served).toEqual(numbers);
    expect(turns.length).toBeGreaterThan(5);
  });

  it("serves a single read immediately", () => {
    const { line, served, pending } = newScheduler();
    line.add(pending("a", 0));
    line.run();
    expect(served).toEqual(["a"]);
    expect(line.isBusy).toBe(false);
  });

  it("interleaves the steps of a long read with other reads", async () => {
    const { clock, gauge, line, served, pending } = newScheduler();
    const steps = function* () {
      for (let part = 1; part < 5; part += 1) {
        clock.stall(9);
        served.push(part);
        yield;
      }
      return "whole";
    };
    const long = new PendingRead(gauge, 1e9, () => new LongRead(steps()), undefined);
    line.add(long);
    line.add(pending("short", 1));
    line.run();
    await clock.advance(1_000);
    expect(served).toEqual([1, "short", 2, 3, 4]);
    expect(await long.promise).toBe("whole");
    expect(gauge.count).toBe(0);
  });

  it("finishes the oldest long read before continuing the other long reads", async () => {
    const { clock, gauge, line, served } = newScheduler();
    const parts = function* (name: string) {
      for (let part = 1; part < 4; part += 1) {
        clock.stall(9);
        yield;
      }
      served.push(name);
    };
    for (const name of ["a", "b", "c"]) {
      const read = new PendingRead(gauge, 1e9, () => new LongRead(parts(name)), undefined);
      follow(read.promise);
      line.add(read);
    }
    line.run();
    await clock.advanceUntil(() => served.length > 0);
    expect([served, gauge.count]).toEqual([["a"], 2]);
    line.failAll(new EngineError("CLOSED", "closed"));
    expect([line.isBusy, gauge.count]).toEqual([false, 0]);
  });

  it("holds the view of a long read until the read ends, in any way", async () => {
    const { clock, gauge, line } = newScheduler();
    const held = new Set<string>();
    const abort = new AbortController();
    const parts = function* (name: string) {
      for (let part = 0; part < 10; part += 1) yield clock.stall(11);
      if (name === "throws") throw new Error(name);
    };
    for (const name of ["finishes", "throws", "aborted", "closed"]) {
      const hold = () => {
        held.add(name);
        return () => void held.delete(name);
      };
      const signal = name === "aborted" ? abort.signal : undefined;
      const read = new PendingRead(gauge, 1e9, () => new LongRead(parts(name), hold), signal);
      follow(read.promise);
      line.add(read);
    }
    line.run();
    await clock.advanceUntil(() => gauge.count === 3);
    expect([...held]).toEqual(["throws", "aborted", "closed"]);
    abort.abort();
    await clock.advanceUntil(() => !held.has("aborted"));
    expect([...held]).toEqual(["closed"]);
    line.failAll(new EngineError("CLOSED", "closed"));
    expect([...held]).toEqual([]);
  });

  it("fails queued reads on timeout, abort and close without serving them", async () => {
    const { clock, gauge, line, served, pending } = newScheduler();
    const abort = new AbortController();
    const waiters = [
      pending("long", 50),
      pending("due", 1, clock.nowMs() + 20),
      pending("aborted", 1, 1e9, abort.signal),
      pending("left", 1),
    ];
    const calls = waiters.map((waiter) => follow(waiter.promise));
    line.push({ waiters, sinceMs: undefined, earliestMs: clock.nowMs() + 20 });
    line.run();
    line.expire(clock.nowMs(), late);
    abort.abort("enough");
    line.failAll(new EngineError("CLOSED", "closed"));
    await clock.advance(100);
    expect(served).toEqual(["long"]);
    expect(gauge.count).toBe(0);
    expect(calls.slice(1).map((call) => outcomeOf(call()))).toEqual([
      "CLUSTER_UNAVAILABLE rejected",
      "threw",
      "CLOSED rejected",
    ]);
  });

  it("serves nothing while a command is partly applied", () => {
    const { state, line, served, pending } = newScheduler();
    state.isHeld = true;
    line.add(pending("a", 0));
    line.run();
    expect([served, line.isBusy]).toEqual([[], true]);
    state.isHeld = false;
    line.run();
    expect(served).toEqual(["a"]);
  });

  it("records one latency per batch, when the batch's last read is served", async () => {
    const { clock, line, ended, pending } = newScheduler();
    const waiters = [0, 1, 2, 3].map((at) => pending(at, 5));
    line.push({ waiters, sinceMs: clock.nowMs(), earliestMs: 1e9 });
    line.run();
    expect(ended).toEqual([]);
    await clock.advance(100);
    expect(ended).toEqual([[15, 4]]);
  });
});
