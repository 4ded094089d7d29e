import { isNumber } from "../arguments/checks.js";
import { declareOptions } from "../arguments/declare-call.js";
import { CALL_CHECKS, type CallOptions } from "../client-types.js";

/** Options of `openSession`. `timeoutMs` and `signal` limit the opening. */
export interface SessionOptions extends CallOptions {
  /**
   * How many milliseconds after the last sign of life from this process the cluster ends the
   * session. Writes without a timeout of their own wait this long for an answer. If it is too
   * short, a pause of your process ends the session; if it is too long, the keys of a dead process
   * stay for longer.
   * @defaultValue 30000
   */
  readonly ttlMs?: number;
}

/** @internal */
export const checkOpenSession = declareOptions<SessionOptions>("openSession", {
  ...CALL_CHECKS,
  ttlMs: isNumber,
});

/** What holds where `SessionOptions` says nothing. */
export const SESSION_DEFAULTS = Object.freeze({ ttlMs: 30_000 });
