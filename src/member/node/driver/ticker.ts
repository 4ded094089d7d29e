import type { ClockWatch } from "../../../base/clock-watch.ts";
import type { Clock, Timer } from "../../../base/ports/clock.ts";

export interface TickerSetup {
  readonly clock: Clock;
  readonly clocks: ClockWatch;
  readonly heartbeatIntervalMs: number;
  readonly electionTimeoutMs: number;
  /** Called on each tick with the time by which a busy event loop delayed it. */
  readonly onTick: (lateMs: number) => void;
  /** Called when a tick detects a clock jump, just before `onTick`. */
  readonly onClockJump: (byMs: number) => void;
  /** Returns when the next tick is needed. A time in the past means now. */
  readonly tickDueMs: () => number;
}

/** Ticks per heartbeat interval while the node is busy. */
const ticksPerHeartbeat = 10;
/** Ticks per election timeout while the node is idle. */
const ticksPerElection = 4;
/** Longest interval between idle ticks, and so the maximum delay of periodic work. */
const idleMsMax = 250;
/** A tick comes before a timeout of this length ends, even if the call does not ask for one. */
export const TICK_WITHIN_MS = 2 * idleMsMax;
/** Timers have millisecond resolution and can fire 1 ms early, which would waste a tick. */
const earlyMsMax = 1;

/**
 * Drives the node's timers and detects clock jumps. Ticks ten times per heartbeat interval while
 * busy, and otherwise when work is due, but at least every 250 ms. Idle ticks are rare because
 * waking the process costs more than the work that an idle node does.
 */
export class Ticker {
  readonly #setup: TickerSetup;
  #timer: Timer | undefined;
  #plannedMs: number;
  /** Whether the next tick is on the slower idle schedule. */
  #isIdle = false;
  #stopped = false;

  constructor(setup: TickerSetup) {
    this.#setup = setup;
    this.#plannedMs = setup.clock.nowMs();
  }

  /** Ticks now and schedules the next tick. */
  tick(): void {
    const { clock, clocks, onTick, onClockJump } = this.#setup;
    const nowMs = clock.nowMs();
    const lateMs = Math.max(0, nowMs - this.#plannedMs);
    const jumpMs = clocks.jumpMs();
    if (jumpMs !== 0) onClockJump(jumpMs);
    try {
      onTick(lateMs);
    } finally {
      this.#plan(nowMs);
    }
  }

  /** Brings the next tick forward if work has become due sooner, according to `dueMs`. */
  review(dueMs = this.#setup.tickDueMs): void {
    if (!this.#isIdle || dueMs() + earlyMsMax >= this.#plannedMs) return;
    this.#plan(this.#setup.clock.nowMs());
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
  }

  #plan(sinceMs: number): void {
    if (this.#stopped) return;
    const { clock, heartbeatIntervalMs, electionTimeoutMs, tickDueMs } = this.#setup;
    const shortestMs = heartbeatIntervalMs / ticksPerHeartbeat;
    const latestMs = sinceMs + Math.min(electionTimeoutMs / ticksPerElection, idleMsMax);
    const dueMs = tickDueMs();
    this.#isIdle = dueMs > sinceMs + shortestMs;
    if (!this.#isIdle) this.#plannedMs = sinceMs + shortestMs;
    // If work such as a heartbeat is due just after the regular tick, one tick serves both.
    else this.#plannedMs = dueMs > latestMs + shortestMs ? latestMs : dueMs + earlyMsMax;
    this.#timer?.cancel();
    this.#timer = clock.setTimer(Math.max(0, this.#plannedMs - clock.nowMs()), () => this.tick());
  }
}
