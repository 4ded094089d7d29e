import type { PodTemplate } from "./pod-set.ts";

/**
 * One permanent configuration for all pods. `replaceAfterMs` is how long a member must be silent
 * before a pod with an empty volume may replace it; 0 means never.
 */
export function oneConfiguration(root: string, replaceAfterMs = 0): PodTemplate {
  const env = {
    D_ENGINE__CLUSTER__INITIAL_CLUSTER: "d-engine-{1..3}.d-engine:9081",
    ...(replaceAfterMs === 0 ? {} : { D_ENGINE__CLUSTER__REPLACE_AFTER_MS: `${replaceAfterMs}` }),
  };
  return { root, env: () => env };
}
