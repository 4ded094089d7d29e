import { setTimeout as sleep } from "node:timers/promises";

/** Only a hang should reach this limit, however busy the machine is. */
export const PATIENCE_MS = 120_000;

/** The system-wide monotonic clock, whose readings can be compared between processes. */
export function machineMs(): number {
  return Number(process.hrtime.bigint() / 1_000n) / 1_000;
}

/** Polls until `check` returns a truthy value, and resolves to that value. */
export async function until<T>(
  what: string,
  check: () => T | false | undefined | Promise<T | false | undefined>,
  timeoutMs = PATIENCE_MS,
): Promise<T> {
  for (const endMs = performance.now() + timeoutMs; ; await sleep(20)) {
    const result = await check();
    if (result) return result;
    if (performance.now() > endMs) throw new Error(`waited ${timeoutMs} ms for ${what}`);
  }
}

/** Repeats a call that may fail while the leader changes, until it succeeds. */
export async function retried<T>(
  what: string,
  call: () => Promise<T>,
  timeoutMs = PATIENCE_MS,
): Promise<T> {
  let failure: unknown;
  const attempt = () =>
    call().then(
      (value) => ({ value }),
      (error: unknown) => {
        failure = error;
        return undefined;
      },
    );
  try {
    return (await until(what, attempt, timeoutMs)).value;
  } catch (error) {
    throw new Error(`${(error as Error).message}: ${failure}`);
  }
}
