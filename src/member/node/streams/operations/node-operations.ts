import { BusyMap } from "../../../../base/busy-map.ts";
import { EngineError, isEngineError } from "../../../../base/errors.ts";
import type { Clock } from "../../../../base/ports/clock.ts";
import { Cancellation } from "../../../../base/timing/cancellation.ts";
import { isChannelQuery } from "../../../../wire/codec/channel-query.ts";
import { isWaitingExchange } from "../../../../wire/codec/exchange-encoder.ts";
import { encodeKvQueryResult } from "../../../../wire/codec/kv-query-result-encoder.ts";
import { encodeCommandResult } from "../../../../wire/codec/kv-result-encoder.ts";
import type {
  DecodedSessionOperation,
  SessionResult,
} from "../../../../wire/codec/session-message.ts";
import {
  decodeLongRead,
  type SessionLongRead,
} from "../../../../wire/codec/session-request-decoder.ts";
import {
  sessionEntrySize,
  sessionValueSize,
} from "../../../../wire/codec/session-response-encoder.ts";
import { Fifo } from "../../driver/fifo.ts";
import { AnswerBytes, queryAnswerBytes } from "../../kv-node/answer-bytes.ts";
import type { Caller } from "../../kv-node/caller.ts";
import type {
  LocalNode,
  QueryRequestOptions,
  ReadRequestOptions,
  WriteRequestOptions,
} from "../../kv-node/local-node.ts";
import { checkCaller, UNCHECKED_BYTES_MAX } from "../caller-first.ts";
import { consistencyOf, queryOf, tooManyKeys } from "../decode-request.ts";
import { REMOTE_WAIT_MS, type StreamLimits } from "../limits.ts";
import type { UnreadAnswers } from "../unread-answers.ts";
import { failureOf } from "./failure.ts";
import { LongReads } from "./long-reads.ts";
import { LongResult, type ResultList } from "./long-result.ts";
import { type PendingRead, type ReadOperation, ReadThrottle } from "./read-throttle.ts";

type Operation = Exclude<DecodedSessionOperation, { readonly kind: "cancel" }> | SessionLongRead;
type Write = Extract<Operation, { readonly kind: "write" }>;
type WriteHints = Pick<
  WriteRequestOptions,
  "onOrdered" | "origin" | "sendsOnce" | "isDefaultTimeout"
>;
type Read = Extract<Operation, { readonly kind: "read" }>;
type Query = Extract<Operation, { readonly kind: "query" }>;
type Scan = Extract<Operation, { readonly kind: "scan" }>;

export interface ResultSink {
  add(result: SessionResult): void;
  addLong(result: LongResult): void;
  /** Size of the read results that the caller has not consumed yet. */
  readonly unreadBytes: number;
}

export interface NodeOperationsSetup {
  readonly node: LocalNode;
  readonly caller: Caller;
  readonly limits: StreamLimits;
  readonly clock: Clock;
  readonly sink: ResultSink;
  readonly answers: Pick<UnreadAnswers, "hasRoom">;
  readonly onBug: (error: unknown) => void;
  /** See `WriteRequestOptions`. The default suits a caller that may be on another machine. */
  readonly waitMsMax?: number;
}

/** Results up to this size are sent in one part. */
const shortListBytesMax = 64 * 1024;
/** A key and its value of this size are within the lowest `answerBytesMax`. */
const smallGetBytesMax = 1_000;

/** Runs the operations of one stream on the node. Each produces exactly one result. */
export class NodeOperations {
  readonly #setup: NodeOperationsSetup;
  readonly #cancellations = new BusyMap<number, Cancellation>();
  readonly #waits = new Set<number>();
  readonly #reads: ReadThrottle;
  readonly #longReads: LongReads;
  readonly #scansWaiting = new Fifo<PendingRead>();
  #scans = 0;

