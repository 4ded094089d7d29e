import { createHash } from "node:crypto";
import type { Clock, Timer } from "../../../base/ports/clock.ts";
import type { AuthState } from "../../../store/kv/auth/auth-state.ts";

/** When a login ends on this node unless it is used again. Each use moves `untilMs` forward. */
export interface LoginActivity {
  untilMs: number;
}

interface TrackedLogin extends LoginActivity {
  readonly idleMs: number;
  /** The login is recorded while it ends after this time, so one that is used only briefly never is. */
  readonly recordedAfterMs: number;
}

/** The SHA-256 of a token, and how long its login lasts after each use. */
export type RecordedLogin = readonly [hash: string, idleMs: number];

/** Keeps the logins that are in use through a restart. */
export interface LoginRecord {
  readonly clock: Pick<Clock, "wallMs" | "setTimer">;
  /** The logins that were in use when the node last stopped. */
  readonly restored: readonly RecordedLogin[];
  /** Returns whether it has saved them. */
  save(logins: readonly RecordedLogin[]): boolean;
}

/** Maximum number of logins to track. A login that is forgotten ends at its signed expiry. */
const loginsMax = 16_384;
/** After a crash, the record may be behind by this much. */
const saveMs = 250;

/**
 * Tracks the use of the logins that last while they are used, as etcd's do. Like etcd, each node
 * counts only the calls that it receives. A start counts as a use of the logins in the node's record.
 * Any other login that it has not seen ends at its signed expiry.
 */
export class ActiveLogins {
  /** Returns the node's current users and roles. */
  readonly auth: () => AuthState;
  #record: LoginRecord | undefined;
  #byHash = new Map<string, TrackedLogin>();
  #saved: readonly RecordedLogin[];
  /** Runs only while some login has not ended. */
  #timer: Timer | undefined;

  constructor(auth: () => AuthState, record?: LoginRecord) {
    this.auth = auth;
    this.#record = record;
    this.#saved = record?.restored ?? [];
    for (const [hash, idleMs] of this.#saved) {
      const untilMs = record!.clock.wallMs() + idleMs;
      this.#byHash.set(hash, { untilMs, idleMs, recordedAfterMs: 0 });
    }
    if (this.#saved.length > 0) this.#saveSoon();
  }

  /** Returns the activity of a token, which must have been verified. */
  of(token: string, signedUntilMs: number, idleMs: number): LoginActivity {
    const hash = createHash("sha256").update(token).digest("base64url");
    const known = this.#byHash.get(hash);
    if (known !== undefined) return known;
    if (this.#byHash.size >= loginsMax) this.#forgetLessRecentHalf();
    const recordedAfterMs = signedUntilMs + idleMs / 4;
    const login = { untilMs: signedUntilMs, idleMs, recordedAfterMs };
    this.#byHash.set(hash, login);
    this.#saveSoon();
    return login;
  }

  /** Saves the record for the last time. Call this while the node still has its directory. */
  close(): void {
    this.#timer?.cancel();
    if (this.#record !== undefined) this.#save(this.#record);
    this.#record = undefined;
  }

  #saveSoon(): void {
    const record = this.#record;
    if (record === undefined || this.#timer !== undefined) return;
    const save = (): void => {
      this.#timer = undefined;
      if (this.#save(record)) this.#saveSoon();
    };
    this.#timer = record.clock.setTimer(saveMs, save);
  }

  /** Returns whether the record may still have to change. */
  #save(record: LoginRecord): boolean {
    const nowMs = record.clock.wallMs();
    const inUse: RecordedLogin[] = [];
    let hasLive = false;
    for (const [hash, { untilMs, idleMs, recordedAfterMs }] of this.#byHash) {
      hasLive ||= untilMs > nowMs;
      if (untilMs > Math.max(nowMs, recordedAfterMs)) inUse.push([hash, idleMs]);
    }
    const saved = this.#saved;
    const isSame =
      inUse.length === saved.length && inUse.every(([hash], at) => hash === saved[at]![0]);
    if (!isSame && !record.save(inUse)) return true;
    this.#saved = inUse;
    return hasLive;
  }

  #forgetLessRecentHalf(): void {
    const logins = [...this.#byHash].sort(([, a], [, b]) => b.untilMs - a.untilMs);
    this.#byHash = new Map(logins.slice(0, loginsMax / 2));
  }
}
