import { describe, expect, it } from "vitest";
import { EngineError } from "../../src/base/errors.ts";
import type { CallOptions } from "../../src/client/api/client-types.ts";
import type { ClientSession } from "../../src/client/api/sessions/client-session.ts";
import { LazySession } from "../../src/client/api/sessions/lazy-session.ts";
import { VirtualClock } from "../../src/member/node/driver/testing/virtual-clock.ts";

/** Each attempt to open the session fails with `code` after 30 seconds, unless the test opens it. */
function arrange(code: EngineError["code"] = "OUTCOME_UNKNOWN") {
  const clock = new VirtualClock();
  const attempts: (() => void)[] = [];
  const session = { expired: new AbortController().signal } as ClientSession;
  const lazy = new LazySession({
    clock,
    open: () =>
      new Promise((resolve, reject) => {
        const timer = clock.setTimer(30_000, () => reject(new EngineError(code, "no response")));
        attempts.push(() => {
          timer.cancel();
          resolve(session);
        });
      }),
  });
  const events: string[] = [];
  const startMs = clock.nowMs();
  const note = (what: string) => events.push(`${what} at ${(clock.nowMs() - startMs) / 1_000}`);
  const write = (name: string, options?: CallOptions) =>
    void lazy
      .use(async () => note(`${name} sent`), options)
      .catch((error) => note(`${name} ${error.code}`));
  return { clock, lazy, attempts, events, write };
}

describe("a write that joins an attempt to open the session", () => {
  it("is sent in its order if the store returns after that attempt has timed out", async () => {
    const { clock, attempts, events, write } = arrange();
    write("a");
    await clock.advance(29_000);
    write("b", { timeoutMs: 10_000 });
    await clock.advance(2_000);
    write("c");
    attempts[1]!();
    await clock.advance(0);
    expect(events).toEqual(["a CLUSTER_UNAVAILABLE at 30", "b sent at 31", "c sent at 31"]);
    expect(clock.pending).toBe(0);
  });

  it("waits as long as the first write did, or for its own timeout", async () => {
    const { clock, attempts, events, write } = arrange();
    write("a");
    await clock.advance(20_000);
    write("b");
    write("c", { timeoutMs: 15_000 });
    await clock.advance(200_000);
    expect(events).toEqual([
      "a CLUSTER_UNAVAILABLE at 30",
      "c CLUSTER_UNAVAILABLE at 35",
      "b CLUSTER_UNAVAILABLE at 50",
    ]);
    expect(attempts).toHaveLength(2);
  });

  it.each([
    { when: "it belongs to the same burst", lateMs: 10 },
    { when: "the store has refused the session", code: "PERMISSION_DENIED" as const },
    { when: "the session is closing", isStopped: true },
    { when: "it has given up", options: { timeoutMs: 5_000 } },
  ])("starts no attempt if $when", async ({ lateMs = 20_000, code, isStopped, options }) => {
    const { clock, lazy, attempts, events, write } = arrange(code);
    write("a");
    await clock.advance(lateMs);
    write("b", options);
    if (isStopped) lazy.stop();
    await clock.advance(30_000 - lateMs);
    expect([events.length, attempts.length, clock.pending]).toEqual([2, 1, 0]);
  });
});
