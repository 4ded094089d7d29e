import type { EngineClient } from "d-engine";
import { Watchers } from "../coordination/watchers.ts";
import type { LoadFigures } from "./load.ts";

export interface EventLoad {
  /** All watchers watch the same key, so each put yields this many events. */
  readonly watchers: number;
  readonly durationMs: number;
  readonly valueBytes: number;
}

/** Enough puts to keep the writer and watchers busy, but too few to fill a buffer. */
const putsAheadMax = 16;

/** Puts to a watched key as fast as the watchers keep up, then waits for the last events. */
export async function runEvents(
  client: EngineClient,
  { watchers, durationMs, valueBytes }: EventLoad,
): Promise<LoadFigures> {
  const key = new TextEncoder().encode("event");
  const value = new Uint8Array(valueBytes).fill(0x76);
  const opened = new Watchers();
  try {
    await opened.open(
      client,
      Array.from({ length: watchers }, () => key),
    );
    const startedMs = performance.now();
    let puts = 0;
    for (; performance.now() - startedMs < durationMs; puts++) {
      await opened.reached((puts - putsAheadMax) * watchers);
      await client.put(key, value);
    }
    await opened.reached(puts * watchers);
    const operations = puts * watchers;
    return { operations, perSecond: (operations * 1000) / (performance.now() - startedMs) };
  } finally {
    await opened.close();
  }
}
