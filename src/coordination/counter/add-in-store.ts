import { EngineError, isEngineError } from "../../base/errors.ts";
import type { AbstractKvClient } from "../../client/api/kv/abstract-kv-client.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { applyAdditions, type CounterKey, type Pending, parseCounter } from "./additions.ts";

/**
 * Sends `batch` at once, as one write that cannot conflict (rule: counters), and settles its additions.
 * Resolves to false, with nothing added or settled, if the
 * store does not accept the command, the value is not an integer, or an addition may overflow.
 */
export async function addInStore(
  writer: CoordinationClient,
  { key, what }: CounterKey,
  batch: readonly Pending[],
): Promise<boolean> {
  let [increase, decrease] = [0, 0];
  for (const { by } of batch) {
    if (by > 0) increase += by;
    else decrease -= by;
  }
  if (!Number.isSafeInteger(increase + decrease)) return false;
  const { ttlMs = 0, expiresAtMs = 0 } = batch[0]!;
  const outcome = await (writer as AbstractKvClient)
    .execute({ kind: "add", key, increase, decrease, ttlMs, expiresAtMs })
    .catch(unlessRefused);
  if (!outcome?.succeeded) return false;
  const [read] = outcome.detail?.kind === "txn" ? outcome.detail.results : [];
  if (read?.kind !== "range") {
    const message = `the response to an addition to ${what} has no value`;
    throw new EngineError("INVALID_RESPONSE", message, { outcome: "unknown" });
  }
  const { value } = parseCounter(what, read.entries);
  applyAdditions(what, value - (increase - decrease), batch).settle();
  return true;
}

/** Throws `error` unless compare-and-swap should be tried, which reports a bad argument again. */
function unlessRefused(error: unknown): undefined {
  if (!isEngineError(error) || error.outcome !== "rejected") throw error;
  // A leader of 0.6.0 refuses the first addition while it has not heard from a member.
  if (error.code === "INVALID_REQUEST" || error.code === "VERSION_MISMATCH") return undefined;
  throw error;
}
