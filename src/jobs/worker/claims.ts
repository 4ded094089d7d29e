import { invariant } from "../../base/invariant.ts";
import { textOf } from "../../base/text.ts";
import { txnParts } from "../../client/api/kv/txn-steps.ts";
import type { Membership } from "../core/presence.ts";
import { checkRecord } from "../store/check-record.ts";
import {
  type ActiveEntry,
  type ClaimedJob,
  isSuspect,
  missingPart,
  parse,
  parseRecord,
} from "../store/job-record.ts";
import type { Outcome } from "../store/outcome.ts";
import type { QueueStore } from "../store/queue-store.ts";
import type { Permit } from "./start-window.ts";

/** A job that this worker has just claimed. */
export interface Claim {
  /** The attempt's own writes keep the record up to date. */
  job: ClaimedJob;
  /** `undefined` if someone has deleted the key. */
  readonly data: Uint8Array | undefined;
  readonly membership: Membership;
  readonly isSuspect: boolean;
  /** When the job began to wait, if the worker has seen its ready entry. */
  readonly since?: number | undefined;
  /** Set under the queue's rate limit. */
  readonly permit: Permit | undefined;
}

export interface EndedAttempt {
  readonly claim: Claim;
  readonly outcome: Outcome | undefined;
}

/** One request takes no more attempts once their results have this size. */
const sharedResultsMax = 512 * 1024;

export function resultSizeOf({ outcome }: EndedAttempt): number {
  return outcome?.kind === "completed" ? (outcome.result?.length ?? 0) : 0;
}

/** Returns how many of the first attempts one request may end. */
export function countSharable(ended: readonly EndedAttempt[], countMax: number): number {
  let [count, size] = [0, 0];
  for (; count < Math.min(countMax, ended.length); count++) {
    size += resultSizeOf(ended[count]!);
    if (size > sharedResultsMax) return Math.max(1, count);
  }
  return count;
}

/** Returns the claim of a job that has just become active. `values` are its record and its data. */
export function claimOf(
  id: string,
  claim: Claim["job"]["claim"],
  [stored, data]: readonly (Uint8Array | undefined)[],
  membership: Membership,
  { permit, since }: Pick<Claim, "permit" | "since">,
): Claim {
  if (stored === undefined) throw missingPart(id, "record");
  const record = parseRecord(stored);
  checkRecord(id, record);
  invariant(record.state === "waiting", `job ${id} was ready although it is ${record.state}`);
  const job = { id, record, claim };
  return { job, data, membership, isSuspect: isSuspect(record) === true, permit, since };
}

/**
 * Finds the jobs that were claimed for this worker without its hearing of them. It rewrites the worker's
 * key first, which makes every exchange fail that is still on its way (rule: waiting-exchange). No other
 * claim of the worker may be in flight.
 */
export async function findUnheardClaims(
  store: QueueStore,
  membership: Membership,
  running: Iterable<{ readonly claim: Claim }>,
  permit: Claim["permit"],
): Promise<Claim[]> {
  const { keys, session } = store;
  const { id: worker, key, value, lease } = membership;
  const known = new Set(
    Array.from(running, ({ claim: { job } }) => `${job.claim.token} ${job.id}`),
  );
  const fence = txnParts([{ key, exists: true }], [{ kind: "put", key, value, keepLease: true }]);
  const options = { signal: lease.lost };
  const { succeeded, revision } = await session.use((one) => one.txn().of(fence).commit(options));
  if (!succeeded) return [];
  membership.revision = Math.max(membership.revision, revision);
  const claims: Claim[] = [];
  const pages = { ...options, consistency: "linearizable" } as const;
  for await (const { entries } of store.client.pages({ prefix: keys.actives }, pages)) {
    for (const { key: active, value, createRevision: token } of entries) {
      const [id, entry] = [store.idOf({ key: textOf(active), value }), parse<ActiveEntry>(value)];
      if (entry.worker !== worker || known.has(`${token} ${id}`)) continue;
      const values = await store.values([keys.job(id), keys.data(id)], options);
      claims.push(claimOf(id, { entry, token }, values, membership, { permit }));
    }
  }
  return claims;
}
