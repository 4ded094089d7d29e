import type { QueueKeys } from "../queue-keys.ts";
import type { Draft } from "../store/draft.ts";

/** Ids that this client has reserved: those after `last`, up to `end`. */
interface Block {
  last: number;
  end: number;
  expiresMs: number;
}

const block = { ids: 1_000, forMs: 1_000 };

/**
 * Takes the next number of a queue's id counter. A client that keeps conflicting reserves a block of
 * ids instead, so that concurrent producers rarely compare the same key. Unused ids are skipped.
 */
export function nextId(draft: Draft, queue: QueueKeys): string {
  const { cache, clock, conflicts } = draft.attempt;
  const reserved = draft.local(queue.lastId, (): Block => {
    const kept = cache.memo<Block>(queue.lastId, () => ({ last: 0, end: 0, expiresMs: 0 }));
    const copy = { ...kept, end: clock.nowMs() < kept.expiresMs ? kept.end : 0 };
    draft.afterCommit.push(() => Object.assign(kept, copy));
    return copy;
  });
  if (reserved.last >= reserved.end) {
    reserved.last = draft.get<number>(queue.lastId) ?? 0;
    reserved.end = reserved.last + (conflicts > 1 ? block.ids : 1);
    reserved.expiresMs = clock.nowMs() + block.forMs;
    draft.put(queue.lastId, reserved.end);
    draft.isOrderChecked = true;
  }
  reserved.last += 1;
  return String(reserved.last);
}
