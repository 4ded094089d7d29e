import type { ExecutionResult, ExecutionStats } from "./errors.ts";
import type { Redlock } from "./redlock.ts";

/** Constructor arguments for `Lock`. */
export interface LockParts {
  readonly redlock: Redlock;
  readonly resources: readonly string[];
  readonly value: string;
  readonly token: number;
  readonly attempts: readonly Promise<ExecutionStats>[];
  readonly expiration: number;
  readonly untilMs: number;
}

/** A lock on a set of resources. It lasts until `expiration` unless released or extended. */
export class Lock implements AsyncDisposable {
  readonly redlock: Redlock;
  readonly resources: readonly string[];
  /** A random value, stored with each resource, that identifies this lock as the owner. */
  readonly value: string;
  /**
   * The fencing token, higher than that of any earlier lock on these resources. Pass it to systems
   * that must reject stale holders.
   */
  readonly token: number;
  readonly attempts: readonly Promise<ExecutionStats>[];
  /**
   * When the lock expires, as a `Date.now()` timestamp. Set to 0 once the lock is released or
   * replaced by `extend`.
   */
  expiration: number;
  /**
   * The expiry time on the client's `LeaseTime` clock.
   * @internal
   */
  readonly untilMs: number;

  /** Use `Redlock.acquire` or `extend` to get a lock. */
  constructor(parts: LockParts) {
    this.redlock = parts.redlock;
    this.resources = parts.resources;
    this.value = parts.value;
    this.token = parts.token;
    this.attempts = parts.attempts;
    this.expiration = parts.expiration;
    this.untilMs = parts.untilMs;
  }

  /** Releases the lock. See `Redlock.release`. */
  release(): Promise<ExecutionResult> {
    return this.redlock.release(this);
  }

  /** Extends the lock and resolves to its replacement. See `Redlock.extend`. */
  extend(duration: number): Promise<Lock> {
    return this.redlock.extend(this, duration);
  }

  /** Releases the lock at the end of an `await using` block. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.release();
  }
}
