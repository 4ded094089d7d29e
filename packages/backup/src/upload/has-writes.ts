import { isEngineError } from "@d-engine/core";
import { type KvEvent, type KvStateMachine, visibleLease } from "@d-engine/kv";

/** Reading this many events blocks the event loop for a few milliseconds. */
const eventsMax = 2_048;

/** Implements `BackedUpNode.hasWrites`. If the history cannot tell, the answer is yes. */
export function hasWrites(store: KvStateMachine, after: number, upTo: number): boolean {
  let [left, isFound] = [eventsMax, upTo - after > eventsMax];
  const visit = ({ record, previous }: KvEvent): boolean => {
    isFound =
      left-- === 0 || [record, previous].some((one) => one && visibleLease(one.lease) === 0);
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
