import type { EngineError } from "../../../base/errors.ts";

/**
 * A feature level specifies which commands a build can apply. All members must support a level
 * before its commands are proposed (rule: feature-levels).
 * - 1: the three basic writes, without TTLs
 * - 2: the `d_engine.kv.v1` commands, TTLs, sessions and timestamps
 * - 3: users, roles and the writer's identity
 * - 4: puts that keep their key's lease
 * - 5: member addresses
 * - 6: commands used only by the etcd API
 * - 7: wall-clock expiry and count compares
 * - 8: deep transactions and large deletes, and reserved node IDs
 * - 9: the record of a replaced voter that is expected back
 * - 10: the command that raises a restored cluster's revision, and alarms that operators raise.
 *   The restore records this level.
 * - 11: the exchange of a queue's worker
 * - 12: additions to counters
 */
export const FEATURE_LEVEL = 12;

export const PLACES_LEVEL = 5;
export const EXPECTED_MEMBER_LEVEL = 9;
export const ALARMS_LEVEL = 10;
export {
  AUTH_LEVEL,
  COUNTER_LEVEL,
  ETCD_PARITY_LEVEL,
  EXCHANGE_LEVEL,
  KV_COMMANDS_LEVEL,
  RESTORED_CLUSTER_LEVEL,
} from "../../../store/kv/commands.ts";

/** Checks whether all members support a feature level. */
export interface FeatureGate {
  /**
   * Returns an error if the leader must not propose commands of this level yet. Otherwise returns
   * `undefined`, and the cluster records the level.
   */
  refusal(level: number): EngineError | undefined;
  /** Can refuse a level that is not recorded yet, for a reason other than the members. @internal */
  objection?: (level: number) => EngineError | undefined;
  /** Call when a process, which may be of an older release, joins the node's directory. @internal */
  readonly onProcessJoined?: () => void;
}

/** Allows every level. For a single node or a simulated cluster, where all nodes run one build. */
export const openGate: FeatureGate = { refusal: () => undefined };
