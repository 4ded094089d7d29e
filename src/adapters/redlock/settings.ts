import { checkOf, type FieldChecks, isNumber } from "../../client/api/arguments/checks.ts";

/** Redlock's settings, with the same defaults. */
export interface Settings {
  /**
   * Safety margin for clock drift: the holder treats a lock as expiring early by this fraction of
   * its duration.
   * @defaultValue 0.01
   */
  readonly driftFactor: number;
  /**
   * Maximum number of retries when a resource is locked or the cluster does not respond. Use -1 for
   * no limit.
   * @defaultValue 10
   */
  readonly retryCount: number;
  /**
   * Delay between attempts, in milliseconds.
   * @defaultValue 200
   */
  readonly retryDelay: number;
  /**
   * Maximum random deviation from `retryDelay`, in milliseconds.
   * @defaultValue 100
   */
  readonly retryJitter: number;
  /**
   * `using` extends a lock this many milliseconds before it expires.
   * @defaultValue 500
   */
  readonly automaticExtensionThreshold: number;
}

const isFiniteNumber = checkOf("a finite number", Number.isFinite);

export const SETTING_CHECKS: FieldChecks<Settings> = {
  driftFactor: isFiniteNumber,
  retryCount: isNumber,
  retryDelay: isFiniteNumber,
  retryJitter: isFiniteNumber,
  automaticExtensionThreshold: isFiniteNumber,
};

export const SETTING_DEFAULTS: Settings = Object.freeze({
  driftFactor: 0.01,
  retryCount: 10,
  retryDelay: 200,
  retryJitter: 100,
  automaticExtensionThreshold: 500,
});

/** Returns `base` with the settings in `given`, except those that are `undefined` or `null`. */
export function withSettings(base: Settings, given: Partial<Settings> | undefined): Settings {
  const defined = Object.entries(given ?? {}).filter(([, value]) => (value ?? null) !== null);
  if (defined.length === 0) return base;
  return { ...base, ...Object.fromEntries(defined) };
}
