import { EventEmitter } from "node:events";
import type { ServerResponse } from "node:http";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { realTime } from "../../base/timing/real-time.ts";
import { EventStream } from "./event-stream.ts";

/** A fake response that either accepts writes or signals backpressure. */
class Reader extends EventEmitter {
  takes = true;
  readonly written: string[] = [];
  destroyed = false;
  headers: Readonly<Record<string, unknown>> = {};
  readonly writeHead = (_status: number, headers: typeof this.headers): this => {
    this.headers = headers;
    return this;
  };
  readonly flushHeaders = (): void => undefined;

  write(text: string): boolean {
    this.written.push(text);
    return this.takes;
  }

  end(): void {
    this.emit("close");
  }

  destroy(): void {
    this.destroyed = true;
    this.emit("close");
  }
}

describe("EventStream", () => {
  beforeEach(() => {
    vi.useFakeTimers();
    // `realTime` ignores fake timers unless it is pointed at them.
    vi.spyOn(realTime, "setInterval").mockImplementation((run, ms) => setInterval(run, ms));
    vi.spyOn(realTime, "clearInterval").mockImplementation((timer) =>
      clearInterval(timer as NodeJS.Timeout),
    );
  });

  afterEach(() => {
    vi.restoreAllMocks();
    vi.useRealTimers();
  });

  it("disables proxy buffering", () => {
    const reader = new Reader();
    new EventStream(reader as unknown as ServerResponse).close();
    expect(reader.headers["x-accel-buffering"]).toBe("no");
  });

  it("reports backpressure and disconnects a client that stops reading", () => {
    const reader = new Reader();
    const stream = new EventStream(reader as unknown as ServerResponse);
    stream.send("sample", { text: "a\nb" });
    expect(reader.written).toEqual(['event: sample\ndata: {"text":"a\\nb"}\n\n']);
    reader.takes = false;
    stream.send("sample", 1);
    expect(stream.isReady).toBe(false);
    vi.advanceTimersByTime(15_000);
    reader.takes = true;
    reader.emit("drain");
    expect(stream.isReady).toBe(true);
    vi.advanceTimersByTime(15_000);
    expect([reader.written.at(-1), reader.destroyed]).toEqual([":\n\n", false]);
    reader.takes = false;
    stream.send("sample", 2);
    vi.advanceTimersByTime(30_000);
    expect([reader.destroyed, stream.over.aborted]).toEqual([true, true]);
    expect(vi.getTimerCount()).toBe(0);
  });
});
