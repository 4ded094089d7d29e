import { describe, expect, it, onTestFinished } from "vitest";
import { type Call, CallThread } from "./call-thread.js";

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
