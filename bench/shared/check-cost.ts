import { FileLink } from "@d-engine/storage/internal";
import type { EngineClient } from "d-engine/client";
import { median } from "../judge/statistics.js";

/** Median put durations, with and without the log file check. */
export interface CheckCost {
  readonly ms: number;
  readonly uncheckedMs: number;
}

/**
 * Measures the cost of checking, before every acknowledgment, that the log file still exists. The
 * check is toggled per put, because its cost is far smaller than the second-to-second variation in
 * disk latency. The toggle is random, because a write's cost depends on its offset within a page.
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
  if (skipped < unchecked.length) throw new Error("a put bypassed the log file check under test");
  return { ms: median(checked), uncheckedMs: median(unchecked) };
}
