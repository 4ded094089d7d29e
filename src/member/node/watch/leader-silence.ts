import { EngineError } from "../../../base/errors.ts";
import { LEADER_SILENT_MS } from "../driver/condition/health.ts";

/**
 * Decides when watchers should move to another node. A node that is partitioned, or was removed
 * without knowing it, would otherwise silently stop delivering events.
 */
export class LeaderSilence {
  #silentMs = 0;

  /** Called periodically. Returns the error for watches if the leader has been silent too long. */
  review(silentMs: number): EngineError | undefined {
    this.#silentMs = silentMs;
    return this.refusal;
  }

  get refusal(): EngineError | undefined {
    if (this.#silentMs < LEADER_SILENT_MS) return undefined;
    const heard = `this node has not heard from a leader for ${Math.round(this.#silentMs / 1_000)} s`;
    return new EngineError(
      "CLUSTER_UNAVAILABLE",
      `${heard}, so it may miss changes; watch on another node`,
    );
  }
}
