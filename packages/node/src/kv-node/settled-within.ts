import { abortable, type CancelSignal, type Clock, type Timer } from "@d-engine/core";

/** Resolves with whether all `promises` settle within `timeoutMs`. Rejects only on abort. */
export async function settledWithin(
  clock: Clock,
  promises: readonly Promise<unknown>[],
  timeoutMs: number,
  signal: CancelSignal | undefined,
): Promise<boolean> {
  let timer: Timer | undefined;
  const ended = new Promise<boolean>((resolve) => {
    timer = clock.setTimer(timeoutMs, () => resolve(false));
    void Promise.allSettled(promises).then(() => resolve(true));
  });
  try {
    return await abortable(ended, signal);
  } finally {
    timer?.cancel();
  }
}
