import type { EngineClient } from "@d-engine/client";
import { FileLink } from "@d-engine/storage/internal";
import { median } from "../judge/statistics.js";

/** Median durations of a put. */
export interface CheckCost {
  readonly ms: number;
  readonly uncheckedMs: number;
}

/**
 * Measures the check that the log file still exists, which precedes every acknowledgment. It is turned
 * off for single puts, because it costs far less than the disk varies from one second to the next. They
 * are chosen at random, because the cost of a write depends on its position within a page.
 */
export async function measureCheckCost(
  client: EngineClient,
  value: Uint8Array,
  durationMs: number,
): Promise<CheckCost> {
  const { checkQuickly } = FileLink.prototype;
  let skipped = 0;
  const skip = (): undefined => void skipped++;
  const timePut = async (check: typeof checkQuickly): Promise<number> => {
    FileLink.prototype.checkQuickly = check;
    const beganMs = performance.now();
    await client.put("key", value);
    return performance.now() - beganMs;
  };
  const [checked, unchecked]: [number[], number[]] = [[], []];
  const untilMs = performance.now() + durationMs;
  while (performance.now() < untilMs) {
    if (Math.random() < 0.5) unchecked.push(await timePut(skip));
    else checked.push(await timePut(checkQuickly));
  }
  FileLink.prototype.checkQuickly = checkQuickly;
  if (skipped < unchecked.length) throw new Error("a put did not reach the check that is measured");
  return { ms: median(checked), uncheckedMs: median(unchecked) };
}
