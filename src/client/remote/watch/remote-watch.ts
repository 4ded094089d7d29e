import { EngineError } from "../../../base/errors.ts";
import type { KeySpan } from "../../../wire/codec/kv-command.ts";
import { hasOptions, rejectOptions } from "../../api/arguments/no-options.ts";
import { SingleReader, type StreamOwner } from "../../api/single-reader.ts";
import { traced } from "../../api/traced.ts";
import {
  neverBegan,
  type Watch,
  type WatchBatch,
  type WatchOptions,
} from "../../api/watch-types.ts";
import { waitingBytesMax } from "../../connections/inbound-stream.ts";
import { leftOut, type WatchInput, type WatchOutput } from "../../protocol/watch-messages.ts";

/** Maximum events buffered per watch. Beyond this, the watch catches up from the history later. */
const waitingEventsMax = 1_000;
/** Size of a create request excluding its keys: framing, id, revision and flags. */
const creationOverheadBytes = 48;

/** The callbacks that a watch uses to control its stream. */
export interface WatchHost {
  /** Stops delivery to a watch whose consumer is lagging, until `resume`. */
  park(watch: RemoteWatch): void;
  /** Restarts delivery after the last received revision. */
  resume(watch: RemoteWatch): void;
  /** Stops delivery permanently. */
  release(watch: RemoteWatch): void;
}

/** A watch's consecutive capacity rejections since it was last served. */
export interface Refusals {
  readonly sinceMs: number;
  readonly count: number;
  readonly error: EngineError;
}

/**
 * One watch, independent of the streams that carry it. It tracks the last received revision so that
 * each new stream resumes from there, and it drops duplicates. Its buffer is bounded: a watch with
 * a lagging consumer is parked (paused), so it cannot slow down other watches on the same stream.
 */
export class RemoteWatch extends SingleReader<WatchBatch> implements Watch {
  readonly #span: KeySpan;
  readonly #options: WatchOptions;
  readonly #host: WatchHost;
  readonly #waiting: { readonly batch: WatchBatch; readonly bytes: number }[] = [];
  #waitingEvents = 0;
  #waitingBytes = 0;
  /** All events up to this revision have arrived. `undefined` until the start revision is known. */
  #received: number | undefined;
  #revision: number;
  #parked = false;
  #hasBegun = false;
  #refusals: Refusals | undefined;
  /** The time since which no node has served the watch, and the last error. */
  #unserved: { readonly sinceMs: number; readonly error: EngineError | undefined } | undefined;
  #isAwaited = false;
  readonly #ready = Promise.withResolvers<number>();

  constructor(span: KeySpan, options: WatchOptions, host: WatchHost, owner?: StreamOwner) {
    super("watch", options.signal, owner);
    this.#span = span;
    this.#options = options;
    this.#host = host;
    const { fromRevision } = options;
    this.#received = fromRevision === undefined ? undefined : fromRevision - 1;
    this.#revision = this.#received ?? 0;
    // Avoid an unhandled rejection. Callers that never call `ready` get the error from `next`.
    this.#ready.promise.catch(() => undefined);
    this.open();
  }

  get revision(): number {
    return this.#revision;
  }

  /** An upper bound for the size of the message that creates this watch on a stream. */
  get creationBytes(): number {
    const { key, rangeEnd } = this.#span;
    return creationOverheadBytes + key.length + (rangeEnd?.length ?? 0);
  }

  get isParked(): boolean {
    return this.#parked;
  }

  /** Whether a node has ever served this watch. */
  get hasBegun(): boolean {
    return this.#hasBegun;
  }

