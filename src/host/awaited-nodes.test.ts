import { expect, it } from "vitest";
import { keepWhileAwaited } from "./awaited-nodes.ts";

it("keeps the process alive while a node has calls in flight", async () => {
  const kept: Promise<unknown>[] = [];
  const during = <T>(promise: Promise<T>): Promise<T> => {
    kept.push(promise);
    return promise;
  };
  let end: (error: undefined) => void = () => undefined;
  const closed = new Promise<undefined>((resolve) => {
    end = resolve;
  });
  const settled = Promise.resolve();
  const node = { isIdle: true, settled: () => settled, closed };
  keepWhileAwaited(node, { during });
  process.emit("beforeExit", 0);
  expect(kept).toEqual([]);
  node.isIdle = false;
  process.emit("beforeExit", 0);
  expect(kept).toEqual([settled]);
  const listeners = process.listenerCount("beforeExit");
  end(undefined);
  await closed;
  expect(process.listenerCount("beforeExit")).toBe(listeners - 1);
});
