import { EngineError, type EngineErrorCode, isEngineError } from "../../base/errors.ts";
import type { Refusal } from "../api-types.ts";

export type HttpHeaders = Readonly<Record<string, string>>;

/** A request rejected at the HTTP level, before it reaches the node. */
export class HttpRefusal extends Error {
  readonly status: number;
  readonly headers: HttpHeaders;

  constructor(status: number, message: string, headers: HttpHeaders = {}) {
    super(message);
    this.status = status;
    this.headers = headers;
  }
}

export interface RefusalAnswer {
  readonly status: number;
  /** Headers that HTTP requires for this status. */
  readonly headers: HttpHeaders;
  readonly body: Refusal;
}

/** Maps an error to an HTTP response. Returns `undefined` for unexpected errors, which are bugs. */
export function refusalOf(error: unknown): RefusalAnswer | undefined {
  if (error instanceof HttpRefusal) {
    const { status, headers, message } = error;
    return { status, headers, body: { code: "REFUSED", message, outcome: "rejected" } };
  }
  if (!isEngineError(error)) return undefined;
  const { code, message, outcome } = error;
  const status = STATUSES[code] ?? 503;
  const headers = status === 401 ? { "www-authenticate": "Bearer" } : {};
  return { status, headers, body: { code, message, outcome } };
}

export function invalid(message: string): EngineError {
  return new EngineError("INVALID_REQUEST", message);
}

const STATUSES: { readonly [K in EngineErrorCode]?: number } = {
  UNAUTHENTICATED: 401,
  PERMISSION_DENIED: 403,
  INVALID_REQUEST: 400,
  KEY_NOT_FOUND: 404,
  LEASE_NOT_FOUND: 404,
  VERSION_CONFLICT: 409,
  CHANGE_IN_PROGRESS: 409,
  QUORUM_AT_RISK: 409,
  RATE_LIMITED: 429,
  OUTCOME_UNKNOWN: 504,
};
