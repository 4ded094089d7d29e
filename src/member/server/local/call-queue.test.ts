import { describe, expect, it } from "vitest";
import { nodeClock } from "../../../store/storage/node/node-clock.ts";
import { CallQueue } from "./call-queue.ts";

/** A queue whose calls stay in flight until the test answers them. */
function heldCalls(max: number) {
  const queue = new CallQueue(max, 60_000);
  const started: string[] = [];
  const answers = new Map<string, () => void>();
  const run = (name: string, options?: { signal: AbortSignal }) => {
    const call = () => {
      started.push(name);
      return new Promise<string>((resolve) => answers.set(name, () => resolve(name)));
    };
    return queue.run(call, 1, options);
  };
  return { run, started, answer: (name: string) => answers.get(name)?.() };
}

describe("CallQueue", () => {
  it("holds calls beyond its limit and starts them in order", async () => {
    const { run, started, answer } = heldCalls(2);
    const calls = ["a", "b", "c", "d"].map((name) => run(name));
    expect(started).toEqual(["a", "b"]);

    answer("a");
    await expect.poll(() => started).toEqual(["a", "b", "c"]);
    answer("b");
    await expect.poll(() => started).toEqual(["a", "b", "c", "d"]);
    answer("c");
    answer("d");
    expect(await Promise.all(calls)).toEqual(["a", "b", "c", "d"]);
  });

  it("does not count a takeover toward the default timeout of a queued call", async () => {
    const queue = new CallQueue(1, 5, () => nodeClock.nowMs());
    let answer = (): void => undefined;
    const run = (options?: { timeoutMs: number }) => queue.run(async () => "sent", 1, options);
    void queue.run(() => new Promise<void>((resolve) => (answer = resolve)), 1, undefined);
    const queued = run().catch((error: unknown) => error);
    await expect(run({ timeoutMs: 20 })).rejects.toMatchObject({ code: "RATE_LIMITED" });
    answer();
    expect(await queued).toBe("sent");
  });

  it("never sends a call that was aborted while queued", async () => {
    const { run, started, answer } = heldCalls(1);
    const controller = new AbortController();
    const calls = [run("a"), run("b", { signal: controller.signal }), run("c")];
    controller.abort();
    await expect(calls[1]).rejects.toThrow(/abort/i);

    answer("a");
    await expect.poll(() => started).toEqual(["a", "c"]);
    answer("c");
    expect(await calls[2]).toBe("c");
  });
});
