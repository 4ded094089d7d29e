import { describe, expect, it, onTestFinished, vi } from "vitest";
import { ScriptedLeaders } from "./testing/leader-source.ts";
import { waitReady } from "./wait-ready.ts";

const noFailure = () => undefined;

describe("waitReady", () => {
  it("resolves immediately if there is a leader", async () => {
    const leaders = new ScriptedLeaders();
    leaders.set(2);
    expect(await waitReady(leaders, noFailure, {})).toEqual({ leaderId: 2, term: 1 });
  });

  it("resolves with the first leader and unsubscribes", async () => {
    const leaders = new ScriptedLeaders();
    const abort = new AbortController();
    const waiting = waitReady(leaders, noFailure, { signal: abort.signal });
    leaders.set(undefined);
    leaders.set(3);
    expect(await waiting).toEqual({ leaderId: 3, term: 1 });
    expect(leaders.listeners.size).toBe(0);
  });

  it("keeps the process alive while it waits", async () => {
    const timers = () => process.getActiveResourcesInfo().filter((kind) => kind === "Timeout");
    const before = timers().length;
    const leaders = new ScriptedLeaders();
    const waiting = waitReady(leaders, noFailure, {});
    expect(timers()).toHaveLength(before + 1);
    leaders.set(1);
    await waiting;
    expect(timers()).toHaveLength(before);
  });

  it.each([2 ** 31, Number.POSITIVE_INFINITY])("supports a timeout of %d ms", async (timeoutMs) => {
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    const leaders = new ScriptedLeaders();
    const waiting = waitReady(leaders, noFailure, { timeoutMs });
    waiting.catch(() => undefined);
    // Like real timers, fake timers fire after 1 ms if the delay overflows.
    await vi.advanceTimersByTimeAsync(2 ** 31 - 1);
    leaders.set(1);
    expect(await waiting).toMatchObject({ leaderId: 1 });
  });

  it("rejects after timeoutMs", async () => {
    const waiting = waitReady(new ScriptedLeaders(), noFailure, { timeoutMs: 1 });
    await expect(waiting).rejects.toMatchObject({ code: "CLUSTER_UNAVAILABLE" });
  });

  it("explains a timeout that occurs while the node is waiting to become a voter", async () => {
    const hindrances = { awaitsVote: () => true };
    const waiting = waitReady(new ScriptedLeaders(), noFailure, { timeoutMs: 1 }, hindrances);
    await expect(waiting).rejects.toThrow(
      "did not become a voter within 1 ms: it is still catching up",
    );
  });

  it("rejects with the abort reason, whether aborted before or during the wait", async () => {
    const abort = new AbortController();
    const signal = abort.signal;
    const waiting = waitReady(new ScriptedLeaders(), noFailure, { signal });
    abort.abort("enough");
    await expect(waiting).rejects.toBe("enough");
    await expect(waitReady(new ScriptedLeaders(), noFailure, { signal })).rejects.toBe("enough");
  });

  it("rejects with CLOSED and the cause when the engine stops", async () => {
    const leaders = new ScriptedLeaders();
    const failure = new Error("EIO");
    const waiting = waitReady(leaders, () => failure, {});
    leaders.end();
    await expect(waiting).rejects.toMatchObject({ code: "CLOSED", cause: failure });
  });
});
