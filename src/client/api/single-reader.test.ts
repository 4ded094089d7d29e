import { getEventListeners } from "node:events";
import { describe, expect, it } from "vitest";
import { SingleReader, type StreamOwner } from "./single-reader.ts";

class Numbers extends SingleReader<number> {
  readonly released: unknown[] = [];
  readonly #buffer: number[] = [];

  constructor(signal?: AbortSignal, owner?: StreamOwner) {
    super("stream", signal, owner);
    this.open();
  }

  push(value: number): void {
    this.#buffer.push(value);
    this.wake();
  }

  fail(error: unknown): void {
    this.end(error);
  }

  protected take() {
    const value = this.#buffer.shift();
    return value === undefined ? undefined : { done: false as const, value };
  }

  protected release(error: unknown): void {
    this.released.push(error);
  }
}

const done = { done: true, value: undefined };
const error = new Error("lost");

describe("SingleReader", () => {
  it("delivers buffered items, then throws once, then is done", async () => {
    const numbers = new Numbers();
    numbers.push(1);
    numbers.fail(error);
    numbers.fail(new Error("later"));
    expect(await numbers.next()).toEqual({ done: false, value: 1 });
    await expect(numbers.next()).rejects.toBe(error);
    expect(await numbers.next()).toEqual(done);
    expect(numbers.released).toEqual([error]);
  });

  it("drops buffered items and the error when it is closed", async () => {
    const numbers = new Numbers();
    numbers.push(1);
    numbers.fail(error);
    await numbers.return();
    expect(await numbers.next()).toEqual(done);
  });

  it("drops buffered items and releases at once when the signal aborts", async () => {
    const abort = new AbortController();
    const numbers = new Numbers(abort.signal);
    numbers.push(1);
    abort.abort(error);
    expect(numbers.released).toEqual([error]);
    await expect(numbers.next()).rejects.toBe(error);
  });

  it("refuses a second consumer without disturbing the first", async () => {
    const numbers = new Numbers();
    const first = numbers[Symbol.asyncIterator]().next();
    expect(() => numbers[Symbol.asyncIterator]()).toThrow("only one consumer");
    await expect(numbers.next()).rejects.toMatchObject({ code: "INVALID_REQUEST" });
    numbers.push(1);
    expect(await first).toEqual({ done: false, value: 1 });
  });

  it("holds its owner and its signal only while it runs", async () => {
    const { signal } = new AbortController();
    let holds = 0;
    const keepAlive = { enter: () => holds++, leave: () => holds-- };
    const streams = new Set<Numbers>();
    const numbers = new Numbers(signal, { streams, keepAlive });
    const pending = numbers.next();
    expect([holds, streams.size, getEventListeners(signal, "abort").length]).toEqual([1, 1, 1]);
    numbers.close();
    expect(await pending).toEqual(done);
    expect([holds, streams.size, getEventListeners(signal, "abort").length]).toEqual([0, 0, 0]);
  });

  it("lets its owner explain the end, but never replaces an abort reason", async () => {
    const owner = { explain: () => error };
    const ended = new Numbers(undefined, owner);
    ended.fail(undefined);
    await expect(ended.next()).rejects.toBe(error);
    await expect(new Numbers(AbortSignal.abort("mine"), owner).next()).rejects.toBe("mine");
  });
});
