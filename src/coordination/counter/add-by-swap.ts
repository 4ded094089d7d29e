import { EngineError } from "../../base/errors.ts";
import { AbstractKvClient } from "../../client/api/kv/abstract-kv-client.ts";
import { type TxnStep, txnParts } from "../../client/api/kv/txn-steps.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { Turn } from "../transact/turn.ts";
import {
  applyAdditions,
  type CounterKey,
  type CounterState,
  decimalOf,
  type Pending,
  parseCounter,
} from "./additions.ts";

/** Maximum number of consecutive conflicts. */
const attemptsMax = 64;

/**
 * Applies `batch` by compare-and-swap, which every release supports, and settles its additions.
 * `guess` is the state to try first. Resolves to the new state.
 */
export async function addBySwap(
  session: CoordinationClient,
  { key, what }: CounterKey,
  batch: readonly Pending[],
  guess: CounterState = { value: 0, modRevision: 0 },
): Promise<CounterState> {
  const turn = new Turn(session);
  let known: CounterState | undefined = guess;
  try {
    for (let attempt = 1; attempt <= attemptsMax; attempt++) {
      turn.beginAttempt();
      known ??= parseCounter(what, (await session.range(key, linearizable)).entries);
      const { modRevision } = known;
      const { value, settle } = applyAdditions(what, known.value, batch);
      const lifetime = modRevision === 0 ? expiryOf(session, batch[0]!) : { keepLease: true };
      const put: TxnStep = { kind: "put", key, value: decimalOf(value), ...lifetime };
      const parts = txnParts([{ key, modRevision }], [put], [{ kind: "range", keys: key }]);
      const { succeeded, results, revision } = await turn.commit(session, parts);
      if (succeeded) {
        settle();
        return { value, modRevision: revision };
      }
      const [found] = results;
      known = found?.kind === "range" ? parseCounter(what, found.entries) : undefined;
    }
  } finally {
    void turn.end();
  }
  const message = `${attemptsMax} consecutive attempts to update ${what} conflicted with other writers`;
  throw new EngineError("RATE_LIMITED", message, { retryAfterMs: 100 });
}

const linearizable = { consistency: "linearizable" } as const;

function expiryOf(client: CoordinationClient, { ttlMs, expiresAtMs }: Pending) {
  if (expiresAtMs === undefined) return ttlMs === undefined ? {} : { ttlMs };
  const shiftMs = AbstractKvClient.clockOf(client).dateShiftMs?.() ?? 0;
  return { expiresAt: new Date(expiresAtMs + shiftMs) };
}
