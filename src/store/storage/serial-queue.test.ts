import { expect, it } from "vitest";
import { SerialQueue } from "./serial-queue.ts";

it("runs tasks in order, starts the first immediately, and queues tasks submitted by a running task", async () => {
  const turns = new SerialQueue();
  const seen: string[] = [];
  const task = (name: string, begin = (): void => undefined) =>
    turns.take(async () => {
      seen.push(`${name} begins`);
      begin();
      await Promise.resolve();
      seen.push(`${name} ends`);
    });
  let inner: Promise<void> | undefined;
  const first = task("first", () => {
    inner = task("inner");
  });
  const last = task("last");
  expect(seen).toEqual(["first begins"]);
  await Promise.all([first, last, inner]);
  const order = ["first", "inner", "last"].flatMap((name) => [`${name} begins`, `${name} ends`]);
  expect(seen).toEqual(order);
});

it("continues after a failed task and is idle once all tasks finish", async () => {
  const turns = new SerialQueue();
  const failed = turns.take(() => Promise.reject(new Error("full")));
  const next = turns.take(async () => "next");
  await expect(failed).rejects.toThrow("full");
  expect(await next).toBe("next");
  let hasBegun = false;
  await turns.take(async () => {
    hasBegun = true;
  });
  const later = turns.take(async () => {
    hasBegun = false;
  });
  expect(hasBegun).toBe(false);
  await later;
});
