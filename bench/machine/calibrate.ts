import { quantile } from "../judge/statistics.ts";

const loops = 40;
const additions = 2_000_000;

/**
 * Estimates machine noise by timing a small loop repeatedly. Returns how much slower the 90th
 * percentile was than the fastest run, as a fraction.
 */
export function calibrationSpread(): number {
  const millis: number[] = [];
  let sum = 0;
  for (let loop = 0; loop < loops; loop++) {
    const beganMs = performance.now();
    for (let n = 0; n < additions; n++) sum = (sum + n) | 0;
    millis.push(performance.now() - beganMs);
  }
  if (Number.isNaN(sum)) throw new Error("the calibration loop did not run");
  // Skip the first runs, before V8 has optimized the loop.
  const measured = millis.slice(loops / 4);
  const shortest = Math.min(...measured);
  return (quantile(measured, 0.9) - shortest) / shortest;
}
