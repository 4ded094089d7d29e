import { EngineError, isEngineError } from "../../../base/errors.ts";
import type { NodeId } from "../../../base/ids.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { Logger } from "../../../base/ports/logger.ts";
import type { Member, MembershipConfiguration } from "../../../raft/membership/configuration.ts";
import { encodeSystemCommand } from "../driver/membership/system-command.ts";
import { BASE_LEVEL, FEATURE_LEVEL, type FeatureGate } from "../kv-node/feature-gate.ts";

export interface FeatureLevelsSetup {
  readonly self: NodeId;
  /** The level of this build. */
  readonly own: number;
  /** Returns the feature level recorded in the replicated state. */
  readonly recorded: () => number;
  /** The current configuration, committed or not. */
  readonly configuration: () => MembershipConfiguration;
  /** Returns the level from a peer's last handshake, or 0 if there was none. */
  readonly announced: (id: NodeId) => number;
  /** Whether this node is the leader and has applied its no-op entry. */
  readonly leads: () => boolean;
  /** Proposes a command. Rejects if this node is not the leader. */
  readonly propose: (command: Uint8Array) => Promise<unknown>;
  readonly clock: Pick<Clock, "nowMs">;
  readonly logger: Logger;
}

/** The delay after a failed proposal, whose cause, such as a full disk, tends to persist. */
const retryMs = 5_000;

/**
 * Gates new entry types on the leader (rule: feature-levels). Members announce their level in each
 * handshake. The highest level that all of them support is written to the log as soon as it is
 * known, and stays in effect from then on. So neither a member that is down nor a newly started
 * leader blocks its entries later. An older build stops with an explanatory error when it reaches
 * the level entry.
 */
export class FeatureLevels implements FeatureGate {
  readonly #setup: FeatureLevelsSetup;
  #recording = 0;
  #retryAtMs = Number.NEGATIVE_INFINITY;

  constructor(setup: FeatureLevelsSetup) {
    this.#setup = setup;
  }

  /**
   * Returns the command with which a new leader without peers records the base level. It shares the
   * sync of the no-op entry. With peers, the term marker does that.
   */
  static firstCommand(recorded: number): Uint8Array | undefined {
    if (recorded >= BASE_LEVEL) return undefined;
    return encodeSystemCommand({ kind: "raiseLevel", level: BASE_LEVEL });
  }

  refusal(level: number): EngineError | undefined {
    if (this.#setup.recorded() >= level) return undefined;
    const behind = this.#members().filter(({ id }) => this.#levelOf(id) < level);
    if (behind.length > 0) return this.#mismatch(level, behind);
    // The level entry is queued ahead of the command that needs it, so either it is logged first or
    // neither is logged.
    this.record();
    return undefined;
  }

  tick(): void {
    if (this.#setup.clock.nowMs() >= this.#retryAtMs) this.record();
  }

  /**
   * On the leader, proposes the highest level that all members support, unless it is recorded.
   * Returns whether such a proposal is in flight.
   */
  record(): boolean {
    const { own, recorded, leads } = this.#setup;
    if (recorded() >= own || !leads()) return false;
    const level = Math.min(own, ...this.#members().map(({ id }) => this.#levelOf(id)));
    if (level > Math.max(recorded(), this.#recording)) void this.#propose(level);
    return this.#recording > 0;
  }

  #members(): readonly Member[] {
    const { members, leaving = [] } = this.#setup.configuration();
    return [...members, ...leaving];
  }

  /** A member that is absent has at least the base level, or it will be refused when it returns. */
  #levelOf(id: NodeId): number {
    const { self, own, announced } = this.#setup;
    return id === self ? own : Math.max(BASE_LEVEL, announced(id));
  }

  /** Clients do not retry this code. A retried write would hold up the writes that follow it. */
  #mismatch(level: number, behind: readonly Member[]): EngineError {
    const older = behind.filter(({ id }) => this.#setup.announced(id) > 0);
    const names = (members: readonly Member[]): string =>
      members.map(({ id, address }) => `node ${id} (${address})`).join(", ");
    const why =
      older.length > 0
        ? `which ${names(older)} does not support; install the leader's version there`
        : `but the leader has not heard from ${names(behind)} yet, which might not support it; ` +
          'start the node, or run "d-engine member remove"';
    return new EngineError(
      "VERSION_MISMATCH",
      `this operation needs feature level ${level}, ${why}`,
    );
  }

  async #propose(level: number): Promise<void> {
    const { propose, clock, logger } = this.#setup;
    this.#recording = level;
    try {
      await propose(encodeSystemCommand({ kind: "raiseLevel", level }));
      logger.info(`the cluster now uses feature level ${level}`);
    } catch (error) {
      if (!isEngineError(error)) throw error;
      this.#retryAtMs = clock.nowMs() + retryMs;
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
