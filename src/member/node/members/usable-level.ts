import type { EngineError } from "../../../base/errors.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import { FEATURE_LEVEL } from "../kv-node/feature-gate.ts";

/** Refuses a level that a process which may take over this node's directory does not support. */
export type LevelObjection = (level: number) => EngineError | undefined;

/** How often a member checks whether the older processes have left. */
const recheckMs = 1_000;

/**
 * The highest feature level that all processes of this member's directory support. Only this member
 * sees those processes, so it announces the level to its peers (rule: feature-levels).
 */
export class UsableLevel {
  current = FEATURE_LEVEL;
  /** Called when the peers need a new handshake. */
  onChange: (() => void) | undefined;
  readonly #objection: LevelObjection | undefined;
  readonly #recorded: () => number;
  readonly #clock: Clock;
  #reviewedMs = 0;

  constructor(objection: LevelObjection | undefined, recorded: () => number, clock: Clock) {
    this.#objection = objection;
    this.#recorded = recorded;
    this.#clock = clock;
    this.review();
  }

  /** Call when a process may have joined. */
  review(): void {
    this.#reviewedMs = this.#clock.nowMs();
    let level = FEATURE_LEVEL;
    while (level > this.#recorded() && this.#objection?.(level) !== undefined) level -= 1;
    if (level === this.current) return;
    this.current = level;
    this.onChange?.();
  }

  tick(): void {
    const isHeldBack = this.current < FEATURE_LEVEL;
    if (isHeldBack && this.#clock.nowMs() - this.#reviewedMs >= recheckMs) this.review();
  }
}
