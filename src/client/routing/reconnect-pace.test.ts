import { beforeEach, describe, expect, it } from "vitest";
import { VirtualClock } from "../../member/node/driver/testing/virtual-clock.ts";
import { ReconnectPace } from "./reconnect-pace.ts";

const addresses = ["a:1", "b:1", "c:1", "d:1"];
let clock: VirtualClock;
let connected: string[];
let pace: ReconnectPace;

beforeEach(() => {
  clock = new VirtualClock();
  connected = [];
  const transport = { isConnected: (address: string) => connected.includes(address) };
  const random = { next: () => 0.3 };
  pace = new ReconnectPace({ transport, clock, random, timeoutMs: 5_000 });
});

const next = (count: number): string[] =>
  Array.from({ length: count }, () => pace.nextAddress(addresses));

describe("ReconnectPace", () => {
  it("starts at a random address and then cycles through all of them", () => {
    expect(next(8)).toEqual(["b:1", "c:1", "d:1", "a:1", "b:1", "c:1", "d:1", "a:1"]);
  });

  it("tries connected addresses first, then the rest", () => {
    connected = ["a:1", "d:1"];
    expect(next(5)).toEqual(["b:1", "d:1", "a:1", "c:1", "d:1"]);
  });

  it("restarts with the connected addresses when a long-lived stream breaks", async () => {
    connected = ["a:1", "d:1"];
    next(2);
    pace.reached();
    await clock.advance(1_000);
    pace.lost();
    expect(next(2)).toEqual(["a:1", "d:1"]);
  });

  it("keeps returning the same address if there is only one", () => {
    expect([pace.nextAddress(["a:1"]), pace.nextAddress(["a:1"])]).toEqual(["a:1", "a:1"]);
  });
});
