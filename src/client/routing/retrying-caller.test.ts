import { expect, it } from "vitest";
import { VirtualClock } from "../../member/node/driver/testing/virtual-clock.ts";
import type { ClientTransport } from "../protocol/client-transport.ts";
import { LeaderCache } from "./leader-cache.ts";
import { RetryingCaller } from "./retrying-caller.ts";

it("stops retrying calls that have no timeout a few seconds after the client closes", async () => {
  const clock = new VirtualClock();
  const failure = { kind: "unreachable", message: "connection refused" } as const;
  const transport = {
    call: async () => ({ kind: "failed", failure }),
  } as unknown as ClientTransport;
  const caller = new RetryingCaller({
    transport,
    cache: new LeaderCache(["a:1"], 0),
    clock,
    random: { next: () => 0.5 },
    timeoutMs: Number.POSITIVE_INFINITY,
    callsInFlightMax: 10,
  });
  const ended: unknown[] = [];
  const operation = { kind: "read", route: "any", request: { kind: "metadata" } } as const;
  caller.run(operation).catch((error: unknown) => ended.push(error));
  await clock.advance(60_000);
  void caller.drain().then(() => ended.push("drained"));
  await clock.advance(4_000);
  expect(ended).toEqual([]);
  await clock.advance(2_000);
  expect(ended).toMatchObject(["drained", { code: "CONNECTION_TIMEOUT" }]);
});

it.each([
  { name: "four times a second", timeoutMs: 5_000, attemptsMs: [0, 250, 500], attempts: 5 },
  {
    name: "often enough to meet its deadline",
    timeoutMs: 200,
    attemptsMs: [0, 100, 150],
    attempts: 4,
  },
])("retries a call $name while it waits for retryNow to be called", async (given) => {
  const clock = new VirtualClock();
  const beganMs = clock.nowMs();
  const attemptsMs: number[] = [];
  const call = async () => {
    attemptsMs.push(clock.nowMs() - beganMs);
    return { kind: "failed", failure: { kind: "unreachable", message: "connection refused" } };
  };
  const caller = new RetryingCaller({
    transport: { call } as unknown as ClientTransport,
    cache: new LeaderCache(["unix:node"], 0),
    clock,
    random: { next: () => 0 },
    timeoutMs: given.timeoutMs,
    callsInFlightMax: 10,
  });
  caller.expectRetry();
  const operation = { kind: "read", route: "any", request: { kind: "metadata" } } as const;
  const ended = caller.run(operation).catch((error: unknown) => error);
  await clock.advance(given.attemptsMs.at(-1)! + 1);
  expect(attemptsMs).toEqual(given.attemptsMs);
  caller.retryNow();
  await clock.advance(1);
  expect(attemptsMs).toHaveLength(4);
  await clock.advance(20);
  expect(attemptsMs.length).toBe(given.attempts);
  await clock.advance(given.timeoutMs);
  expect(await ended).toMatchObject({ code: "CONNECTION_TIMEOUT", outcome: "rejected" });
});

it.each([
  { addresses: ["a:1", "b:1"], ends: { revision: 7 } },
  { addresses: ["a:1"], ends: { code: "NODE_REMOVED" } },
  { addresses: ["b:1"], options: { pin: { address: "a:1" } }, ends: { revision: 7 } },
])("takes a write from a removed member to another, if any ($addresses)", async (given) => {
  const clock = new VirtualClock();
  const call = async (address: string) =>
    address === "a:1"
      ? { kind: "failed", failure: { kind: "refused", code: "NODE_REMOVED", message: "removed" } }
      : { kind: "answered", result: { revision: 7 } };
  const caller = new RetryingCaller({
    transport: { call } as unknown as ClientTransport,
    cache: new LeaderCache(given.addresses, 0),
    clock,
    random: { next: () => 0 },
    timeoutMs: 5_000,
    callsInFlightMax: 10,
  });
  const request = { kind: "write", command: new Uint8Array(1) } as const;
  const write = { kind: "write", route: "leader", request } as const;
  const ended = caller.run(write, given.options).catch((error) => error);
  await clock.advance(1_000);
  expect(await ended).toMatchObject(given.ends);
});
