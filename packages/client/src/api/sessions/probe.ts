import type { TxnCommand } from "@d-engine/codec";
import { type EngineError, isEngineError } from "@d-engine/core";
import type { KvOutcome } from "../kv/kv-port.js";
import { isFull } from "../retry.js";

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
