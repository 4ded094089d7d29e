import { describe, expect, it } from "vitest";
import type { Clock } from "../../base/ports/clock.ts";
import { LeaderSearch } from "./leader-search.ts";

/** A clock that advances only on request. */
class ManualClock implements Clock {
  #nowMs = 0;
  #timers: { readonly atMs: number; readonly callback: () => void }[] = [];

  nowMs(): number {
    return this.#nowMs;
  }

  wallMs(): number {
    return this.#nowMs;
  }

  setTimer(delayMs: number, callback: () => void) {
    const timer = { atMs: this.#nowMs + delayMs, callback };
    this.#timers.push(timer);
    const cancel = (): void => {
      this.#timers = this.#timers.filter((other) => other !== timer);
    };
    return { cancel };
  }

  defer(callback: () => void): void {
    this.setTimer(0, callback);
  }

  async advance(milliseconds: number): Promise<void> {
    this.#nowMs += milliseconds;
    for (const timer of this.#timers.filter(({ atMs }) => atMs <= this.#nowMs)) timer.callback();
    await new Promise((resolve) => setImmediate(resolve));
  }

  get timers(): number {
    return this.#timers.length;
  }
}

function arrange() {
  const clock = new ManualClock();
  const search = new LeaderSearch(clock);
  const ended: string[] = [];
  const wait = (name: string, delayMs: number, signal?: AbortSignal): void => {
    search.wait(delayMs, signal).then(
      () => ended.push(name),
      (error: Error) => ended.push(`${name}: ${error.message}`),
    );
  };
  return { clock, search, ended, wait };
}

describe("LeaderSearch", () => {
  it("lets one call retry early while the others wait for their full backoff", async () => {
    const { clock, ended, wait } = arrange();
    wait("first", 500);
    wait("second", 500);
    await clock.advance(100);
    expect(ended).toEqual(["first"]);
    wait("first", 500);
    await clock.advance(100);
    expect(ended).toEqual(["first", "first"]);
    await clock.advance(300);
    expect(ended).toEqual(["first", "first", "second"]);
  });

  it("does not shorten an already short backoff", async () => {
    const { clock, ended, wait } = arrange();
    wait("first", 15);
    await clock.advance(14);
    expect(ended).toEqual([]);
    await clock.advance(1);
    expect(ended).toEqual(["first"]);
  });

  it("lets one call retry every 20 ms when the caller marks its attempts as cheap", async () => {
    const { clock, search, ended } = arrange();
    for (const name of ["first", "second"]) {
      void search.wait(500, undefined, true).then(() => ended.push(name));
    }
    await clock.advance(20);
    expect(ended).toEqual(["first"]);
  });

  it("lets only a few of many calls keep probing a local socket", async () => {
    const { clock, search, ended } = arrange();
    for (let count = 0; count < 1_000; count++)
      void search.wait(100, undefined, true, 5_000).then(() => ended.push("call"));
    await clock.advance(1_999);
    expect(ended).toHaveLength(32);
    await clock.advance(1);
    expect(ended).toHaveLength(1_000);
  });

  it("wakes all calls when one succeeds, and leaves no timers", async () => {
    const { clock, search, ended, wait } = arrange();
    wait("first", 500);
    wait("second", 500);
    search.found();
    await clock.advance(0);
    expect(ended).toEqual(["first", "second"]);
    expect(clock.timers).toBe(0);
  });

  it("rejects with the abort reason and lets another call take over probing for the leader", async () => {
    const { clock, ended, wait } = arrange();
    const abort = new AbortController();
    wait("first", 500, abort.signal);
    abort.abort(new Error("enough"));
    await clock.advance(0);
    expect(ended).toEqual(["first: enough"]);
    expect(clock.timers).toBe(0);
    wait("second", 500);
    await clock.advance(100);
    expect(ended).toEqual(["first: enough", "second"]);
  });
});
