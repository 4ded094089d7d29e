import type { ClaimingConfig } from "../embedded-engine.js";
import type { SharedConfig } from "./shared-engine.js";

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
