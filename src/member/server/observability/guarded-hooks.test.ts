import { expect, it } from "vitest";
import type { Logger } from "../../../base/ports/logger.ts";
import { guardedHooks, guardedLogger } from "./guarded-hooks.ts";

it("counts lines as dropped when the user's logger throws or rejects", async () => {
  const lines: string[] = [];
  const logger: Logger = {
    linesDropped: 1,
    info: (line) => void lines.push(line),
    warn: () => {
      throw new Error("no room");
    },
    error: (async () => Promise.reject(new Error("no way"))) as () => void,
  };
  const guarded = guardedLogger(logger);
  guarded.info("a");
  guarded.warn("b");
  guarded.error("c");
  await expect.poll(() => guarded.linesDropped).toBe(3);
  expect(lines).toEqual(["a"]);
});

it("passes no second argument for a line without fields, which `console` would print", () => {
  const calls: unknown[][] = [];
  const write = (...call: unknown[]) => void calls.push(call);
  const guarded = guardedLogger({ info: write, warn: write, error: write });
  guarded.warn("a");
  guarded.warn("b", { node: 1 });
  expect(calls).toStrictEqual([["a"], ["b", { node: 1 }]]);
});

it("ignores an error thrown by the progress callback", () => {
  const { onProgress } = guardedHooks({
    onProgress: () => {
      throw new Error("no screen");
    },
  });
  expect(() => onProgress?.({ phase: "log", done: 0, total: 1, unit: "bytes" })).not.toThrow();
});
