import { Writable } from "node:stream";
import { describe, expect, it } from "vitest";
import { capture } from "../../test/host/captured-io.ts";
import { cliLogger } from "./cli-logger.ts";
import { type LogGap, LogSink } from "./log-sink.ts";

/** A stream that consumes lines only on request. */
class SlowReader extends Writable {
  readonly taken: string[] = [];
  #waiting: (() => void) | undefined;

  constructor() {
    super({ highWaterMark: 10, decodeStrings: false });
  }

  override _write(line: string, _encoding: string, done: () => void): void {
    this.#waiting = () => {
      this.taken.push(line);
      done();
    };
  }

  async takeAll(): Promise<void> {
    while (this.writableLength > 0) {
      this.#waiting?.();
      await new Promise((resolve) => setImmediate(resolve));
    }
  }
}

describe("LogSink", () => {
  it("buffers lines up to the limit, then drops the rest and reports the gap once", async () => {
    const reader = new SlowReader();
    const gaps: LogGap[] = [];
    const sink = new LogSink(reader, { bytesMax: 30, onGapEnd: (gap) => gaps.push(gap) });
    for (let n = 0; n < 8; n++) sink.write(`line ${n} …\n`);
    expect(sink.dropped).toBe(4);
    expect(gaps).toEqual([]);
    await reader.takeAll();
    expect(reader.taken).toEqual([0, 1, 2, 3].map((n) => `line ${n} …\n`));
    expect(gaps).toEqual([{ lines: 4, durationMs: expect.any(Number) }]);
    sink.write("again\n");
    await reader.takeAll();
    expect(reader.taken.at(-1)).toBe("again\n");
    expect(sink.dropped).toBe(4);
  });
});

describe("cliLogger", () => {
  it.each([undefined, "info", "error"] as const)(
    "reports dropped lines (level %s)",
    async (level) => {
      const reader = new SlowReader();
      const logger = cliLogger(level, { ...capture().io, log: reader });
      const line = "x".repeat(64 * 1024);
      for (let n = 0; n < 20; n++) logger[level === "error" ? "error" : "warn"](line);
      expect(logger.linesDropped).toBe(4);
      await reader.takeAll();
      expect(reader.taken.at(-1)).toMatch(
        /dropped 4 log lines because the log was not read for \d/,
      );
      expect(reader.taken).toHaveLength(17);
    },
  );

  it("logs an error's type, message and stack", async () => {
    const reader = new SlowReader();
    const logger = cliLogger("error", { ...capture().io, log: reader });
    logger.error("answering failed", { error: new TypeError("no headers") });
    await reader.takeAll();
    const [line = ""] = reader.taken;
    expect(JSON.parse(line)).toMatchObject({
      msg: "answering failed",
      error: { type: "TypeError", message: "no headers", stack: expect.stringContaining("at ") },
    });
  });
});
