import { PODS, type PodTemplate } from "./pod-set.js";

/**
 * One configuration for all pods, and for good. `replaceAfterMs`: how long a member is silent until an empty
 * volume may take its place; 0 for never.
 */
export function oneConfiguration(root: string, replaceAfterMs = 0): PodTemplate {
  const env = {
    D_ENGINE__CLUSTER__INITIAL_CLUSTER: "d-engine-{1..3}.d-engine:9081",
    ...(replaceAfterMs === 0 ? {} : { D_ENGINE__CLUSTER__REPLACE_AFTER_MS: `${replaceAfterMs}` }),
  };
  return { root, env: () => env };
}

/** Whose data and manifests every later version must take over. */
export const FIRST_RELEASE = "d4c5d88";

/** What the manifest of the first release gives its pods: an id each, and a list of long names. */
export function firstManifest(root: string): PodTemplate {
  const addressOf = (pod: number): string => `d-engine-${pod}.d-engine.d-engine.svc:9081`;
  const list = PODS.map((pod) => `${pod}=${addressOf(pod)}`).join(",");
  return {
    root,
    env: (pod) => ({
      D_ENGINE__CLUSTER__NODE_ID: String(pod),
      D_ENGINE__CLUSTER__ADVERTISE_ADDRESS: addressOf(pod),
      D_ENGINE__CLUSTER__INITIAL_CLUSTER: list,
      D_ENGINE__CLUSTER__LISTEN_ADDRESS: "0.0.0.0:9081",
    }),
  };
}
