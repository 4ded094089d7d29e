import { isNumber } from "../arguments/checks.ts";
import { declareOptions } from "../arguments/declare-call.ts";
import { CALL_CHECKS, type CallOptions } from "../client-types.ts";

/** Options for `openSession`. `timeoutMs` and `signal` apply only to opening the session. */
export interface SessionOptions extends CallOptions {
  /**
   * The session's TTL in milliseconds, counted from the last renewal. Also the default timeout for
   * its writes. If it is too short, a pause in your process ends the session. If it is too long,
   * the keys of a crashed process linger.
   * @defaultValue 30000
   */
  readonly ttlMs?: number;
}

/** @internal */
export const checkOpenSession = declareOptions<SessionOptions>("openSession", {
  ...CALL_CHECKS,
  ttlMs: isNumber,
});

/** Default values for `SessionOptions`. */
export const SESSION_DEFAULTS = Object.freeze({ ttlMs: 30_000 });
