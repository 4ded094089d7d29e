import { isEngineError } from "../../../base/errors.ts";
import type { KvEvent } from "../../../store/kv/history/kv-event.ts";
import type { KvStateMachine } from "../../../store/kv/kv-state-machine.ts";
import { visibleLease } from "../../../store/kv/leases/lease.ts";

/** Reading this many events blocks the event loop for a few milliseconds. */
const eventsMax = 2_048;
/** A worker stores the figures for its queue's charts seconds after the jobs, or when it closes. */
const statisticsKey = /^_coordination\/(?:jobs|bullmq)\/[^/]+\/history\/\d$/;

/** Implements `BackedUpNode.hasWrites`. If the history cannot tell, the answer is yes. */
export function hasWrites(store: KvStateMachine, from: number, upTo: number): boolean {
  const after = store.jumpFrom(from) ?? from;
  let [left, isFound] = [eventsMax, upTo - after > eventsMax];
  const visit = (event: KvEvent): boolean => {
    isFound = left-- === 0 || isWrite(event);
    return !isFound;
  };
  try {
    for (let revision = upTo; revision > after && !isFound; revision--) {
      if (!store.isExpiry(revision)) store.events(revision, revision + 1, visit);
    }
  } catch (error) {
    if (isEngineError(error, "COMPACTED") || isEngineError(error, "DATA_CORRUPTION")) return true;
    throw error;
  }
  return isFound;
}

function isWrite({ key, record, previous }: KvEvent): boolean {
  if (statisticsKey.test(key)) return false;
  return [record, previous].some((one) => one && visibleLease(one.lease) === 0);
}
