/**
 * The messages of `d_engine.session.v1`. A request carries many operations and a response carries
 * many results. Consistency levels and error codes keep their numeric wire values.
 */
export interface SessionRequest {
  readonly operations: readonly SessionOperation[];
  /** Requests a `pong` with the same number. */
  readonly ping?: number | undefined;
}

/** A client's operation. The decoded form adds `none` for operations from a newer version. */
export type SessionOperation =
  SessionWrite | SessionRead | SessionScan | SessionQuery | SessionCancel;
export type DecodedSessionOperation = SessionOperation | SessionUnknown;

interface Identified {
  /** At least 1, and unique among the stream's pending operations. */
  readonly id: number;
  /** Timeout in milliseconds, below 2^32. 0 selects the node's default. */
  readonly timeoutMs: number;
}

export interface SessionWrite extends Identified {
  readonly kind: "write";
  /** An encoded `WriteCommand`. */
  readonly command: Uint8Array;
  /** The write passes no earlier one of its stream that has this flag. */
  readonly keepsOrder?: boolean | undefined;
}

export interface SessionRead extends Identified {
  readonly kind: "read";
  readonly keys: readonly Uint8Array[];
  readonly policy: number | undefined;
}

export interface SessionScan extends Identified {
  readonly kind: "scan";
  readonly prefix: Uint8Array;
  readonly policy: number | undefined;
}

export interface SessionQuery extends Identified {
  readonly kind: "query";
  /** An encoded `d_engine.kv.v1.Query`. */
  readonly query: Uint8Array;
  readonly policy: number | undefined;
}

export interface SessionCancel {
  readonly kind: "cancel";
  /** The id of the operation to cancel. */
  readonly target: number;
}

export interface SessionUnknown extends Identified {
  readonly kind: "none";
}

export interface SessionResponse {
  readonly hello?: SessionHello | undefined;
  readonly window?: SessionWindow | undefined;
  readonly results: readonly SessionResult[];
  readonly pong?: number | undefined;
  readonly draining?: boolean | undefined;
}

export interface SessionHello {
  /** The node's id, or 0 if it did not send one. */
  readonly nodeId: number;
}

export interface SessionWindow {
  readonly operationsMax: number;
  /** Limit on the total `sessionOperationSize` of all pending operations. */
  readonly operationBytesMax: number;
  /** Maximum size of one `SessionRequest`. */
  readonly messageBytesMax: number;
}

/** The result of one operation. `more` is true if another part of the result follows. */
export type SessionResult =
  SessionWriteResult | SessionReadResult | SessionScanResult | SessionQueryResult | SessionFailure;
export type DecodedSessionResult = SessionResult | { readonly kind: "none"; readonly id: number };

export interface SessionWriteResult {
  readonly kind: "write";
  readonly id: number;
  readonly succeeded: boolean;
  readonly revision: number;
  readonly existed: boolean;
  /** An encoded `d_engine.kv.v1.CommandResult`; `undefined` for the three basic writes. */
  readonly detail?: Uint8Array | undefined;
}

export interface SessionQueryResult {
  readonly kind: "query";
  readonly id: number;
  /** A complete encoded `d_engine.kv.v1.QueryResult`. */
  readonly answer: Uint8Array;
}

export interface SessionReadResult {
  readonly kind: "read";
  readonly id: number;
  readonly more: boolean;
  readonly values: readonly (Uint8Array | undefined)[];
}

export interface SessionScanResult {
  readonly kind: "scan";
  readonly id: number;
  readonly more: boolean;
  readonly entries: readonly SessionScanEntry[];
  readonly revision: number;
}

export interface SessionScanEntry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

export interface SessionFailure {
  readonly kind: "failure";
  readonly id: number;
  /** A wire error code. Codes from 10000 up are specific to the session service. */
  readonly code: number;
  readonly message: string;
  /** The leader's id, or 0 if unknown. */
  readonly leaderId: number;
  readonly leaderAddress: string;
  readonly retryAfterMs: number | undefined;
}
