import type { LeasedKey } from "./sighting.ts";

/**
 * Finds keys that expired early. A TTL starts no earlier than when the last renewal was sent, so
 * the key must exist for at least `ttlMs` after that.
 */
export function checkLeases(keys: readonly LeasedKey[]): string[] {
  return keys.flatMap(({ who, key, ttlMs, renewedNs, goneNs }) => {
    const lastedMs = (goneNs - renewedNs) / 1e6;
    if (lastedMs >= ttlMs) return [];
    const what = `was gone ${lastedMs.toFixed(1)} ms after it was renewed for ${ttlMs} ms`;
    return [`${who}: ${key} ${what}`];
  });
}
