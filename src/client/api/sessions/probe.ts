import { type EngineError, isEngineError } from "../../../base/errors.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { SessionMark, TxnCommand } from "../../../wire/codec/kv-command.ts";
import { encodeKvWrite, withSession } from "../../../wire/codec/write-marks.ts";
import { commandSlab } from "../kv/encoding-client.ts";
import type { KvOutcome, KvWriteOutcome, WritePort } from "../kv/kv-port.ts";
import { isFull } from "../retry.ts";
import { repeat } from "./repeat.ts";

/*
 * A leader checks a write before it looks at its session. So if a resent write is refused, an earlier
 * copy may still have been applied. The session then sends a probe under the same sequence number. The
 * store returns the outcome of the earlier copy if there is one. Otherwise it applies the probe, and
 * from then on never that copy (rule: exactly-once-sessions).
 */

const nothing: TxnCommand = { kind: "txn", compares: [], success: [], failure: [] };
export const PROBE: TxnCommand = { ...nothing, success: [nothing] };

/** Whether sending the same bytes again would be refused again. */
export function isRefusedForContent(error: unknown): error is EngineError {
  if (isFull(error)) return true;
  const isInvalid =
    isEngineError(error, "INVALID_REQUEST") || isEngineError(error, "VERSION_MISMATCH");
  return isInvalid && error.outcome === "rejected";
}

/** Any other write with this outcome has had no effect either. */
export function isOutcomeOfProbe({ detail }: KvOutcome): boolean {
  const [only, other] = detail?.kind === "txn" ? detail.results : [];
  return only?.kind === "txn" && only.results.length === 0 && other === undefined;
}

export interface ProbeOptions {
  readonly clock: Clock;
  /** The error that has left the outcome unknown. */
  readonly failure: EngineError;
  /** Returns the deadline, which may move. */
  readonly deadlineMs: () => number;
}

/**
 * Resolves to the outcome of the write that was sent under `mark`, or to `undefined` if that write will
 * never be applied. Rejects with the write's own refusal, or with the outcome `unknown`.
 * @internal
 */
export async function probe(
  port: WritePort,
  mark: SessionMark,
  { clock, failure, deadlineMs }: ProbeOptions,
): Promise<KvWriteOutcome | undefined> {
  const command = withSession(commandSlab, encodeKvWrite(commandSlab, PROBE), mark);
  const firstMs = deadlineMs();
  const outcome = await repeat(
    (timeoutMs, count) =>
      count === 0 ? Promise.reject(failure) : port.carry(command, { timeoutMs }),
    { clock, deadlineMs: firstMs, extraMs: () => deadlineMs() - firstMs, signal: undefined },
  );
  return isOutcomeOfProbe(outcome) ? undefined : outcome;
}