  constructor(setup: NodeOperationsSetup) {
    const { clock, limits, sink, answers } = setup;
    this.#setup = setup;
    this.#longReads = new LongReads(clock);
    this.#reads = new ReadThrottle({
      clock,
      bytesMax: limits.sessionAnswerBytesMax,
      unreadBytes: () => sink.unreadBytes,
      hasRoom: () => answers.hasRoom,
      serve: (read) => this.#serve(read),
      onAborted: (read, error) => this.#failed(read, error),
    });
  }

  /** Starts an operation, whose timeout counts from `nowMs`. */
  start(operation: Operation, nowMs = this.#setup.clock.nowMs()): void {
    switch (operation.kind) {
      case "write":
        this.write(operation, operation.keepsOrder ? { origin: this } : undefined);
        break;
      case "read":
      case "longRead":
      case "query":
        this.#reads.add(this.#pendingRead(operation, nowMs));
        break;
      case "scan":
        this.#scansWaiting.push(this.#pendingRead(operation, nowMs));
        this.#nextScan();
        break;
      case "none": {
        const message = "this version does not support this kind of operation";
        // Report it like a read, because an unknown operation cannot have had any effect.
        this.fail(operation.id, new EngineError("UNIMPLEMENTED", message), "read");
        break;
      }
    }
  }

  /** Resumes deferred reads after the caller has consumed some results. */
  serveWaiting(): void {
    if (this.#reads.waiting > 0) this.#reads.next();
  }

  /** Cancels an operation. The outcome of a canceled write is unknown. */
  cancel(id: number): void {
    this.#cancellations.get(id)?.cancel(canceled());
  }

  /** Answers the workers and subscribers that wait. An exchange that has been proposed is not affected. */
  endWaits(): void {
    for (const id of this.#waits) this.cancel(id);
  }

  cancelAll(): void {
    // Share one error, because capturing thousands of stack traces would stall the node.
    const reason = canceled();
    this.#reads.clear();
    this.#scansWaiting.retain(() => false);
    for (const cancellation of this.#cancellations.values()) cancellation.cancel(reason);
  }

  fail(id: number, error: unknown, operation: "read" | "write"): void {
    if (!isEngineError(error)) this.#setup.onBug(error);
    this.#setup.sink.add(failureOf(id, error, operation));
  }

  /** Starts a write. */
  write({ id, timeoutMs, command }: Write, hints: WriteHints = {}): void {
    if (command.length === 0) {
      this.fail(id, new EngineError("INVALID_REQUEST", "the write has no command"), "write");
      return;
    }
    const signal = this.#cancellable(id);
    const { node, caller, waitMsMax = REMOTE_WAIT_MS } = this.#setup;
    const { onOrdered, origin, sendsOnce, isDefaultTimeout } = hints;
    const options = {
      caller,
      timeoutMs: timeoutMs || undefined,
      isDefaultTimeout,
      signal,
      onOrdered,
      waitMsMax,
      origin,
      sendsOnce,
    };
    if (isWaitingExchange(command)) this.#waits.add(id);
    node.write(command, options).then(
      ({ succeeded, revision, existed, detail: result }) => {
        this.#cancellations.delete(id);
        this.#waits.delete(id);
        const detail = result === undefined ? undefined : encodeCommandResult(result);
        this.#setup.sink.add({ kind: "write", id, succeeded, revision, existed, detail });
      },
      (error: unknown) => {
        this.#cancellations.delete(id);
        this.#waits.delete(id);
        this.fail(id, error, "write");
      },
    );
  }

  #pendingRead(operation: ReadOperation, sinceMs: number): PendingRead {
    const signal = this.#cancellable(operation.id);
    return {
      operation,
      signal,
      sinceMs,
      hasWaited: false,
      answerBytes: 0,
      expectedBytes: 0,
      isServed: false,
    };
  }

  #serve(read: PendingRead): void {
    const { operation } = read;
    if (operation.kind === "read") void this.#readKeys(read, operation);
    else if (operation.kind === "longRead") void this.#readLong(read, operation);
    else if (operation.kind === "query") void this.#query(read, operation);
    else void this.#scan(read, operation);
  }

  async #readKeys(read: PendingRead, { id, keys, policy }: Omit<Read, "kind">): Promise<void> {
    const { node, limits, sink } = this.#setup;
    try {
      if (keys.length > limits.readKeysMax) throw tooManyKeys(limits.readKeysMax, keys.length);
      const options = this.#optionsOf(read, policy);
      const { answerBytesMax } = limits;
      const values = await node.read(
        keys,
        keys.length > 1 ? { ...options, answerBytesMax } : options,
      );
      const onlyBytes = keys.length === 1 ? keys[0]!.length + (values[0]?.length ?? 0) : Infinity;
      if (onlyBytes <= smallGetBytesMax) {
        if (this.#admits(read, onlyBytes)) sink.add({ kind: "read", id, more: false, values });
        return;
      }
      const size = new AnswerBytes(limits.answerBytesMax, "request fewer keys at a time");
      let bytes = 0;
      values.forEach((value, at) => {
        if (value !== undefined) size.add(keys[at] as Uint8Array, value);
        bytes += sessionValueSize(value);
      });
      if (this.#admits(read, bytes)) this.#addList(id, { kind: "read", elements: values }, bytes);
    } catch (error) {
      this.#failed(read, error);
    }
  }

  async #readLong(read: PendingRead, operation: SessionLongRead): Promise<void> {
    const { node, caller, limits } = this.#setup;
    const { readKeysMax } = limits;
    const { keyCount, encoded, policy } = operation;
    try {
      if (encoded.length > UNCHECKED_BYTES_MAX)
        await checkCaller(node, { ...this.#optionsOf(read, policy), caller });
      if (keyCount > readKeysMax) throw tooManyKeys(readKeysMax, keyCount);
      await this.#longReads.run(keyCount, () => {
        read.signal.throwIfAborted();
        read.hasWaited = true;
        return this.#readKeys(read, { ...operation, keys: decodeLongRead(operation) });
      });
    } catch (error) {
      this.#failed(read, error);
    }
  }

  async #query(read: PendingRead, { id, query, policy }: Query): Promise<void> {
    const { node, sink, waitMsMax = REMOTE_WAIT_MS } = this.#setup;
    try {
      const asked = queryOf(query);
      let options: QueryRequestOptions = this.#optionsOf(read, policy);
      if (isChannelQuery(asked)) {
        // A subscriber may wait for long, and must not hold up reads meanwhile.
        this.#reads.ended(read);
        this.#waits.add(id);
        options = { ...options, waitMsMax };
      }
      const result = await node.query(asked, options);
      // Check capacity first, to avoid encoding results that would then be dropped.
      if (!this.#admits(read, queryAnswerBytes(result))) return;
      sink.add({ kind: "query", id, answer: encodeKvQueryResult(result) });
    } catch (error) {
      this.#failed(read, error);
    }
  }

  async #scan(read: PendingRead, { id, prefix, policy }: Scan): Promise<void> {
    const { node, limits } = this.#setup;
    try {
      const { entries, revision } = await node.scan(prefix, {
        ...this.#optionsOf(read, policy),
        bytesMax: limits.answerBytesMax,
      });
      const size = new AnswerBytes(limits.answerBytesMax, "scan a longer prefix");
      let bytes = 0;
      for (const entry of entries) {
        size.add(entry.key, entry.value);
        bytes += sessionEntrySize(entry);
      }
      if (!this.#admits(read, bytes)) return;
      this.#addList(id, { kind: "scan", elements: entries, revision }, bytes);
    } catch (error) {
      this.#failed(read, error);
    }
  }

  #nextScan(): void {
    while (this.#scans < this.#setup.limits.sessionScansMax) {
      const next = this.#scansWaiting.shift();
      if (next === undefined) return;
      this.#scans += 1;
      this.#reads.add(next);
    }
  }

  /** Whether the result can be sent now. If not, the read is queued to run again. */
  #admits(read: PendingRead, bytes: number): boolean {
    if (!this.#reads.admits(read, bytes)) return false;
    this.#ended(read);
    return true;
  }

  #failed(read: PendingRead, error: unknown): void {
    this.#ended(read);
    this.fail(read.operation.id, error, "read");
  }

  #ended(read: PendingRead): void {
    const { id, kind } = read.operation;
    this.#reads.ended(read);
    this.#waits.delete(id);
    if (!this.#cancellations.delete(id) || kind !== "scan") return;
    this.#scans -= 1;
    this.#nextScan();
  }

  #addList(id: number, list: ResultList, bytes: number): void {
    const result = new LongResult(id, list, bytes);
    const whole = bytes > shortListBytesMax ? undefined : result.take(2 * shortListBytesMax, true);
    if (whole?.last === true) this.#setup.sink.add(whole.result);
    else this.#setup.sink.addLong(result);
  }

  #optionsOf(
    { operation: { timeoutMs }, signal, hasWaited, sinceMs }: PendingRead,
    policy: Read["policy"],
  ): ReadRequestOptions {
    const { caller, clock } = this.#setup;
    const spentMs = hasWaited ? clock.nowMs() - sinceMs : 0;
    // Use at least 1 ms, so that the node reports an expired timeout itself.
    const leftMs = timeoutMs === 0 ? undefined : Math.max(1, timeoutMs - spentMs);
    return { consistency: consistencyOf(policy), caller, timeoutMs: leftMs, signal };
  }

  #cancellable(id: number): Cancellation {
    const cancellation = new Cancellation();
    this.#cancellations.set(id, cancellation);
    return cancellation;
  }
}

function canceled(): EngineError {
  return new EngineError(
    "OUTCOME_UNKNOWN",
    "the caller canceled the operation or ended its stream",
  );
}
