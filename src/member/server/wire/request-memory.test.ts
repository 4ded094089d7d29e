import { expect, it } from "vitest";
import { RequestMemory } from "./request-memory.ts";

it("evicts the newest calls of the connection that uses the most memory", () => {
  const evicted: string[] = [];
  const call = (name: string) => ({ evict: () => void evicted.push(name) });
  const memory = new RequestMemory(100, () => undefined);
  const [greedy, modest] = [memory.account(), memory.account()];
  greedy.set(call("oldest"), 70);
  greedy.set(call("older"), 10);
  greedy.set(call("newest"), 10);
  const last = call("modest");
  modest.set(last, 10);
  expect(evicted).toEqual([]);
  modest.set(last, 25);
  expect(evicted).toEqual(["newest", "older"]);
  modest.set(last, 0);
  expect(memory.bytes).toBe(70);
});

it("exempts one oversized message of a member, and evicts it for a newer one", () => {
  const evicted: string[] = [];
  const call = (name: string) => ({ evict: () => void evicted.push(name) });
  const memory = new RequestMemory(100, () => undefined);
  const [former, leader] = [call("former leader"), call("leader")];
  const account = memory.account();
  memory.account().set(call("client"), 90);
  account.set(former, 5);
  account.setOversized(former, 500);
  expect({ evicted, bytes: memory.bytes }).toEqual({ evicted: [], bytes: 590 });
  account.setOversized(leader, 300);
  account.set(former, 0);
  expect({ evicted, bytes: memory.bytes }).toEqual({ evicted: ["former leader"], bytes: 390 });
  account.set(leader, 0);
  expect(memory.bytes).toBe(90);
});
