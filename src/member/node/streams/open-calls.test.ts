import { beforeEach, describe, expect, it } from "vitest";
import { OpenCalls } from "./open-calls.ts";
import type { ServedStream } from "./served-call.ts";
import { RecordedCall } from "./testing/recorded-call.ts";

let calls: OpenCalls;
beforeEach(() => {
  calls = new OpenCalls({ max: 2, what: "sessions", setting: "sessionsMax" });
});

/** Starts a call whose handler does nothing, apart from the overrides in `more`. */
function begin(more: Partial<ServedStream> = {}): RecordedCall {
  const call = new RecordedCall();
  const nothing = (): void => undefined;
  const stream = { received: nothing, inputEnded: nothing, closed: nothing, ...more };
  call.begin(calls.counted(() => stream));
  return call;
}

describe("OpenCalls", () => {
  it("rejects calls over the limit until an open call ends", () => {
    const [first] = [begin(), begin()];
    expect(begin().told).toEqual([expect.stringMatching(/^ended: 2 sessions .*sessionsMax/)]);
    first?.over();
    expect(begin().told).toEqual(["headers"]);
  });

  it("ends server streams, drains operation streams and rejects new calls on shutdown", () => {
    let draining = false;
    const operations = begin({
      drain: () => {
        draining = true;
      },
    });
    const reader = begin();
    calls.close();
    expect(draining).toBe(true);
    expect(operations.told).toEqual(["headers"]);
    const goodbye = expect.stringMatching(/^ended: this node is shutting down/);
    expect(reader.told).toEqual(["headers", goodbye]);
    expect(begin().told).toEqual([goodbye]);
  });

  it("counts long-running unary calls and aborts them on shutdown", async () => {
    const reasons: unknown[] = [];
    const waiting = calls.countedWaits(
      (_, { signal }) =>
        new Promise((resolve) => {
          signal.addEventListener("abort", () => {
            reasons.push(signal.reason);
            resolve({ body: new Uint8Array(0) });
          });
        }),
    );
    const call = { ...new RecordedCall(), signal: new AbortController().signal } as never;
    const answers = [waiting(new Uint8Array(0), call), waiting(new Uint8Array(0), call)];
    await expect(waiting(new Uint8Array(0), call)).rejects.toThrow(/sessionsMax/);
    calls.close();
    await Promise.all(answers);
    expect(reasons).toMatchObject([{ code: "CLOSED" }, { code: "CLOSED" }]);
    await expect(waiting(new Uint8Array(0), call)).rejects.toMatchObject({ code: "CLOSED" });
  });
});
