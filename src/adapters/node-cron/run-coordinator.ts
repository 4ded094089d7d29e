import { checkOf, isOptions, isText } from "../../client/api/arguments/checks.ts";
import { declareCall } from "../../client/api/arguments/declare-call.ts";
import type { EngineClient } from "../../client/api/engine-client.ts";
import { claim } from "../../coordination/claim/claim.ts";
import { isSkippedByBuild } from "../../coordination/internal/framework-build.ts";
import { waits, withClient } from "../../coordination/promised/with-client.ts";
import { isClient } from "../../coordination/recipe-checks.ts";
import { keyOf } from "../entry-keys.ts";
import { TTL_MS_MAX } from "../expiry.ts";
import { claimPrefix } from "../prefix-claims.ts";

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

/** A claim that ended at once would let every process run the task. */
const keepMsMin = 1_000;

const checkRunCoordinator = declareCall("runCoordinator", {
  client: isClient,
  options: isOptions<RunCoordinatorOptions>({
    prefix: isText,
    keepMs: checkOf(
      "a number of milliseconds",
      (ms) => typeof ms === "number" && !Number.isNaN(ms),
    ),
  }),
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
 * import cron from "node-cron";
 *
 * cron.setRunCoordinator(runCoordinator(client));
 * cron.schedule("0 3 * * *", () => deleteOldFiles(), { name: "cleanup", distributed: true });
 */
export function runCoordinator(
  client: EngineClient | PromiseLike<EngineClient>,
  options: RunCoordinatorOptions = {},
): RunCoordinator {
  checkRunCoordinator({ client, options });
  return withClient(client, (given) => newCoordinator(given, options), { shouldRun: waits() });
}

function newCoordinator(client: EngineClient, options: RunCoordinatorOptions): RunCoordinator {
  const prefix = claimPrefix(client, options?.prefix ?? "node-cron/", "runCoordinator");
  const keepMs = options?.keepMs ?? 3_600_000;
  return {
    shouldRun: (key, leaseMs) => {
      if (isSkippedByBuild("a task of node-cron")) return Promise.resolve(false);
      // node-cron passes on a task's `distributedLease` without checking it.
      const ttlMs = Math.min(Math.max(Number(leaseMs) || 0, keepMs, keepMsMin), TTL_MS_MAX);
      return claim(client, keyOf(prefix, key), { ttlMs });
    },
  };
}
