import { PODS, type PodTemplate } from "./pod-set.ts";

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

/** The commit whose data and manifests every later version must accept. */
export const FIRST_RELEASE = "d4c5d88";

/** The first release's manifest: an explicit id per pod and a list of fully qualified names. */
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
