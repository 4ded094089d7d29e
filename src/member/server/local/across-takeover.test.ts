import { expect, it } from "vitest";
import { EngineError } from "../../../base/errors.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import { acrossTakeover } from "./across-takeover.ts";
import { SlowCalls } from "./slow-calls.ts";

it.each([
  { name: "its caller was blocked", calls: 4 },
  { name: "only the host was silent", tookMs: 2_000, calls: 1 },
  { name: "it has a timeout of its own", options: { timeoutMs: 100 }, calls: 1 },
  { name: "its outcome is unknown", code: "OUTCOME_UNKNOWN" as const, calls: 1 },
])("makes a call $calls times if $name", async ({ tookMs = 20_000, options, code, calls }) => {
  let count = 0;
  // A call that a socket's event has ended precedes the overdue timer by a turn of the event loop.
  const setTimer = (_: number, fire: () => void) => setImmediate(() => setImmediate(fire));
  const slowCalls = new SlowCalls({ nowMs: () => count * tookMs, setTimer } as unknown as Clock);
  const error = new EngineError(code ?? "CLUSTER_UNAVAILABLE", "timed out");
  const call = async () => {
    slowCalls.enter(() => undefined);
    count += 1;
    throw error;
  };
  await expect(acrossTakeover(call, options, () => 0, slowCalls)).rejects.toBe(error);
  expect(count).toBe(calls);
});
