/*
 * A stack trace cannot tell which of several running steps a callback belongs to. AsyncLocalStorage can,
 * but before Node.js 24 it slows down every promise in the process. So it is enabled only while a step
 * runs that may have a rival: another step, or its own next attempt after a timeout.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import type { StepAttempt } from "./working-steps.js";

/** A socket or timer keeps its context alive, which must not keep the step's result alive too. */
const origins = new AsyncLocalStorage<WeakRef<StepAttempt>>();
let running = 0;

/** Calls `work`, whose callbacks can then find the attempt with `callbackOrigin`. */
export async function trackingCallbacks<T>(
  attempt: StepAttempt,
  work: () => Promise<T>,
): Promise<T> {
  running += 1;
  try {
    return await origins.run(new WeakRef(attempt), work);
  } finally {
    if (--running === 0) origins.disable();
  }
}

/** A shared connection may have the context of an attempt that has ended, or of another job. */
export function callbackOrigin(): StepAttempt | undefined {
  return origins.getStore()?.deref();
}
