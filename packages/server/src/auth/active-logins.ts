import type { AuthState } from "@d-engine/kv";

/** When a login ends on this node unless it is used again. Each use moves `untilMs` forward. */
export interface LoginActivity {
  untilMs: number;
}

/** Maximum number of logins to track. A login that is forgotten ends at its signed expiry. */
const loginsMax = 16_384;

/**
 * Tracks the use of the logins that last while they are used, as etcd's do. Like etcd, each node
 * counts only the calls that it receives. It cannot know what was in use before it started, so a
 * login that it has not seen ends at its signed expiry.
 */
export class ActiveLogins {
  /** Returns the node's current users and roles. */
  readonly auth: () => AuthState;
  #byToken = new Map<string, LoginActivity>();

  constructor(auth: () => AuthState) {
    this.auth = auth;
  }

  /** Returns the activity of a token, which must have been verified. */
  of(token: string, signedUntilMs: number): LoginActivity {
    const known = this.#byToken.get(token);
    if (known !== undefined) return known;
    if (this.#byToken.size >= loginsMax) this.#forgetLessRecentHalf();
    const activity = { untilMs: signedUntilMs };
    this.#byToken.set(token, activity);
    return activity;
  }

  #forgetLessRecentHalf(): void {
    const logins = [...this.#byToken].sort(([, a], [, b]) => b.untilMs - a.untilMs);
    this.#byToken = new Map(logins.slice(0, loginsMax / 2));
  }
}
