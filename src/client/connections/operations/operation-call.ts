import { isEngineError } from "../../../base/errors.ts";
import { isWaitingExchange } from "../../../wire/codec/exchange-encoder.ts";
import type {
  DecodedSessionResult,
  SessionFailure,
  SessionOperation,
  SessionScanEntry,
} from "../../../wire/codec/session-message.ts";
import { sessionOperationSize } from "../../../wire/codec/session-request-encoder.ts";
import type {
  TransportAnswer,
  TransportCallOptions,
  TransportFailure,
  TransportRequest,
} from "../../protocol/client-transport.ts";
import { engineCodeOfSessionNumber, leaderHintOf } from "../../protocol/wire-errors.ts";
import { decodeQuery, policyOf } from "../../protocol/wire-messages.ts";

/** The requests that an operation stream can carry. */
export type OperationRequest = Exclude<TransportRequest, { readonly kind: "metadata" }>;

/** State shared by all calls on an operation stream, since thousands may be pending at once. */
export interface OperationCallOwner {
  readonly onAbort: (call: OperationCall) => void;
  /** Falls back to a unary call when the operation stream cannot carry the request. */
  readonly callUnary: MakeCall;
  /** Maximum response size. */
  readonly answerBytesMax: number;
}

/** Makes one call. Never rejects. */
export type MakeCall = (
  request: OperationRequest,
  options: TransportCallOptions,
) => Promise<TransportAnswer>;

/** One call on an operation stream: its request, its promise and its partial response. */
export class OperationCall {
  readonly id: number;
  /** The deadline, on the client's clock. */
  deadlineMs: number;
  /** The bytes that this call counts against the stream's flow-control window. */
  readonly bytes: number;
  readonly answer: Promise<TransportAnswer>;
  /** Whether later writes must stay behind this call. The node holds a waiting exchange back anyway. */
  readonly isWrite: boolean;
  /** Whether the caller is still waiting. */
  open = true;
  readonly #owner: OperationCallOwner;
  readonly #request: OperationRequest;
  readonly #options: TransportCallOptions;
  #resolve!: (answer: TransportAnswer | Promise<TransportAnswer>) => void;
  #onAbort: (() => void) | undefined;
  #values: (Uint8Array | undefined)[] = noValues;
  #entries: SessionScanEntry[] = noEntries;
  #answerBytes = 0;
  #latestMs: number | undefined;

