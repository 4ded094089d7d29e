import type { AuthState } from "@d-engine/kv";

/** When a login ends on this node unless it is used again. Each use moves `untilMs` forward. */
export interface LoginActivity {
  untilMs: number;
}

/** Maximum number of logins to track. A login that is forgotten ends at its signed expiry. */
const loginsMax = 16_384;

/** How long after its signed expiry a login may still have been in use before a restart. */
const restartAgeMaxMs = 30 * 24 * 3_600_000;

/**
 * Tracks the use of the logins that last while they are used, as etcd's do. Like etcd, each node
 * counts only the calls that it receives. A node cannot know what was in use before it started, so
 * it counts its start as a use of every login up to a maximum age.
 */
export class ActiveLogins {
  /** Returns the node's current users and roles. */
  readonly auth: () => AuthState;
  readonly #startedMs: number;
  #byToken = new Map<string, LoginActivity>();

  /** @param startedMs the wall-clock time at which this node started */
  constructor(auth: () => AuthState, startedMs: number) {
    this.auth = auth;
    this.#startedMs = startedMs;
  }

  /** Returns the activity of a token, which must have been verified. */
  of(token: string, signedUntilMs: number, idleMs: number): LoginActivity {
    const known = this.#byToken.get(token);
    if (known !== undefined) return known;
    if (this.#byToken.size >= loginsMax) this.#forgetLessRecentHalf();
    const isRecent = this.#startedMs - signedUntilMs <= restartAgeMaxMs;
    const activity = { untilMs: Math.max(signedUntilMs, isRecent ? this.#startedMs + idleMs : 0) };
    this.#byToken.set(token, activity);
    return activity;
  }

  #forgetLessRecentHalf(): void {
    const logins = [...this.#byToken].sort(([, a], [, b]) => b.untilMs - a.untilMs);
    this.#byToken = new Map(logins.slice(0, loginsMax / 2));
  }
}
