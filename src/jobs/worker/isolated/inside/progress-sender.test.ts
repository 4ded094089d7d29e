import { describe, expect, it } from "vitest";
import { systemClock } from "../../../../client/api/system-clock.ts";
import { ProgressSender } from "./progress-sender.ts";

/** No timer fires, as in a busy loop. */
function busySender() {
  const state = { nowMs: 0, isBacklogged: false, sent: [] as string[] };
  const clock = {
    ...systemClock,
    nowMs: () => state.nowMs,
    setTimer: () => ({ cancel: () => undefined }),
  };
  const send = (json: string) => state.sent.push(json);
  return { state, sender: new ProgressSender(clock, () => state.isBacklogged, send) };
}

describe("ProgressSender", () => {
  it("sends a burst, then twenty reports a second, and the last one at the end", () => {
    const { state, sender } = busySender();
    for (; state.nowMs < 1_000; state.nowMs++) sender.report(String(state.nowMs));
    sender.flush();
    expect(state.sent).toHaveLength(30);
    expect(state.sent.at(-1)).toBe("999");
  });

  it("sends nothing while the worker does not read", () => {
    const { state, sender } = busySender();
    state.isBacklogged = true;
    sender.report("1");
    state.isBacklogged = false;
    sender.report("2");
    expect(state.sent).toEqual(["2"]);
  });
});
