export interface MemberRefreshSetup {
  /** Whether every known member is connected. */
  readonly isFullyConnected: () => boolean;
  /** Fetches the current members and their addresses. */
  readonly ask: () => void;
}

const pauseFirstMs = 2_000;
const pauseMaxMs = 8_000;

/**
 * Refreshes the member addresses while the client is active. Failed calls reveal only the new
 * leader's address, so without this refresh the client would have no valid address left if all
 * members moved one by one.
 */
export class MemberRefresh {
  readonly #setup: MemberRefreshSetup;
  #pauseMs = pauseFirstMs;
  #dueMs: number | undefined;

  constructor(setup: MemberRefreshSetup) {
    this.#setup = setup;
  }

  /** Called while the client is active. Refreshes with backoff if a member is disconnected. */
  inUse(nowMs: number): void {
    // Allow time to connect to newly learned members.
    this.#dueMs ??= nowMs + this.#pauseMs;
    if (nowMs < this.#dueMs) return;
    const { isFullyConnected, ask } = this.#setup;
    const misses = !isFullyConnected();
    this.#pauseMs = misses ? Math.min(2 * this.#pauseMs, pauseMaxMs) : pauseFirstMs;
    this.#dueMs = nowMs + this.#pauseMs;
    if (misses) ask();
  }

  /** Resets the backoff after a member has changed address, since other members may do so too. */
  learned(nowMs: number): void {
    this.#pauseMs = pauseFirstMs;
    this.#dueMs = nowMs + pauseFirstMs;
  }
}
