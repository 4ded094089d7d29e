import { EngineError, isEngineError } from "../../../base/errors.ts";
import type { NodeId } from "../../../base/ids.ts";
import type { Logger } from "../../../base/ports/logger.ts";
import type { MembershipConfiguration } from "../../../raft/membership/configuration.ts";
import { encodeSystemCommand } from "../driver/membership/system-command.ts";
import { EXCHANGE_LEVEL, FEATURE_LEVEL, type FeatureGate } from "../kv-node/feature-gate.ts";
import type { LevelObjection } from "./usable-level.ts";

export interface FeatureLevelsSetup {
  readonly self: NodeId;
  /** Returns the feature level recorded in the replicated state. */
  readonly recorded: () => number;
  /** The current configuration, committed or not. */
  readonly configuration: () => MembershipConfiguration;
  /** Returns the level from a peer's last handshake, or 0 if there was none. */
  readonly announced: (id: NodeId) => number;
  /** Proposes a command. Rejects if this node is not the leader. */
  readonly propose: (command: Uint8Array) => Promise<unknown>;
  readonly logger: Logger;
}

/**
 * Gates new entry types on the leader (rule: feature-levels). Members announce their level in each
 * handshake. A level that all members support is written to the log before the first entry that
 * needs it, and stays in effect from then on. So neither a member that is down nor a newly started
 * leader blocks such entries later. An older build stops with an explanatory error when it reaches
 * the level entry.
 */
export class FeatureLevels implements FeatureGate {
  /** @internal */
  objection?: LevelObjection;
  /** @internal */
  onProcessJoined?: () => void;
  readonly #setup: FeatureLevelsSetup;
  #recording = 0;

  constructor(setup: FeatureLevelsSetup) {
    this.#setup = setup;
  }

  refusal(level: number): EngineError | undefined {
    const { recorded } = this.#setup;
    if (recorded() >= level) return undefined;
    const objection = this.#recording < level ? this.objection?.(level) : undefined;
    const refusal = objection ?? this.#behind(level);
    // The level entry is queued ahead of the command that needs it, so either it is logged first or
    // neither is logged.
    if (refusal === undefined && this.#recording < level) void this.#record(level);
    return refusal;
  }

  /** Whether every member is known to run a version that reads paged directories. @internal */
  get isUpgraded(): boolean {
    return this.#setup.recorded() >= EXCHANGE_LEVEL || this.#behind(EXCHANGE_LEVEL) === undefined;
  }

  #behind(level: number): EngineError | undefined {
    const { self, configuration, announced } = this.#setup;
    const { members, leaving = [] } = configuration();
    const levelOf = (id: NodeId): number => (id === self ? FEATURE_LEVEL : announced(id));
    const behind = [...members, ...leaving].filter(({ id }) => levelOf(id) < level);
    if (behind.length === 0) return undefined;
    const older = behind.filter(({ id }) => levelOf(id) > 0);
    const name = ({ id, address }: { id: NodeId; address: string }) => `node ${id} (${address})`;
    if (older.length > 0) {
      return new EngineError(
        "VERSION_MISMATCH",
        `this operation needs feature level ${level}, which ${older.map(name).join(", ")} does ` +
          "not support; install the leader's version there",
      );
    }
    return new EngineError(
      "CLUSTER_UNAVAILABLE",
      `this operation needs feature level ${level}, but the leader has not heard from ` +
        `${behind.map(name).join(", ")} yet, which might not support it; start the node, or ` +
        'run "d-engine member remove"',
    );
  }

  async #record(level: number): Promise<void> {
    const { propose, logger } = this.#setup;
    this.#recording = level;
    try {
      await propose(encodeSystemCommand({ kind: "raiseLevel", level }));
      logger.info(`the cluster now uses feature level ${level}`);
    } catch (error) {
      // The next command that needs this level triggers another attempt.
      if (!isEngineError(error)) throw error;
      logger.info(`feature level ${level} not recorded yet: ${error.message}`);
    } finally {
      this.#recording = 0;
    }
  }
}

/** Throws `VERSION_MISMATCH` if the log may contain entries that this version does not support. */
export function checkLevel(level: number): void {
  if (level <= FEATURE_LEVEL) return;
  throw new EngineError(
    "VERSION_MISMATCH",
    `the cluster uses feature level ${level}, but this version supports only up to ` +
      `${FEATURE_LEVEL}; install a newer version`,
  );
}
