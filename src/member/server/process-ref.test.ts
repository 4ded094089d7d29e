import { describe, expect, it } from "vitest";
import { ProcessRef } from "./process-ref.ts";

/** Counts the timers that keep this process alive. */
function timers(): number {
  return process.getActiveResourcesInfo().filter((kind) => kind === "Timeout").length;
}

describe("ProcessRef", () => {
  it("keeps the process alive until the last hold is released, ignoring double releases", () => {
    const before = timers();
    const keepAlive = new ProcessRef();
    const releases = [keepAlive.hold(), keepAlive.hold()];
    expect(timers()).toBe(before + 1);
    releases[0]?.();
    releases[0]?.();
    expect(timers()).toBe(before + 1);
    releases[1]?.();
    expect(timers()).toBe(before);
  });

  it.each(["resolves", "rejects"])(
    "releases its hold on the process when the promise %s",
    async (how) => {
      const before = timers();
      const keepAlive = new ProcessRef();
      const promise = how === "resolves" ? Promise.resolve(1) : Promise.reject(new Error("no"));
      const held = keepAlive.during(promise);
      expect(timers()).toBe(before + 1);
      await held.catch((error: Error) => expect(error.message).toBe("no"));
      expect(timers()).toBe(before);
    },
  );
});
