import { backoffMs } from "../../base/timing/backoff.ts";
import { spread } from "../../coordination/internal/retry-backoff.ts";
import type { JobRecord } from "./job-record.ts";

const defaultBackoff = { firstMs: 1_000, maxMs: 3_600_000 };

/** Returns the delay after the last of `failures` attempts at a job or step. `name` seeds the jitter. */
export function retryDelayMs(
  backoff: JobRecord["backoff"],
  failures: number,
  name: string,
): number {
  if (typeof backoff?.fixedMs === "number") return backoff.fixedMs;
  const firstMs = backoff?.firstMs ?? defaultBackoff.firstMs;
  const maxMs = backoff?.maxMs ?? Math.max(firstMs, defaultBackoff.maxMs);
  return backoffMs({ firstMs, maxMs }, Math.min(failures - 1, 64), spread(name));
}
