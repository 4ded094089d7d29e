import { type EngineError, isEngineError } from "../../../base/errors.ts";
import { textOf } from "../../../base/text.ts";
import type { EngineClient } from "../../../client/api/engine-client.ts";
import type { KeyRange } from "../../../client/api/kv/range.ts";
import type { TxnResult } from "../../../client/api/kv/txn.ts";
import {
  hasEntries,
  type TxnCondition,
  type TxnStep,
  txnParts,
} from "../../../client/api/kv/txn-steps.ts";
import { isFull } from "../../../client/api/retry.ts";
import type { Turn } from "../../../coordination/transact/turn.ts";
import { sessionOf } from "../../../jobs/core/queue-session.ts";
import { removeSpan } from "../../remove-all.ts";
import { warnAbout } from "../warn-about.ts";
import { nameOf, rangeOf } from "./cache.ts";
import type { Draft, Write } from "./draft.ts";

/**
 * Commits a draft exactly once and updates the cache. Resolves to `false` after a conflict. Ranges with
 * too many keys for one transaction are deleted after it.
 */
export async function commit(
  client: EngineClient,
  draft: Draft,
  reserve: TxnCondition | undefined,
  turn: Turn,
): Promise<boolean> {
  for (const hook of draft.beforeCommit) hook();
  let isWhole = true;
  let result: TxnResult;
  try {
    result = await send(client, draft, reserve, turn, isWhole).catch((error: unknown) => {
      if (draft.deletedRanges.length === 0 || !isTooLarge(error)) throw error;
      isWhole = false;
      return send(client, draft, reserve, turn, isWhole);
    });
  } catch (error) {
    if (isFull(error)) for (const hook of draft.whenFull) hook();
    throw error;
  }
  if (!result.succeeded) return false;
  learn(draft, result);
  for (const hook of draft.afterCommit) hook();
  if (!isWhole) await removeRanges(client, draft);
  return true;
}

/** Whether the store has refused a request for a limit that does not depend on free space. */
export function isTooLarge(error: unknown): error is EngineError {
  return isEngineError(error, "INVALID_REQUEST") && error.outcome === "rejected";
}

function send(
  client: EngineClient,
  draft: Draft,
  reserve: TxnCondition | undefined,
  turn: Turn,
  withRanges: boolean,
): Promise<TxnResult> {
  const steps: TxnStep[] = draft.fetches.map(({ key }) => ({ kind: "range", keys: key }));
  for (const [key, write] of draft.writes) steps.push(stepOf(key, write));
  if (withRanges) for (const keys of draft.deletedRanges) steps.push({ kind: "delete", keys });
  for (const step of draft.steps) steps.push(step);
  for (const read of draft.prefetches.values()) {
    const { keys, shape } = rangeOf(read);
    steps.push({ kind: "range", keys, ...shape });
  }
  const parts = txnParts(reserve ? [...draft.conditions, reserve] : draft.conditions, steps);
  return sessionOf(client).use((session) => turn.commit(session, parts));
}

/** Never rejects, because the draft has taken effect and must not run again. */
async function removeRanges(client: EngineClient, { deletedRanges }: Draft): Promise<void> {
  for (const range of deletedRanges) {
    await removeSpan(client, range).catch((error: unknown) =>
      warnAbout(
        client,
        undefined,
        `cannot delete the unused keys from ${range.start} to ${range.end}`,
        error,
      ),
    );
  }
}

function stepOf(key: string, write: Write): TxnStep {
  if (write === undefined) return { kind: "delete", keys: key };
  write.text ??= JSON.stringify(write.value);
  const { text: value, ttlMs } = write;
  return ttlMs === undefined ? { kind: "put", key, value } : { kind: "put", key, value, ttlMs };
}

function learn(draft: Draft, { results, revision }: TxnResult): void {
  const { cache, clock } = draft.attempt;
  const readMs = clock.nowMs();
  const rangeAt = (at: number) => results[at] as KeyRange;
  learnWrites(draft, revision);
  draft.fetches.forEach((fetched, at) => {
    if (!hasEntries(rangeAt(at))) return;
    const [entry] = rangeAt(at).entries;
    fetched.isRead = true;
    fetched.text = entry && textOf(entry.value);
  });
  let at = results.length - draft.prefetches.size;
  for (const read of draft.prefetches.values()) {
    const range = rangeAt(at++);
    if (hasEntries(range)) cache.learn(read, { ...range, revision }, readMs, 0);
    else cache.forget(nameOf(read));
  }
}

/** Records that a draft has committed at `revision`, and updates the cache with its writes. */
export function learnWrites(draft: Draft, revision: number): void {
  const { cache, clock } = draft.attempt;
  const readMs = clock.nowMs();
  draft.revision = revision;
  cache.noteContact(revision, readMs);
  for (const [key, write] of draft.writes) {
    // Payloads and index keys are written without being read, and would only fill the cache.
    if (write?.value !== undefined || cache.get(key) !== undefined)
      cache.setWritten(key, write, revision, readMs);
  }
  learnSets(draft);
}

function learnSets({ attempt: { cache }, sets, writes }: Draft): void {
  for (const [key, { growth, added }] of sets) {
    const counted = cache.get(nameOf({ kind: "count", key }));
    if (counted !== undefined) cache.set({ ...counted, count: counted.count + growth, round: 0 });
    const head = cache.get(nameOf({ kind: "head", key }));
    if (head === undefined) continue;
    const last = head.more ? head.entries.at(-1)?.key : undefined;
    const entries = head.entries.filter((entry) => !writes.has(entry.key));
    const hasGrown = [...added.keys()].some((one) => last === undefined || one <= last);
    if (hasGrown || (head.more && entries.length === 0)) cache.forget(nameOf(head.read));
    else cache.set({ ...head, entries, round: 0 });
  }
}
