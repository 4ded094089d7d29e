import { expect, it } from "vitest";
import { StateHasher } from "./state-hasher.ts";

const pieces = 1_000;

/** Hashes a state whose pieces take a millisecond each, on a clock that only work and timers move. */
function hash(isBusy: boolean) {
  let [nowMs, applied, left] = [0, 0, pieces];
  let [blockMs, blockMsMax] = [0, 0];
  const after = (delayMs: number, callback: () => void) =>
    setImmediate(() => {
      nowMs += delayMs;
      blockMs = 0;
      if (isBusy) applied++;
      callback();
    });
  const clock = {
    nowMs: () => nowMs,
    defer: (callback: () => void) => after(0, callback),
    setTimer: (delayMs: number, callback: () => void) => {
      after(delayMs, callback);
      return { cancel: () => undefined };
    },
    keepProcess: () => () => undefined,
  };
  const next = () => {
    if (left-- === 0) return [];
    nowMs++;
    blockMsMax = Math.max(blockMsMax, ++blockMs);
    return [{ key: Uint8Array.of(1), value: Uint8Array.of(2) }];
  };
  return new Promise((resolve, onError) => {
    const onHash = (_: unknown, busyMs: number) =>
      resolve({ busyMs, blockMsMax, share: busyMs / nowMs });
    const hasher = new StateHasher({
      clock,
      lastApplied: () => applied,
      onHash,
      onError,
    });
    hasher.start({ lastApplied: 1, next, release: () => undefined });
  });
}

it("leaves three quarters of the time to a node that serves writes, and yields after each piece", async () => {
  expect(await hash(true)).toEqual({ busyMs: pieces, blockMsMax: 1, share: 0.25 });
});

it("uses nearly all the time of an idle node", async () => {
  expect((await hash(false)).share).toBeGreaterThan(0.85);
});
