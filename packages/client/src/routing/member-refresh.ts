export interface MemberLookSetup {
  /** Whether there is a connection to every member that is known. */
  readonly isWhole: () => boolean;
  /** Asks the cluster who its members are, and where. */
  readonly ask: () => void;
}

const pauseFirstMs = 2_000;
const pauseMaxMs = 8_000;

/**
 * Lets a client in use notice members that have moved. It only hears of a new leader by itself. When all had
 * moved one after the other, it would know nobody's address any more.
 */
export class MemberRefresh {
  readonly #setup: MemberLookSetup;
  #pauseMs = pauseFirstMs;
  #dueMs: number | undefined;

  constructor(setup: MemberLookSetup) {
    this.#setup = setup;
  }

  /** The client makes a call at this time, or has a watch. Whoever stays away is asked about ever more rarely. */
  inUse(nowMs: number): void {
    // What was learned a moment ago is not connected yet.
    this.#dueMs ??= nowMs + this.#pauseMs;
    if (nowMs < this.#dueMs) return;
    const { isWhole, ask } = this.#setup;
    const misses = !isWhole();
    this.#pauseMs = misses ? Math.min(2 * this.#pauseMs, pauseMaxMs) : pauseFirstMs;
    this.#dueMs = nowMs + this.#pauseMs;
    if (misses) ask();
  }

  /** A member is elsewhere than before. Where one has moved the next one may follow. */
  learned(nowMs: number): void {
    this.#pauseMs = pauseFirstMs;
    this.#dueMs = nowMs + pauseFirstMs;
  }
}