  get refusal(): EngineError | undefined {
    const error = this.isOver ? undefined : (this.#refusals ?? this.#unserved)?.error;
    return error && (this.explained(error) as EngineError);
  }

  /**
   * Returns the time at which the watch started waiting for a node, along with its deadline, or
   * `undefined` if it is not waiting. A pending `ready` call shortens the deadline to
   * `readyTimeoutMs`, counted from `resumedMs` if that is later.
   */
  waitPeriod(
    readyTimeoutMs: number,
    resumedMs = Number.NEGATIVE_INFINITY,
  ): { readonly sinceMs: number; readonly untilMs: number } | undefined {
    if (this.#unserved === undefined || this.#parked) return undefined;
    const { timeoutMs = Number.POSITIVE_INFINITY } = this.#options;
    const isShort = this.#isAwaited && !this.#hasBegun;
    const { sinceMs } = this.#unserved;
    const untilMs = sinceMs + timeoutMs;
    const readyUntilMs = Math.max(sinceMs, resumedMs) + readyTimeoutMs;
    return { sinceMs, untilMs: isShort ? Math.min(untilMs, readyUntilMs) : untilMs };
  }

  ready(...extra: []): Promise<number> {
    if (hasOptions(extra)) return rejectOptions("ready", extra);
    this.#isAwaited = true;
    return traced(this.#ready.promise, this.#options);
  }

  /** Builds the request that creates or resumes this watch on a stream. */
  creation(id: number): WatchInput {
    const { previous = false, only } = this.#options;
    return {
      kind: "create",
      id,
      ...this.#span,
      startRevision: this.#received === undefined ? 0 : this.#received + 1,
      previous,
      ...leftOut(only),
      ...(this.#hasBegun ? { resumed: true } : {}),
    };
  }

  /** Handles a stream message for this watch. */
  receive(output: Exclude<WatchOutput, { readonly kind: "canceled" }>): void {
    if (this.isOver) return;
    if (output.kind === "created") this.#begin(output.revision);
    else if (output.kind === "events") this.#add(output);
    else this.#advance(output.revision);
  }

  /** Records that no node is serving the watch, with the last attempt's error if any. */
  unserved(nowMs: number, error?: EngineError): void {
    this.#unserved = { sinceMs: this.#unserved?.sinceMs ?? nowMs, error };
  }

  /** Records a capacity rejection and returns the running total. */
  refused(error: EngineError, nowMs: number): Refusals {
    const { sinceMs, count } = this.#refusals ?? { sinceMs: nowMs, count: 0 };
    this.#refusals = { sinceMs, count: count + 1, error };
    return this.#refusals;
  }

  /** Ends the watch. Buffered events are delivered before the error. */
  fail(error: unknown): void {
    this.end(error);
  }

  protected take(): IteratorYieldResult<WatchBatch> | undefined {
    const first = this.#waiting.shift();
    return first && { done: false, value: this.#deliver(first) };
  }

  protected release(error: unknown): void {
    if (error === undefined) this.#waiting.length = 0;
    if (!this.#hasBegun) this.#ready.reject(neverBegan(this.explained(error)));
    this.#host.release(this);
  }

  /** Handles the node's confirmation. Fails if the node's start revision would skip events. */
  #begin(revision: number): void {
    if (this.#received !== undefined && revision > this.#received) {
      const gap = `the watch should resume after revision ${this.#received}, but the node started it after ${revision}`;
      this.fail(new EngineError("INVALID_RESPONSE", gap));
      return;
    }
    this.#hasBegun = true;
    this.#refusals = undefined;
    this.#unserved = undefined;
    this.#received ??= revision;
    this.#revision = Math.max(this.#revision, this.#waiting.length > 0 ? 0 : this.#received);
    this.#ready.resolve(this.#received);
  }

  #add({ events, revision, bytes }: Extract<WatchOutput, { readonly kind: "events" }>): void {
    const received = this.#received ?? 0;
    if (revision <= received) return;
    // Drop events that were already received.
    const isNew = (events[0]?.revision ?? revision) > received;
    const news = isNew ? events : events.filter((event) => event.revision > received);
    this.#received = revision;
    this.#waiting.push({ batch: { revision, events: news }, bytes });
    this.#waitingEvents += news.length;
    this.#waitingBytes += bytes;
    this.wake();
    if (this.#parked || !this.#isFull) return;
    this.#parked = true;
    this.#unserved = undefined;
    this.#host.park(this);
  }

  /** Handles a progress message, which guarantees that all events up to `revision` were sent. */
  #advance(revision: number): void {
    if (this.#received === undefined || revision <= this.#received) return;
    this.#received = revision;
    if (this.#waiting.length === 0) this.#revision = revision;
  }

  #deliver({ batch, bytes }: { readonly batch: WatchBatch; readonly bytes: number }): WatchBatch {
    this.#waitingEvents -= batch.events.length;
    this.#waitingBytes -= bytes;
    const isLast = this.#waiting.length === 0;
    this.#revision = isLast ? (this.#received ?? batch.revision) : batch.revision;
    if (isLast && this.#parked) {
      this.#parked = false;
      this.#host.resume(this);
    }
    return batch;
  }

  get #isFull(): boolean {
    return this.#waitingEvents >= waitingEventsMax || this.#waitingBytes >= waitingBytesMax;
  }
}
