import { errnoOf } from "../../base/errno.ts";
import { backoffMs } from "../../base/timing/backoff.ts";
import { realTime } from "../../base/timing/real-time.ts";

/*
 * Virus scanners, indexers and backup programs open files for a moment. Meanwhile Windows refuses to
 * rename, replace or delete them, and sometimes to open them. A refused call has no effect, so it
 * is safe to repeat. A lack of permission has the same codes, and so is reported late.
 */
const busyCodes: ReadonlySet<string | undefined> = new Set(["EPERM", "EACCES", "EBUSY"]);
const backoff = { firstMs: 1, maxMs: 100 };
export const BUSY_WAIT_MS_MAX = 10_000;
/** A synchronous retry blocks the event loop, so it gives up much sooner. */
const blockMsMax = 30;

let retries = 0;

/** How often this thread has retried an operation on a busy file. */
export function busyFileRetries(): number {
  return retries;
}

export async function whenFree<T>(
  operation: () => Promise<T>,
  wait: (delayMs: number) => Promise<void> = delay,
): Promise<T> {
  const delays = delaysUpTo(BUSY_WAIT_MS_MAX);
  for (;;) {
    try {
      return await operation();
    } catch (error) {
      await wait(nextDelayMs(delays, error));
    }
  }
}

export function whenFreeSync<T>(operation: () => T): T {
  const delays = delaysUpTo(blockMsMax);
  for (;;) {
    try {
      return operation();
    } catch (error) {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, nextDelayMs(delays, error));
    }
  }
}

/** Rethrows `error` unless it is worth another attempt. */
function nextDelayMs(delays: Iterator<number, void>, error: unknown): number {
  const delayMs = busyCodes.has(errnoOf(error)) ? delays.next().value : undefined;
  if (delayMs === undefined) throw error;
  retries += 1;
  return delayMs;
}

function* delaysUpTo(totalMs: number): Generator<number, void> {
  for (let failures = 0, leftMs = totalMs; leftMs > 0; failures++) {
    const delayMs = Math.min(leftMs, backoffMs(backoff, failures));
    leftMs -= delayMs;
    yield delayMs;
  }
}

/** Keeps the process alive, as the file operation itself would. */
function delay(delayMs: number): Promise<void> {
  return new Promise((resolve) => realTime.setTimeout(resolve, delayMs));
}
