import { startProcessSystem } from "./process-system.ts";
import type { System, SystemOptions } from "./system.ts";

/** Starts the raw limit (a minimal durable store) as a single-process system. */
export function startRawLimit(options: SystemOptions): Promise<System> {
  const { folder, segmentBytes } = options;
  const target = { kind: "raw", folder, segmentBytes } as const;
  return startProcessSystem("raw limit", target, ["put", "lease", "eventual", "local"], options);
}
