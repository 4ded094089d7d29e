import type { SessionData } from "express-session";
import { EngineError } from "../../base/errors.ts";

/** The JSON value stored for each session. */
export interface StoredSession {
  /** Expiry time, according to the writer's clock. JSON holds `Infinity` as `null`. */
  readonly endsMs: number;
  readonly session: SessionData;
}

/** express-session derives `originalMaxAge` from two clock readings, so it drifts when renewed. */
const maxAgeDriftMs = 50;

/** A session ends with its cookie, or after `ttlMs` if the cookie has no valid expiry time. */
export function storedSession(session: SessionData, ttlMs: number): StoredSession {
  const expiresMs = new Date(session.cookie?.expires || Number.NaN).getTime();
  return { endsMs: Number.isNaN(expiresMs) ? Date.now() + ttlMs : expiresMs, session };
}

/**
 * Parses a stored session, unless it has ended. Its key can outlive it if it was written with a
 * TTL, which stands still while the engine is stopped.
 *
 * @throws EngineError `INVALID_REQUEST` if `text` is not a stored session
 */
export function readLive(
  text: string | undefined,
  { id, prefix }: { readonly id: string; readonly prefix: string },
): StoredSession | undefined {
  if (text === undefined) return undefined;
  const stored = parse(text);
  if (stored !== undefined) return stored.endsMs <= Date.now() ? undefined : stored;
  const what = `the value of session ${JSON.stringify(id)} under ${prefix} is not a session`;
  throw new EngineError("INVALID_REQUEST", `${what}; destroy it, or give the store its own prefix`);
}

function parse(text: string): StoredSession | undefined {
  let stored: Partial<StoredSession> | null;
  try {
    stored = JSON.parse(text);
  } catch {
    return undefined;
  }
  const endsMs = stored?.endsMs ?? Number.POSITIVE_INFINITY;
  const session = stored?.session;
  const isValid = typeof endsMs === "number" && typeof session === "object" && session !== null;
  return isValid ? { endsMs, session } : undefined;
}

/** Whether a touch must be written. Only a small extension of the same cookie can be skipped. */
export function isWorthWriting(
  stored: StoredSession,
  touched: StoredSession,
  touchAfterMs: number | undefined,
): boolean {
  const [before, after] = [cookieOf(stored), cookieOf(touched)];
  if (before.attributes !== after.attributes) return true;
  if (Math.abs(before.maxAgeMs - after.maxAgeMs) > maxAgeDriftMs) return true;
  if (touched.endsMs === stored.endsMs) return touchAfterMs === 0;
  const extensionMs = touched.endsMs - stored.endsMs;
  const isSmall = extensionMs < (touchAfterMs ?? (touched.endsMs - Date.now()) / 10);
  return extensionMs < 0 || !isSmall;
}

function cookieOf({ session }: StoredSession): { maxAgeMs: number; attributes: string } {
  const { expires, originalMaxAge, ...others } = JSON.parse(JSON.stringify(session.cookie ?? {}));
  return { maxAgeMs: Number(originalMaxAge ?? 0), attributes: JSON.stringify([!expires, others]) };
}
