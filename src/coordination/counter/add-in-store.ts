import { EngineError, isEngineError } from "../../base/errors.ts";
import { AbstractKvClient } from "../../client/api/kv/abstract-kv-client.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { internalsOf } from "../recipe-ports.ts";
import { applyAdditions, type CounterKey, type Pending, parseCounter } from "./additions.ts";

/** How long compare-and-swap is used after the store has refused the command as too new. */
const unsupportedMs = 10_000;
const unsupportedUntilMs = new WeakMap<object, number>();

/** False while the store is known to refuse `addInStore`. */
export function mayAddInStore(client: CoordinationClient): boolean {
  const untilMs = unsupportedUntilMs.get(storeOf(client));
  return untilMs === undefined || AbstractKvClient.clockOf(client).nowMs() >= untilMs;
}

/**
 * Sends `batch` at once, as one write that cannot conflict (rule: counters), and settles its additions.
 * `writer` is `client` or a session of it. Resolves to false, with nothing added or settled, if the
 * store does not accept the command, the value is not an integer, or an addition may overflow.
 */
export async function addInStore(
  client: CoordinationClient,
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
    .catch((error: unknown) => noteRefusal(client, error));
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
function noteRefusal(client: CoordinationClient, error: unknown): undefined {
  if (!isEngineError(error) || error.outcome !== "rejected") throw error;
  if (error.code === "INVALID_REQUEST") return undefined;
  if (error.code !== "VERSION_MISMATCH" && error.code !== "UNIMPLEMENTED") throw error;
  const nowMs = AbstractKvClient.clockOf(client).nowMs();
  unsupportedUntilMs.set(storeOf(client), nowMs + unsupportedMs);
  return undefined;
}

function storeOf(client: CoordinationClient): object {
  return internalsOf(client).storeKey ?? client;
}
