// @group long
import { expect, it } from "vitest";
import { fuzzNode } from "./fuzz-node.ts";

const inputs = 600;

it(`a node serves a put after each of ${inputs} corrupted connections`, {
  timeout: 180_000,
}, async () => {
  const run = { seed: 1, from: 0, inputs, seconds: Number.POSITIVE_INFINITY };
  const { counts, served } = await fuzzNode(run);
  // Six layers on each of three HTTP/2 transports, and four on each of two HTTP/1.1 transports.
  expect(counts.size).toBe(26);
  // Inputs that all failed at the first parser would prove little.
  expect(served).toBeGreaterThan(inputs / 40);
});
