import { EngineError } from "../../base/errors.ts";
import { isNumber, isOneOf, isOptions, isSignal } from "../../client/api/arguments/checks.ts";
import { declareCall } from "../../client/api/arguments/declare-call.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { escapedPrefix } from "../listing-options.ts";
import { gateOf } from "../promised/start-gate.ts";
import { recipeChecks } from "../recipe-checks.ts";
import {
  LOCK_KINDS,
  type LockEntry,
  type LockKind,
  readLockQueues,
  withLeases,
} from "./list-locks.ts";

/** Options for `breakLock`. */
export interface BreakLockOptions {
  /** Considers only this kind. The user then needs no permission for the keys of other kinds. */
  readonly kind?: LockKind;
  /** Considers only the holder with this fencing token, so that a later holder is never hit. */
  readonly token?: number;
  /** Cancels the search for the holder when aborted. */
  readonly signal?: AbortSignal;
}

/** The holder that `breakLock` has removed. */
export interface BrokenLock {
  readonly kind: LockKind;
  readonly name: string;
  readonly holder: LockEntry;
}

const checkBreakLock = declareCall("breakLock", {
  ...recipeChecks,
  options: isOptions<BreakLockOptions>({
    kind: isOneOf(...LOCK_KINDS),
    token: isNumber,
    signal: isSignal,
  }),
});

/**
 * Takes a lock, permit or leadership away from its holder. Resolves to that holder, or to
 * `undefined` if none matches. The next waiter starts at once, and the former holder's signal aborts
 * within two seconds, so both may run until then. The former holder keeps its other locks.
 *
 * @example
 * const { locks } = await listLocks(client);
 * const stuck = locks.find(({ isStuck }) => isStuck);
 * if (stuck) await breakLock(client, stuck.name, { token: stuck.holders[0]!.token });
 * @throws EngineError `INVALID_REQUEST` if several holders match, or there are over 10,000 waiters
 */
export async function breakLock(
  client: CoordinationClient | PromiseLike<CoordinationClient>,
  name: string,
  options: BreakLockOptions = {},
): Promise<BrokenLock | undefined> {
  checkBreakLock({ client, name, options });
  if ("then" in client)
    return await gateOf(client).call(options, (given, left) => breakLock(given, name, left));
  const found = await findHolder(client, name, options);
  if (found === undefined) return undefined;
  const { key, token } = found.holder;
  const { succeeded } = await client
    .txn()
    .if({ key, createRevision: token })
    .then({ kind: "delete", keys: key })
    .commit();
  return succeeded ? found : undefined;
}

async function findHolder(
  client: CoordinationClient,
  name: string,
  { kind, token, signal }: BreakLockOptions,
): Promise<BrokenLock | undefined> {
  const kinds = kind ? [kind] : LOCK_KINDS;
  const { locks, more } = await readLockQueues(client, kinds, `${escapedPrefix(name)}/`, signal);
  if (more) throw refusal(`${JSON.stringify(name)} has too many waiters to find its holder`);
  const matching = locks.flatMap((lock) =>
    lock.holders
      .filter((holder) => (token ?? holder.token) === holder.token)
      .map((holder) => ({ ...lock, holders: [holder], waiters: [] })),
  );
  const found = (await withLeases(client, matching.slice(0, 3), signal)).map(
    (lock): BrokenLock => ({ kind: lock.kind, name, holder: lock.holders[0]! }),
  );
  if (matching.length <= 1) return found[0];
  const examples = found.map(describeHolder).join("; ");
  throw refusal(`${matching.length} holders match (${examples}); pick one by its fencing token`);
}

/** Returns a text like `lock "invoices" of process 12 (worker.js) on web-1, token 7`. */
export function describeHolder({ kind, name, holder: { token, process } }: BrokenLock): string {
  const owner = process && ` of process ${process.pid} (${process.name}) on ${process.machine}`;
  return `${kind} "${name}"${owner ?? ""}, token ${token}`;
}

function refusal(message: string): EngineError {
  return new EngineError("INVALID_REQUEST", message);
}
