import type { ExpireCommand } from "../../../wire/codec/kv-command.ts";
import type { InParts } from "../parts.ts";
import type { WriteOutcome } from "../write-outcome.ts";
import { EXPIRE_KEYS_MAX } from "./bounds.ts";
import { endLeases, type LeaseStore } from "./lease-store.ts";

const expiriesMax = 1_024;

/**
 * Expires the listed leases whose deadline is unchanged and has passed, deleting all their keys in
 * one revision. A lease renewed since the command was proposed, perhaps by an earlier leader,
 * survives. No lease expires early, whatever the leader's clock said (rule: cluster-time). Only for
 * a wall-clock deadline does the leader's word count (rule: wall-clock-expiry).
 *
 * More keys may have been attached since the command was proposed, so leases that would exceed the
 * per-command key limit are left for the next command.
 */
export function* expireInParts(store: LeaseStore, command: ExpireCommand): InParts<WriteOutcome> {
  const { leases, revision } = store;
  const ended = new Set<number>();
  let keys = 0;
  for (const { id, deadlineMs } of command.leases) {
    const lease = leases.get(id);
    if (lease?.deadlineMs !== deadlineMs) continue;
    if (deadlineMs > leases.nowMs && !lease.wallClock) continue;
    keys += leases.keyCount(id);
    if (keys > EXPIRE_KEYS_MAX && ended.size > 0) break;
    ended.add(id);
  }
  yield* endLeases(store, ended);
  if (store.revision > revision && leases.expiries.add(store.revision).size > expiriesMax) {
    leases.expiries.delete(leases.expiries.values().next().value!);
  }
  return { succeeded: true, revision: store.revision, existed: ended.size > 0 };
}
