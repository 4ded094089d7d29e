import { textOf } from "../../base/text.ts";
import type { CallOptions } from "../../client/api/client-types.ts";
import type { QueueReader } from "./draft.ts";
import type { Rate } from "./queue-config.ts";

export interface RateUse {
  /** Set if the rate is used up: when to check again. */
  readonly retryAt: number | undefined;
}

const retryMsMin = 5;

/** Reads whether a group may start another attempt. A permit's value is the time at which it should expire. */
export async function readRateUse(
  store: QueueReader,
  group: string,
  { max, perMs }: Rate,
  options?: CallOptions,
): Promise<RateUse> {
  const permits = { prefix: store.keys.groupPermits(group) };
  const { count, entries } = await store.read(permits, { ...options, limit: 1 });
  if (count < max) return { retryAt: undefined };
  const now = store.now();
  const leftMs = Number(textOf(entries[0]!.value)) - now;
  // The store's time decides. It stands still while the store is down, and the writer's clock may be wrong.
  const delayMs = leftMs > 0 ? Math.min(leftMs, perMs) : Math.min(-leftMs, perMs / 10);
  return { retryAt: now + Math.ceil(Math.max(retryMsMin, delayMs)) };
}
