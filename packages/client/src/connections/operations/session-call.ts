import {
  type DecodedSessionResult,
  type SessionOperation,
  type SessionScanEntry,
  sessionOperationSize,
} from "@d-engine/codec";
import { isEngineError } from "@d-engine/core";
import type {
  TransportAnswer,
  TransportCallOptions,
  TransportFailure,
  TransportRequest,
} from "../../protocol/client-transport.js";
import { decodeQuery, policyOf } from "../../protocol/wire-messages.js";
import { failureOfResult } from "./result-failure.js";

/** What a session can carry. */
export type SessionRequest = Exclude<TransportRequest, { readonly kind: "metadata" }>;

/** Whose calls they are: one for all calls of a session, as thousands of them wait at a time. */
export interface SessionCallOwner {
  readonly onAbort: (call: SessionCall) => void;
  /** Makes the call without a session, when that cannot carry it. */
  readonly elsewhere: MakeCall;
  /** Bytes of the largest answer that is read. */
  readonly answerBytesMax: number;
}

/** Makes one call. Never rejects. */
export type MakeCall = (
  request: SessionRequest,
  options: TransportCallOptions,
) => Promise<TransportAnswer>;

/** One call in a session: what is asked, who waits for it, and what has come so far. */
export class SessionCall {
  readonly id: number;
  /** When the caller gives up, on the client's clock. */
  deadlineMs: number;
  /** Bytes by which the window counts it. */
  readonly bytes: number;
  readonly answer: Promise<TransportAnswer>;
  /** Whether anybody still waits. */
  open = true;
  readonly #owner: SessionCallOwner;
  readonly #request: SessionRequest;
  readonly #options: TransportCallOptions;
  #resolve!: (answer: TransportAnswer | Promise<TransportAnswer>) => void;
  #onAbort: (() => void) | undefined;
  #values: (Uint8Array | undefined)[] = noValues;
  #entries: SessionScanEntry[] = noEntries;
  #answerBytes = 0;
  #latestMs: number | undefined;

  constructor(
    owner: SessionCallOwner,
    id: number,
    request: SessionRequest,
    options: TransportCallOptions,
    deadlineMs: number,
  ) {
    this.#owner = owner;
    this.#request = request;
    this.#options = options;
    this.id = id;
    this.deadlineMs = deadlineMs;
    this.bytes = sessionOperationSize(this.operation);
    this.answer = new Promise((resolve) => {
      this.#resolve = resolve;
    });
    const { signal } = options;
    if (signal !== undefined) {
      this.#onAbort = () => owner.onAbort(this);
      signal.addEventListener("abort", this.#onAbort, { once: true });
    }
  }

  /** What the node is sent; made when it is asked for, as it is needed for a moment only. */
  get operation(): SentOperation {
    return operationOf(this.id, this.#request, this.#options.timeoutMs);
  }

  get isWrite(): boolean {
    return this.#request.kind === "write";
  }

  fail(failure: TransportFailure): void {
    this.#settle({ kind: "failed", failure });
  }

  /** Makes the call without a session, in the time that it has left. */
  goElsewhere(nowMs: number): void {
    if (!this.open) return;
    const timeoutMs = Math.max(1, this.deadlineMs - nowMs);
    this.#settle(this.#owner.elsewhere(this.#request, { ...this.#options, timeoutMs }));
  }

  /** Whether a part of the answer is there. */
  get hasBegun(): boolean {
    return this.#answerBytes > 0;
  }

  /** Waits until `untilMs` for an answer that is on its way; false: the caller has no more time. */
  prolong(untilMs: number): boolean {
    const { timeoutMs, arrivalTimeoutMs = timeoutMs } = this.#options;
    this.#latestMs ??= this.deadlineMs + arrivalTimeoutMs - timeoutMs;
    if (this.deadlineMs >= this.#latestMs) return false;
    this.deadlineMs = Math.min(this.#latestMs, untilMs);
    return true;
  }

  /** Takes a result, or a part of one; returns whether it was the last. */
  take(result: DecodedSessionResult): boolean {
    const more = "more" in result && result.more;
    if (this.open) this.#take(result, more);
    return !more;
  }

  /** The first settling counts. */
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
      if (this.#values.length !== request.keys.length) this.#failAsNoAnswer();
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
      this.#failAsNoAnswer();
    }
  }

  #takeQuery(bytes: Uint8Array): void {
    try {
      this.#settle({ kind: "answered", result: decodeQuery(bytes) });
    } catch (error) {
      if (!isEngineError(error)) throw error;
      this.#failAsNoAnswer();
    }
  }

  #fits(bytes: number): boolean {
    const { answerBytesMax } = this.#owner;
    this.#answerBytes += bytes;
    if (this.#answerBytes <= answerBytesMax) return true;
    this.#values = noValues;
    this.#entries = noEntries;
    const message = `the answer is larger than ${answerBytesMax} bytes (answerBytesMax)`;
    this.fail({ kind: "refused", code: "INVALID_REQUEST", message });
    return false;
  }

  #failAsNoAnswer(): void {
    const message = `the answer to a ${this.#request.kind} is of another kind`;
    this.fail({ kind: "refused", code: "INVALID_RESPONSE", message });
  }
}

const noValues: (Uint8Array | undefined)[] = [];
const noEntries: SessionScanEntry[] = [];

/** The first part as it is, for most results have one. */
function joined<T>(first: T[], next: readonly T[]): T[] {
  if (first.length === 0) return next as T[];
  for (const one of next) first.push(one);
  return first;
}

function entryBytes({ key, value }: SessionScanEntry): number {
  return key.length + value.length;
}

/** The longest time that a message has room for, some 49 days. */
const sentTimeoutMsMax = 2 ** 32 - 1;

type SentOperation = Exclude<SessionOperation, { readonly kind: "cancel" }>;

function operationOf(id: number, request: SessionRequest, givenMs: number): SentOperation {
  const timeoutMs = Math.min(Math.ceil(givenMs), sentTimeoutMsMax);
  switch (request.kind) {
    case "write":
      return { kind: "write", id, timeoutMs, command: request.command };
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
