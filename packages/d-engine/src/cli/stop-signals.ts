/** Stop signals and their numbers, from which the exit code is derived. */
const SIGNALS = { SIGINT: 2, SIGTERM: 15 } as const;

type StopSignal = keyof typeof SIGNALS;

/** Signals within this interval count as one: both the terminal and npm deliver a Ctrl-C. */
export const samePressMs = 500;

/**
 * Calls `callback` on the first SIGINT or SIGTERM. A second signal exits immediately with code 128
 * + N, which is safe because acknowledged writes are on disk. Returns an unsubscribe function.
 */
export function onStopSignal(callback: (signal: StopSignal) => void): () => void {
  let firstMs: number | undefined;
  const listener = (signal: StopSignal): void => {
    if (firstMs === undefined) {
      firstMs = performance.now();
      callback(signal);
    } else if (performance.now() - firstMs >= samePressMs) {
      process.exit(128 + SIGNALS[signal]);
    }
  };
  for (const signal of Object.keys(SIGNALS) as StopSignal[]) process.on(signal, listener);
  return () => {
    for (const signal of Object.keys(SIGNALS) as StopSignal[]) process.off(signal, listener);
  };
}
