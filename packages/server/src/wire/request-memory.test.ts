import { expect, it } from "vitest";
import { RequestMemory } from "./request-memory.js";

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
