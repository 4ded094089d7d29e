import type { EngineClient } from "@d-engine/client";
import { declareCall, isNumber, isOptions, isText } from "@d-engine/client/internal";
import { claim, isClient } from "@d-engine/coordination/internal";

/** A coordinator to pass to `cron.setRunCoordinator` in node-cron 4. */
export interface RunCoordinator {
  /** Returns whether this process should execute the run. `key` names the task and its time. */
  shouldRun(key: string, ttlMs: number): Promise<boolean>;
}

/** Options for `runCoordinator`. */
export interface RunCoordinatorOptions {
  /**
   * Key prefix.
   * @defaultValue "node-cron/"
   */
  readonly prefix?: string;
  /**
   * How long to remember that a run was claimed, in milliseconds. All machines' clocks must agree
   * to within this time, or a machine with a slow clock repeats the run.
   * @defaultValue 3600000
   */
  readonly keepMs?: number;
}

const checkRunCoordinator = declareCall("runCoordinator", {
  client: isClient,
  options: isOptions<RunCoordinatorOptions>({ prefix: isText, keepMs: isNumber }),
});

/**
 * Makes each run of a `distributed` task execute in only one process: the first to claim it. If the
 * cluster is unavailable, for example while another process takes over the engine, the claim is
 * retried for up to 30 seconds. After that, node-cron skips the run in this process and reports the
 * failure.
 *
 * A run is never started twice, even if its process dies partway through.
 *
 * @example
 * cron.setRunCoordinator(runCoordinator(client));
 * cron.schedule("0 3 * * *", cleanUp, { name: "cleanup", distributed: true });
 */
export function runCoordinator(
  client: EngineClient,
  options: RunCoordinatorOptions = {},
): RunCoordinator {
  checkRunCoordinator({ client, options });
  const { prefix = "node-cron/", keepMs = 3_600_000 } = options;
  return {
    shouldRun: (key, ttlMs) => {
      return claim(client, prefix + key, { ttlMs: Math.max(ttlMs, keepMs) });
    },
  };
}
