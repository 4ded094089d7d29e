import type { ClaimingConfig } from "../embedded-engine.ts";
import type { SharedConfig } from "./shared-engine.ts";

/** Leaves out the options that only a `SharedEngine` has. */
export function engineSettingsOf(given: SharedConfig & ClaimingConfig): ClaimingConfig {
  const {
    mayHost: _,
    inThread: _thread,
    exactlyOnce: _once,
    localReads: _reads,
    ...config
  } = given;
  return config;
}

/** Whether an engine with these settings serves other machines. */
export function listens({ listen, initialCluster, join }: SharedConfig): boolean {
  return (listen ?? initialCluster ?? join) !== undefined;
}
