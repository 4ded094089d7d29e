import { createHook } from "node:async_hooks";
import { expect, it, onTestFinished } from "vitest";
import { World } from "./world.ts";

async function stackOfAnEvent() {
  const world = new World();
  let stack: string | undefined;
  world.schedule(1, () => (stack = new Error("failed").stack));
  await world.run(2);
  return stack;
}

it("runs events on the same stack, whether or not the process tracks async context", async () => {
  const before = await stackOfAnEvent();
  expect(before).toContain("runEvents");
  const hook = createHook({ before: () => undefined }).enable();
  onTestFinished(() => void hook.disable());
  expect(await stackOfAnEvent()).toBe(before);
});
