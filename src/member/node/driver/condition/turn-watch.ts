import type { Clock } from "../../../../base/ports/clock.ts";
import type { Logger } from "../../../../base/ports/logger.ts";
import { type WorkDone, workDone, workSince } from "../../../../base/work.ts";

export interface TurnWatchSetup {
  readonly clock: Clock;
  readonly logger: Logger;
  /**
   * Returns the CPU time used by the process, in milliseconds, so that a suspended or CPU-starved
   * process is not mistaken for a long iteration. If omitted, elapsed time is used.
   */
  readonly cpuMs?: (() => number) | undefined;
}

/** An event-loop iteration longer than this delays heartbeats, votes and responses. */
export const LONG_TURN_MS = 50;
/** Minimum interval between warnings. Each warning reports how many were suppressed before it. */
const warnIntervalMs = 10_000;

/** Measures event-loop iterations by how late ticks fire, and logs the causes of long ones. */
export class TurnWatch {
  /** The longest iteration since startup. */
  longestMs = 0;
  /** Number of iterations longer than `LONG_TURN_MS`. */
  longTurns = 0;
  readonly #setup: TurnWatchSetup;
  #cpuMs: number;
  #work: WorkDone = workDone();
  #warnedMs = Number.NEGATIVE_INFINITY;
  /** Long iterations since the last warning. */
  #suppressed = 0;

  constructor(setup: TurnWatchSetup) {
    this.#setup = setup;
    this.#cpuMs = this.#cpuNow();
  }

  tick(lateMs: number): void {
    const cpuMs = this.#cpuNow();
    const turnMs = Math.min(lateMs, cpuMs - this.#cpuMs);
    if (turnMs > this.longestMs) this.longestMs = turnMs;
    if (turnMs > LONG_TURN_MS) this.#long(turnMs, this.#setup.clock.nowMs());
    this.#cpuMs = cpuMs;
    this.#work = workDone();
  }

  #long(turnMs: number, nowMs: number): void {
    this.longTurns += 1;
    if (nowMs - this.#warnedMs < warnIntervalMs) {
      this.#suppressed += 1;
      return;
    }
    const others =
      this.#suppressed === 0 ? "" : `; ${this.#suppressed} more since the last warning`;
    const line = `an event-loop iteration took ${Math.round(turnMs)} ms: ${this.#causes()}${others}`;
    this.#setup.logger.warn(line);
    this.#warnedMs = nowMs;
    this.#suppressed = 0;
  }

  #causes(): string {
    const causes = workSince(this.#work).slice(0, causesMax);
    if (causes.length === 0) {
      return "application code or garbage collection, not d-engine";
    }
    return causes.map(([kind, steps]) => `${kind} (${Math.ceil(steps)} steps)`).join(", ");
  }

  #cpuNow(): number {
    return this.#setup.cpuMs?.() ?? this.#setup.clock.nowMs();
  }
}

const causesMax = 3;
