import { textOf } from "../../base/text.ts";
import { parseConfig, type QueueConfig } from "../store/queue-config.ts";
import type { QueueStore } from "../store/queue-store.ts";
import { readWorkers } from "./read-workers.ts";
import type { Capacity } from "./reasons.ts";

/** A queue's settings, and what they and its workers allow at the moment. */
export interface QueueCapacity extends Capacity {
  readonly config: QueueConfig;
}

export async function readCapacity(store: QueueStore): Promise<QueueCapacity> {
  const { keys } = store;
  const [[stored], workers, actives, permits] = await Promise.all([
    store.values([keys.config]),
    readWorkers(store.client, keys.prefix),
    store.read({ prefix: keys.actives }, { countOnly: true }),
    store.read({ prefix: keys.permits }, { limit: 1 }),
  ]);
  const config = parseConfig(stored);
  const { isPaused, pausedUntil = 0, concurrency, rate } = config;
  const isHandlersPause = !isPaused && pausedUntil > store.now();
  // The permit of a worker of 0.3.0 has no time.
  const takenAt = permits.entries[0] && Number(textOf(permits.entries[0].value));
  const until = rate && takenAt ? takenAt + rate.perMs : 0;
  return {
    config,
    ...workers,
    isPaused: isPaused || isHandlersPause,
    pausedUntil: isHandlersPause ? pausedUntil : undefined,
    active: actives.count,
    concurrency,
    usedUpRate:
      rate !== null && permits.count >= rate.max
        ? { ...rate, until: until > store.now() ? until : undefined }
        : undefined,
  };
}
