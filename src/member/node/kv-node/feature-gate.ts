import type { EngineError } from "../../../base/errors.ts";

/**
 * A feature level specifies which commands a build can apply. All members must support a level
 * before its commands are proposed (rule: feature-levels).
 *
 * `BASE_LEVEL` is the level of 0.6.0. A member below it is refused, so its commands need no
 * announcement. Stored data may still record a lower level.
 */
export const FEATURE_LEVEL = 12;

export { BASE_LEVEL } from "../../../store/kv/commands.ts";

/** Checks whether all members support a feature level. */
export interface FeatureGate {
  /**
   * Returns `VERSION_MISMATCH` if the leader must not propose commands of this level yet. Otherwise
   * returns `undefined`, and the cluster records the level.
   */
  refusal(level: number): EngineError | undefined;
}

/** Allows every level. For a single node or a simulated cluster, where all nodes run one build. */
export const openGate: FeatureGate = { refusal: () => undefined };
