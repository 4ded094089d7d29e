import { realTime } from "../../../base/timing/real-time.ts";

/** Minimum interval between warnings, so that a recurring bug cannot flood stderr. */
const warnEveryMs = 10_000;
let count = 0;
let warnedMs = Number.NEGATIVE_INFINITY;

/** Counts an unexpected exception that closed an outgoing connection, and emits a warning. */
export function reportConnectionError(error: unknown): void {
  count += 1;
  const nowMs = realTime.nowMs();
  if (nowMs - warnedMs < warnEveryMs) return;
  warnedMs = nowMs;
  process.emitWarning(`closed a connection because of a bug in d-engine (${count} so far)`, {
    code: "D_ENGINE_BUG",
    detail: error instanceof Error ? (error.stack ?? error.message) : typeof error,
  });
}

/**
 * How many outgoing connections of this process were closed by an unexpected exception.
 * @internal
 */
export function outgoingConnectionErrors(): number {
  return count;
}
