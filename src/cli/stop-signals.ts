import { constants } from "node:os";
import type { StopSignal } from "../platform/platform.ts";
import { thisPlatform } from "../platform/this-platform.ts";

/** Signals within this interval count as one: both the terminal and npm deliver a Ctrl-C. */
export const samePressMs = 500;

/**
 * Calls `callback` on the first stop signal. A second signal exits immediately with code 128 + N,
 * which is safe because acknowledged writes are on disk. Returns an unsubscribe function.
 */
export function onStopSignal(callback: (signal: StopSignal) => void): () => void {
  const { stopSignals } = thisPlatform();
  let firstMs: number | undefined;
  const listener = (signal: StopSignal): void => {
    if (firstMs === undefined) {
      firstMs = performance.now();
      callback(signal);
    } else if (performance.now() - firstMs >= samePressMs) {
      process.exit(128 + constants.signals[signal]);
    }
  };
  for (const signal of stopSignals) process.on(signal, listener);
  return () => {
    for (const signal of stopSignals) process.off(signal, listener);
  };
}
