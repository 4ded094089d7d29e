import type { Clock } from "../base/ports/clock.ts";
import type { Logger } from "../base/ports/logger.ts";
import { AbstractKvClient } from "../client/api/kv/abstract-kv-client.ts";
import type { RecipeScope } from "../client/api/recipe-scope.ts";
import type { CoordinationClient } from "./coordination-client.ts";
import { programDateMsOf, TestDate } from "./internal/test-date.ts";

/** The dependencies of a coordination recipe. */
export interface RecipePorts {
  readonly client: CoordinationClient;
  readonly clock: Clock;
}

/** Uses the client's clock, so that locks and the client's leases agree on the time. */
export function portsOf(client: CoordinationClient): RecipePorts {
  return { client, clock: AbstractKvClient.clockOf(client) };
}

/**
 * Returns the internals that our own clients have. Avoids `instanceof`, because a development server
 * may load a second copy of this package next to the one that made the client.
 */
export function internalsOf(
  client: CoordinationClient,
): Partial<
  Pick<
    AbstractKvClient,
    | "recipeScope"
    | "leaseOwner"
    | "storeKey"
    | "storeAddress"
    | "onClose"
    | "standby"
    | "writesExactlyOnce"
    | "writeOrder"
  >
> {
  return client as Partial<AbstractKvClient>;
}

/** The scope of the engine that `client` belongs to, unless the client is remote. */
export function scopeOf(client: CoordinationClient): RecipeScope | undefined {
  return internalsOf(client).recipeScope;
}

/** The logger of the engine that `client` belongs to, if the program has passed one. It never throws. */
export function loggerOf(client: CoordinationClient): Logger | undefined {
  return scopeOf(client)?.logger;
}

/** Returns the total time for which a host was starting or busy (rule: takeover-wait). */
export function pausedMsOf(client: CoordinationClient): number {
  return internalsOf(client).standby?.pausedMs ?? 0;
}

/** Runs `work`. If the engine of `client` closes meanwhile, it first waits for `work` to end. */
export function runningOn<T>(client: CoordinationClient, work: () => Promise<T>): Promise<T> {
  return scopeOf(client)?.running(work) ?? work();
}

/** Returns the date that jobs and schedules go by. It follows fake timers and `skipTime`. */
export function dateMsOf(clock: Clock): number {
  return programDateMsOf(clock) + TestDate.skippedMsOf(clock);
}
