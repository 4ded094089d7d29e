import { expect, it } from "vitest";
import type { EndedAttempt } from "./claims.ts";
import { TrimPace } from "./queue-exchange.ts";

const ended = (kind: string, bytes: number, result?: string) =>
  ({ outcome: { kind, result }, claim: { job: { claim: { entry: { bytes } } } } }) as EndedAttempt;

it("trims a state once for every 16 small jobs", () => {
  const pace = new TrimPace();
  const trims = Array.from({ length: 40 }, (_, at) =>
    pace.due([ended("completed", 100)]).map((state) => `${state} ${at + 1}`),
  );
  expect(trims.flat()).toEqual(["completed 16", "completed 32"]);
});

it("trims after each large job", () => {
  expect(new TrimPace().due([ended("completed", 100), ended("failed", 65_536)])).toEqual([
    "failed",
  ]);
});

it("trims after each large result", () => {
  expect(new TrimPace().due([ended("completed", 100, "r".repeat(65_536))])).toEqual(["completed"]);
});
