import type { Clock } from "../../../base/ports/clock.ts";
import type { DeadlineOptions } from "./request-options.ts";

export interface BlockWatchSetup {
  readonly clock: Clock;
  /** Whether the node leads without peers. A block may have deposed any other node. */
  readonly isAlone: () => boolean;
  readonly onBlock: (endedMs: number) => void;
}

/** Ticks are at most 250 ms apart, so a gap of this length shows that the event loop was blocked. */
export const BLOCK_MS = 1_000;

/** A process that keeps blocking must still learn that its calls make no progress. */
export const RESTARTS_MAX = 10;

/** Returns how often the timeout of a call may start over after a block. */
export function restartsOf(options: DeadlineOptions | undefined): number {
  return options?.timeoutMs === undefined || options.isDefaultTimeout ? RESTARTS_MAX : 0;
}

/** Notices blocks of the event loop, after which default timeouts start over (rule: blocked-calls). */
export class BlockWatch {
  readonly #setup: BlockWatchSetup;
  #awakeMs: number;
  #endedMs = Number.NEGATIVE_INFINITY;

  constructor(setup: BlockWatchSetup) {
    this.#setup = setup;
    this.#awakeMs = setup.clock.nowMs();
  }

  /** Records that the node is running. Call it before checking a deadline. */
  awake(nowMs: number): void {
    const gapMs = nowMs - this.#awakeMs;
    this.#awakeMs = nowMs;
    if (gapMs < BLOCK_MS || !this.#setup.isAlone()) return;
    this.#endedMs = nowMs;
    this.#setup.onBlock(nowMs);
  }

  /** Returns when the latest block ended, which may be now. */
  readonly endedMs = (): number => {
    this.awake(this.#setup.clock.nowMs());
    return this.#endedMs;
  };
}
