import { beforeEach, describe, expect, it } from "vitest";
import { VirtualClock } from "../../../node/src/driver/testing/virtual-clock.js";
import { ReconnectPace } from "./reconnect-pace.js";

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
  it("begins by chance and gives each address its turn", () => {
    expect(next(8)).toEqual(["b:1", "c:1", "d:1", "a:1", "b:1", "c:1", "d:1", "a:1"]);
  });

  it("goes on where there is a connection, and to all others if that is of no use", () => {
    connected = ["a:1", "d:1"];
    expect(next(5)).toEqual(["b:1", "d:1", "a:1", "c:1", "d:1"]);
  });

  it("begins anew with the connected ones when a stream that has lived for long breaks", async () => {
    connected = ["a:1", "d:1"];
    next(2);
    pace.reached();
    await clock.advance(1_000);
    pace.lost();
    expect(next(2)).toEqual(["a:1", "d:1"]);
  });

  it("has no other address than the only one", () => {
    expect([pace.nextAddress(["a:1"]), pace.nextAddress(["a:1"])]).toEqual(["a:1", "a:1"]);
  });
});
