import { EngineError } from "../../../base/errors.ts";

/** Failed logins allowed per user name before throttling, and the rate at which they decay. */
const failuresMax = 10;
const decayPerMs = 1 / 1_000;
/** Maximum user names tracked. Beyond this, the name with the oldest failure is evicted. */
const namesMax = 1_024;
/** Maximum password hashes running or queued, across all users. */
const waitingMax = 64;

export interface AuthMetrics {
  readonly authSucceeded: number;
  /** Logins rejected for a wrong user name or password. */
  readonly authFailed: number;
  /** Logins rejected by the rate limit before the password was checked. */
  readonly authLimited: number;
}

/**
 * Rate-limits password guessing on one node. Passwords are hashed one at a time, because hashing
 * takes a whole core. A user name with too many failures is throttled, so an
 * attacker can delay that user's password logins but cannot block the user's tokens.
 */
export class Attempts {
  readonly #nowMs: () => number;
  readonly #failures = new Map<string, { count: number; sinceMs: number }>();
  #last: Promise<unknown> = Promise.resolve();
  #waiting = 0;
  #succeeded = 0;
  #failed = 0;
  #limited = 0;

  /** `nowMs` must be monotonic. */
  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  metrics(): AuthMetrics {
    return {
      authSucceeded: this.#succeeded,
      authFailed: this.#failed,
      authLimited: this.#limited,
    };
  }

  /**
   * Queues `check`, which resolves to whether the password is correct, and counts the result.
   *
   * @throws EngineError `RATE_LIMITED`
   */
  async attempt(name: string, check: () => Promise<boolean>): Promise<boolean> {
    this.#admit(name);
    const isRight = await this.inTurn(check);
    if (isRight) this.#succeeded += 1;
    else this.#fail(name);
    return isRight;
  }

  /** Runs password hashing jobs one at a time. @throws EngineError `RATE_LIMITED` */
  async inTurn<T>(work: () => Promise<T>): Promise<T> {
    if (this.#waiting >= waitingMax) {
      throw this.#tooMany(`this node already has ${waitingMax} password checks pending`, 1_000);
    }
    this.#waiting += 1;
    const before = this.#last;
    const done = (async () => {
      await before;
      return await work();
    })();
    this.#last = done.catch(() => undefined);
    try {
      return await done;
    } finally {
      this.#waiting -= 1;
    }
  }

  #admit(name: string): void {
    const count = this.#countOf(name);
    if (count < failuresMax) return;
    const waitMs = Math.ceil((count - failuresMax + 1) / decayPerMs);
    throw this.#tooMany("too many failed logins for this user name on this node", waitMs);
  }

  #fail(name: string): void {
    this.#failed += 1;
    const count = this.#countOf(name) + 1;
    this.#failures.delete(name);
    if (this.#failures.size >= namesMax) {
      const [oldest] = this.#failures.keys();
      if (oldest !== undefined) this.#failures.delete(oldest);
    }
    this.#failures.set(name, { count, sinceMs: this.#nowMs() });
  }

  /** Returns the user's failure count after decay. */
  #countOf(name: string): number {
    const known = this.#failures.get(name);
    if (known === undefined) return 0;
    return Math.max(0, known.count - (this.#nowMs() - known.sinceMs) * decayPerMs);
  }

  #tooMany(why: string, retryAfterMs: number): EngineError {
    this.#limited += 1;
    const message = `${why}; try again in ${retryAfterMs} ms`;
    return new EngineError("RATE_LIMITED", message, { retryAfterMs });
  }
}
