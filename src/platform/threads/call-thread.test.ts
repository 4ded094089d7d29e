import { once } from "node:events";
import fs from "node:fs";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { scratch } from "../../../test/platform/scratch.ts";
import { type Call, CallThread } from "./call-thread.ts";

/** Starts a real thread, and resolves once it takes calls. */
async function startThread() {
  const failures: Error[] = [];
  let onEvent = (): void => undefined;
  const thread = new CallThread({
    onFree: () => onEvent(),
    onFailure(error) {
      failures.push(error);
      onEvent();
    },
  });
  onTestFinished(() => void (failures.length > 0 || thread.close()));
  const nextEvent = () =>
    new Promise<void>((resolve) => {
      onEvent = resolve;
    });
  const outcomes: unknown[] = [];
  const settle = (outcome: unknown) => void outcomes.push(outcome);
  const send = (name: string, args: unknown[], more?: Partial<Call>) =>
    thread.send({
      ...{ module: "fs", name, args, priority: "normal", resolve: settle, reject: settle },
      ...more,
    });
  await nextEvent();
  return { thread, failures, outcomes, send, nextEvent };
}

describe("a thread that dies", () => {
  it.each([
    { source: "process.exit()", cause: "the thread has exited" },
    { source: "throw new Error('broken')", cause: "broken" },
  ])("fails its call like a disk, and reports it ($source)", async ({ source, cause }) => {
    const { thread, failures, outcomes, send, nextEvent } = await startThread();
    // The thread evaluates a task's source at once, and so never gets to the call.
    thread.setTask(1, { source, data: 0 });
    send("stat", ["."]);
    await nextEvent();
    expect(failures).toMatchObject([{ message: cause }]);
    expect(outcomes).toMatchObject([
      { code: "EIO", message: `the thread died during stat: ${cause}`, cause: failures[0] },
    ]);
  });
});

describe("CallThread", () => {
  it("reports a death between two calls, and fails no call a second time", async () => {
    const { thread, failures, outcomes, send, nextEvent } = await startThread();
    send("exists", ["."]);
    await nextEvent();
    thread.setTask(1, { source: "process.exit()", data: 0 });
    await nextEvent();
    expect([failures.length, outcomes]).toEqual([1, [true]]);
  });

  it("transfers only the given range, in one call after another", async () => {
    const { thread, outcomes, send } = await startThread();
    const fd = fs.openSync(join(scratch(), "file"), "w+");
    onTestFinished(() => fs.closeSync(fd));
    const [source, target] = [Buffer.from("abcdef"), Buffer.from("........")];
    const durations: number[] = [];
    const speed = { wrote: (tookMs: number) => durations.push(tookMs) };
    for (const [name, args, more] of [
      ["write", [fd, source, 0, 6, 0], {}],
      ["write", [fd, source, 1, 2, 4], { speed }],
      ["read", [fd, target, 1, 6, 2], {}],
      ["read", [2 ** 30, target, 0, 1, 0], {}],
    ] as const) {
      send(name, [...args], more);
      thread.poll(60_000);
    }
    expect(outcomes).toMatchObject([6, 2, 4, { code: "EBADF", syscall: "read" }]);
    expect([`${source}`, `${target}`, durations.length]).toEqual(["abcdef", ".cdbc...", 1]);
  });

  it("takes the next call after one that cannot be sent", async () => {
    const { thread, outcomes, send } = await startThread();
    expect(() => send("exists", [() => undefined])).toThrow("could not be cloned");
    send("exists", ["."]);
    expect(() => send("exists", ["."])).toThrow("busy thread");
    expect(() => thread.close()).toThrow("during a call");
    thread.poll(60_000);
    expect(outcomes).toEqual([true]);
  });

  it("ends its thread when it is closed, and reports no failure", async () => {
    const started = once(process, "worker");
    const { thread, failures } = await startThread();
    const [worker] = await started;
    thread.close();
    await once(worker, "exit");
    expect(failures).toEqual([]);
  });
});
