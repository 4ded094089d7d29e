import { EmbeddedEngine } from "@d-engine/harness/workspace";
import { FileLink } from "@d-engine/storage/internal";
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
 *
 * This runs the workspace's build, because the package's copy of `FileLink` cannot be reached.
 */
export async function measureCheckCost(
  dataDir: string,
  value: Uint8Array,
  durationMs: number,
): Promise<CheckCost> {
  const engine = await EmbeddedEngine.start(dataDir);
  const client = engine.client();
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
  // One slow put can take all the time of a quick run.
  while (performance.now() < untilMs || checked.length === 0 || unchecked.length === 0) {
    if (Math.random() < 0.5) unchecked.push(await timePut(skip));
    else checked.push(await timePut(checkQuickly));
  }
  FileLink.prototype.checkQuickly = checkQuickly;
  await engine.stop();
  if (skipped < unchecked.length) throw new Error("a put bypassed the log file check under test");
  return { ms: median(checked), uncheckedMs: median(unchecked) };
}