  constructor(
    owner: OperationCallOwner,
    id: number,
    request: OperationRequest,
    options: TransportCallOptions,
    deadlineMs: number,
  ) {
    this.#owner = owner;
    this.#request = request;
    this.#options = options;
    this.id = id;
    this.isWrite = request.kind === "write" && !isWaitingExchange(request.command);
    this.deadlineMs = deadlineMs;
    this.bytes = sessionOperationSize(this.operation);
    this.answer = new Promise((resolve) => {
      this.#resolve = resolve;
    });
    const { signal } = options;
    if (signal !== undefined) {
      const onAbort = (): void => owner.onAbort(this);
      this.#onAbort = onAbort;
      signal.addEventListener("abort", this.#onAbort, { once: true });
    }
  }

  /** The wire operation, built on demand because it is needed only briefly. */
  get operation(): SentOperation {
    return operationOf(this.id, this.#request, this.#options.timeoutMs);
  }

  fail(failure: TransportFailure): void {
    this.#settle({ kind: "failed", failure });
  }

  /** Falls back to a unary call with the remaining time. */
  fallBackToUnary(nowMs: number): void {
    if (!this.open) return;
    const timeoutMs = Math.max(1, this.deadlineMs - nowMs);
    this.#settle(this.#owner.callUnary(this.#request, { ...this.#options, timeoutMs }));
  }

  /** Whether part of the response has arrived. */
  get hasBegun(): boolean {
    return this.#answerBytes > 0;
  }

  /** Extends the deadline to `untilMs` while a response arrives. False if no time is left. */
  extendDeadline(untilMs: number): boolean {
    const { timeoutMs, arrivalTimeoutMs = timeoutMs } = this.#options;
    this.#latestMs ??= this.deadlineMs + arrivalTimeoutMs - timeoutMs;
    if (this.deadlineMs >= this.#latestMs) return false;
    this.deadlineMs = Math.min(this.#latestMs, untilMs);
    return true;
  }

  /** Accepts a full or partial result. Returns true if it was the last part. */
  take(result: DecodedSessionResult): boolean {
    const more = "more" in result && result.more;
    if (this.open) this.#take(result, more);
    return !more;
  }

  /** Settles the call. Only the first result counts. */
  #settle(answer: TransportAnswer | Promise<TransportAnswer>): void {
    if (!this.open) return;
    this.open = false;
    if (this.#onAbort !== undefined) {
      this.#options.signal?.removeEventListener("abort", this.#onAbort);
    }
    this.#resolve(answer);
  }

  #take(result: DecodedSessionResult, more: boolean): void {
    const request = this.#request;
    if (result.kind === "failure") {
      this.fail(failureOfResult(result));
    } else if (result.kind === "write" && request.kind === "write") {
      this.#settle({ kind: "answered", result });
    } else if (result.kind === "read" && request.kind === "read") {
      this.#values = joined(this.#values, result.values);
      const bytes = result.values.reduce((sum, value) => sum + (value?.length ?? 0), 0);
      if (!this.#fits(bytes) || more) return;
      if (this.#values.length !== request.keys.length) this.#failAsInvalidResponse();
      else this.#settle({ kind: "answered", result: this.#values });
    } else if (result.kind === "scan" && request.kind === "scan") {
      this.#entries = joined(this.#entries, result.entries);
      const bytes = result.entries.reduce((sum, entry) => sum + entryBytes(entry), 0);
      if (!this.#fits(bytes) || more) return;
      const { revision } = result;
      this.#settle({ kind: "answered", result: { entries: this.#entries, revision } });
    } else if (result.kind === "query" && request.kind === "query") {
      if (this.#fits(result.answer.length)) this.#takeQuery(result.answer);
    } else {
      this.#failAsInvalidResponse();
    }
  }

  #takeQuery(bytes: Uint8Array): void {
    try {
      this.#settle({ kind: "answered", result: decodeQuery(bytes) });
    } catch (error) {
      if (!isEngineError(error)) throw error;
      this.#failAsInvalidResponse();
    }
  }

  #fits(bytes: number): boolean {
    const { answerBytesMax } = this.#owner;
    this.#answerBytes += bytes;
    if (this.#answerBytes <= answerBytesMax) return true;
    this.#values = noValues;
    this.#entries = noEntries;
    const message = `the response is larger than ${answerBytesMax} bytes (answerBytesMax)`;
    this.fail({ kind: "refused", code: "INVALID_REQUEST", message });
    return false;
  }

  #failAsInvalidResponse(): void {
    const message = `unexpected response type for a ${this.#request.kind} request`;
    this.fail({ kind: "refused", code: "INVALID_RESPONSE", message });
  }
}

const noValues: (Uint8Array | undefined)[] = [];
const noEntries: SessionScanEntry[] = [];

/** Appends `next` to `first`. The first part is not copied, since most results have only one. */
function joined<T>(first: T[], next: readonly T[]): T[] {
  if (first.length === 0) return next as T[];
  for (const one of next) first.push(one);
  return first;
}

function entryBytes({ key, value }: SessionScanEntry): number {
  return key.length + value.length;
}

/** The largest timeout that the wire format can hold, about 49 days. */
const sentTimeoutMsMax = 2 ** 32 - 1;

type SentOperation = Exclude<SessionOperation, { readonly kind: "cancel" }>;

function operationOf(id: number, request: OperationRequest, givenMs: number): SentOperation {
  const timeoutMs = Math.min(Math.ceil(givenMs), sentTimeoutMsMax);
  switch (request.kind) {
    case "write":
      return {
        kind: "write",
        id,
        timeoutMs,
        command: request.command,
        keepsOrder: request.keepsOrder,
      };
    case "read": {
      const policy = policyOf(request.consistency);
      return { kind: "read", id, timeoutMs, keys: request.keys, policy };
    }
    case "scan": {
      const policy = policyOf(request.consistency);
      return { kind: "scan", id, timeoutMs, prefix: request.prefix, policy };
    }
    case "query": {
      const policy = policyOf(request.consistency);
      return { kind: "query", id, timeoutMs, query: request.query, policy };
    }
  }
}

/** Converts an operation's error result to a `TransportFailure`. */
export function failureOfResult(result: SessionFailure): TransportFailure {
  const { code: number, message, leaderId, leaderAddress, retryAfterMs } = result;
  const code = engineCodeOfSessionNumber(number);
  if (code === "OUTCOME_UNKNOWN") return { kind: "deadline", message };
  if (code === undefined) {
    // An unrecognized error number from a newer version leaves the write's outcome unknown.
    return { kind: "refused", code: "OUTCOME_UNKNOWN", message: `error ${number}: ${message}` };
  }
  const leader = leaderHintOf(leaderId, leaderAddress);
  return { kind: "refused", code, message, leader, retryAfterMs };
}
