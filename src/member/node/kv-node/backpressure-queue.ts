import { EngineError, isEngineError } from "../../../base/errors.ts";
import type { CancelSignal } from "../../../base/ports/cancel-signal.ts";
import type { Clock, Timer } from "../../../base/ports/clock.ts";
import { BLOCK_MS, restartsOf } from "../driver/block-watch.ts";
import { Fifo } from "../driver/fifo.ts";
import type { DeadlineOptions } from "../driver/request-options.ts";
import type { ProcessRef } from "./process-ref.ts";

export interface BackpressureQueueSetup {
  readonly clock: Clock;
  readonly keepAlive: ProcessRef;
  /** The number of calls rejected for lack of capacity. Callers watch it for increases. */
  readonly rejectedCount: () => number;
  /** Count of calls that the node accepted but then could not append to its log. */
  readonly appendFailureCount: () => number;
  /**
   * Whether the load is high enough that calls may be rejected. May be slow, so it is only sampled.
   */
  readonly isOverloaded: () => boolean;
  /** Timeout for calls that do not set their own. */
  readonly timeoutMs: number;
  /** Returns a time before which that timeout does not begin to count. */
  readonly pausedUntilMs?: (() => number) | undefined;
  /** Maximum delay between two checks for free capacity. */
  readonly retryAfterMs: number;
  /** Limits on queued calls and their bytes. Further calls bypass the queue, unless it keeps order. */
  readonly callsMax: number;
  readonly bytesMax: number;
  /** Whether a call fails rather than pass an earlier one, or be retried after a later one. */
  readonly keepsOrder?: boolean | undefined;
  /** A queue whose calls get free capacity first. */
  readonly ahead?: BackpressureQueue | undefined;
}

/** Limits for each of a client's two queues (reads and writes). */
export const QUEUE_LIMITS = { callsMax: 1_000_000, bytesMax: 512 * 1024 * 1024 } as const;

/** Maximum number of calls admitted per event-loop iteration. */
const sliceCalls = 512;
/** Initial polling delay, which doubles. Calls that bypass the queue do not report completion. */
const initialDelayMs = 2;
/** Calls of at least this size are always tracked to completion, which costs an extra promise. */
const trackedBytesMin = 4 * 1024;
const sampleEveryCalls = 1_024;

interface Call {
  readonly order: number;
  readonly bytes: number;
  deadlineMs: number;
  readonly hasOwnTimeout: boolean;
  restartsLeft: number;
  readonly signal: CancelSignal | undefined;
  readonly attempt: (timeoutMs: number) => Promise<unknown>;
  readonly resolve: (value: unknown) => void;
  readonly reject: (error: unknown) => void;
}

/** A queued call that has not started yet. */
interface WaitingCall extends Call {
  readonly forget: () => void;
  isOver: boolean;
}

/**
 * FIFO queue of calls that the in-process node rejected with `RATE_LIMITED`. Calls are retried as
 * others finish, until their deadlines. They all share one timer, and each retry round stops at the
 * first rejection. New calls join a non-empty queue, so that they cannot overtake older ones. A
 * full store is reported immediately, because waiting does not help until something is deleted.
 */
export class BackpressureQueue {
  readonly #setup: BackpressureQueueSetup;
  readonly #calls = new Fifo<WaitingCall>();
  #open = 0;
  #bytes = 0;
  #earliestMs = Number.POSITIVE_INFINITY;
  #timer: Timer | undefined;
  #delayMs = initialDelayMs;
  #admitScheduled = false;
  #callsSinceSample = 0;
  #isOverloaded = false;
  /** True if the log is full. No call is admitted until the next poll. */
  #isBlocked = false;
  #isPaused = false;
  #lastOrder = 0;
  /** The latest tracked call that has or may have taken effect. */
  #passedOrder = 0;
  /** The tracked calls in flight, if the queue keeps order. */
  #inFlight = 0;
  /** Set while calls that the log has refused stand behind later ones. */
  #isUnsorted = false;
  #release: (() => void) | undefined;
  #emptyListeners: (() => void)[] = [];

  constructor(setup: BackpressureQueueSetup) {
    this.#setup = setup;
  }

  get length(): number {
    return this.#open;
  }

  /** Makes a call now, or as soon as the node has capacity. `bytes` is the size of the call. */
  run<T, Options extends DeadlineOptions>(
    attempt: (options: Options | undefined) => Promise<T>,
    bytes: number,
    options: Options | undefined,
  ): Promise<T> {
    const { rejectedCount, keepsOrder } = this.#setup;
    const before = rejectedCount();
    const isNext = !keepsOrder || (this.#open + this.#inFlight === 0 && !this.#isPaused);
    // Fast path: the load is low, and the node has never rejected a call.
    if (before === 0 && isNext && bytes < trackedBytesMin && !this.#sampleLoad()) {
      const answer = attempt(options);
      if (rejectedCount() === before || !this.#hasCapacity(bytes) || !hasValidOptions(options))
        return answer;
      answer.catch(() => undefined);
    } else if (!hasValidOptions(options)) {
      return attempt(options);
    } else if (!this.#hasCapacity(bytes)) {
      if (isNext) return attempt(options);
      return Promise.reject(this.#refusal(`${this.#open} earlier calls are waiting for the node`));
    }
    const deadlineMs = this.#setup.clock.nowMs() + (options?.timeoutMs ?? this.#setup.timeoutMs);
    const isDefaultTimeout = options?.timeoutMs === undefined || options.isDefaultTimeout === true;
    return new Promise<T>((resolve, reject) => {
      const call: Call = {
        order: ++this.#lastOrder,
        bytes,
        deadlineMs,
        hasOwnTimeout: !isDefaultTimeout,
        restartsLeft: restartsOf(options),
        signal: options?.signal,
        attempt: (timeoutMs) => attempt({ ...(options as Options), timeoutMs, isDefaultTimeout }),
        resolve: resolve as (value: unknown) => void,
        reject,
      };
      const mayBegin = this.#open === 0 && !this.#isPaused && rejectedCount() === before;
      if (mayBegin && this.#begin(call)) return;
      if (this.#open === 0) this.#delayMs = initialDelayMs;
      this.#enqueue(call);
    });
  }

  /** Starts no call until `released` has settled. */
  pauseUntil(released: Promise<unknown>): void {
    const resume = (): void => {
      this.#isPaused = false;
      this.#scheduleAdmit();
    };
    this.#isPaused = true;
    released.then(resume, resume);
  }

  emptied(): Promise<void> {
    if (this.#open === 0) return Promise.resolve();
    return new Promise((resolve) => this.#emptyListeners.push(resolve));
  }

  #sampleLoad(): boolean {
    this.#callsSinceSample += 1;
    if (this.#callsSinceSample < sampleEveryCalls) return this.#isOverloaded;
    this.#callsSinceSample = 0;
    this.#isOverloaded = this.#setup.isOverloaded();
    return this.#isOverloaded;
  }

  #hasCapacity(bytes: number): boolean {
    const { callsMax, bytesMax } = this.#setup;
    return this.#open < callsMax && this.#bytes + bytes <= bytesMax;
  }

  /** Starts the call and handles its outcome. Returns false if the node rejected it up front. */
  #begin(call: Call): boolean {
    const { clock, rejectedCount, appendFailureCount } = this.#setup;
    const before = rejectedCount();
    const refused = appendFailureCount();
    const answer = call.attempt(call.deadlineMs - clock.nowMs());
    // A rejection for lack of capacity is synchronous, so the counter is already up to date.
    if (rejectedCount() !== before) {
      answer.catch(() => undefined);
      return false;
    }
    const counted = this.#setup.keepsOrder ? 1 : 0;
    this.#inFlight += counted;
    answer.then(
      (value) => {
        this.#inFlight -= counted;
        this.#passedOrder = Math.max(this.#passedOrder, call.order);
        call.resolve(value);
        this.#scheduleAdmit();
      },
      (error: unknown) => {
        this.#inFlight -= counted;
        if (!isEngineError(error) || error.outcome === "unknown" || call.signal?.aborted)
          this.#passedOrder = Math.max(this.#passedOrder, call.order);
        const isLogFull = isEngineError(error, "RATE_LIMITED") && appendFailureCount() !== refused;
        if (isLogFull && clock.nowMs() < call.deadlineMs && this.#hasCapacity(call.bytes)) {
          this.#isBlocked = true;
          this.#isUnsorted = counted > 0;
          this.#enqueue(call);
          return;
        }
        call.reject(error);
        this.#scheduleAdmit();
      },
    );
    return true;
  }

  #enqueue(call: Call): void {
    const { signal, bytes, deadlineMs } = call;
    const onAbort = (): void => {
      if (this.#remove(waiting)) call.reject(signal?.reason);
    };
    const forget = (): void => signal?.removeEventListener("abort", onAbort);
    const waiting: WaitingCall = { ...call, forget, isOver: false };
    this.#release ??= this.#setup.keepAlive.hold();
    this.#open += 1;
    this.#bytes += bytes;
    this.#earliestMs = Math.min(this.#earliestMs, deadlineMs);
    this.#calls.push(waiting);
    this.#schedulePoll();
    if (signal?.aborted) onAbort();
    else signal?.addEventListener("abort", onAbort);
  }

  /** Removes the call from the queue. Returns false if it was already removed. */
  #remove(call: WaitingCall): boolean {
    if (call.isOver) return false;
    call.isOver = true;
    call.forget();
    this.#open -= 1;
    this.#bytes -= call.bytes;
    // Purge removed entries, so that callers that abort in a loop cannot exhaust memory.
    if (this.#open * 2 < this.#calls.length) this.#calls.retain(({ isOver }) => !isOver);
    if (this.#open > 0) return true;
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#earliestMs = Number.POSITIVE_INFINITY;
    this.#release?.();
    this.#release = undefined;
    for (const listener of this.#emptyListeners.splice(0)) listener();
    return true;
  }

  #schedulePoll(): void {
    if (this.#timer !== undefined) return;
    const { clock, retryAfterMs } = this.#setup;
    const dueMs = clock.nowMs() + this.#delayMs;
    this.#timer = clock.setTimer(this.#delayMs, () => {
      if (clock.nowMs() - dueMs >= BLOCK_MS) this.#restartTimeouts();
      this.#poll();
    });
    this.#delayMs = Math.min(this.#delayMs * 2, retryAfterMs);
  }

  /** Called after the event loop was blocked (rule: blocked-calls). */
  #restartTimeouts(): void {
    const deadlineMs = this.#setup.clock.nowMs() + this.#setup.timeoutMs;
    for (const call of this.#calls) {
      if (call.restartsLeft === 0) continue;
      call.restartsLeft -= 1;
      call.deadlineMs = Math.max(call.deadlineMs, deadlineMs);
    }
  }

  /** Expires overdue calls, then admits as many others as the node has capacity for. */
  #poll(): void {
    this.#timer = undefined;
    this.#isBlocked = false;
    this.#expire();
    this.#admit();
    if (this.#open > 0) this.#schedulePoll();
  }

  #expire(): void {
    const { clock, timeoutMs, pausedUntilMs } = this.#setup;
    const nowMs = clock.nowMs();
    if (this.#earliestMs > nowMs) return;
    const resumedMs = pausedUntilMs?.() ?? Number.NEGATIVE_INFINITY;
    this.#earliestMs = Number.POSITIVE_INFINITY;
    const due: WaitingCall[] = [];
    for (const call of this.#calls) {
      if (call.isOver) continue;
      if (!call.hasOwnTimeout) call.deadlineMs = Math.max(call.deadlineMs, resumedMs + timeoutMs);
      if (call.deadlineMs <= nowMs) due.push(call);
      else this.#earliestMs = Math.min(this.#earliestMs, call.deadlineMs);
    }
    // Share one error object, since many calls can expire at once.
    const error = this.#refusal("the node was overloaded until the call's deadline");
    for (const call of due) if (this.#remove(call)) call.reject(error);
  }

  #refusal(why: string): EngineError {
    const { retryAfterMs } = this.#setup;
    return new EngineError("RATE_LIMITED", `${why}; the call had no effect`, { retryAfterMs });
  }

  /** Puts the calls that the log has refused back in their places, unless a later one has passed. */
  #restoreOrder(): void {
    const calls = [...this.#calls].sort((a, b) => a.order - b.order);
    this.#isUnsorted = false;
    this.#calls.retain(() => false);
    for (const call of calls) this.#calls.push(call);
    const error = this.#refusal("the log was full, and has since taken a later write");
    for (const call of calls)
      if (call.order < this.#passedOrder && this.#remove(call)) call.reject(error);
  }

  /** Schedules admission after a call has finished, at most once per event-loop iteration. */
  #scheduleAdmit(): void {
    if (this.#admitScheduled || this.#open === 0) return;
    this.#admitScheduled = true;
    this.#setup.clock.defer(() => {
      this.#admitScheduled = false;
      this.#admit();
    });
  }

  #admit(): void {
    const { clock, ahead } = this.#setup;
    if (ahead !== undefined && ahead.#open > 0) ahead.#admit();
    if (this.#isUnsorted) {
      if (this.#inFlight > 0 || this.#isBlocked) return;
      this.#restoreOrder();
    }
    const nowMs = clock.nowMs();
    for (let count = 0; count < sliceCalls; count += 1) {
      const call = this.#calls.peek();
      if (call === undefined || this.#isBlocked || this.#isPaused) return;
      if (call.isOver) {
        this.#calls.shift();
        continue;
      }
      // Leave an overdue call for `#expire` to reject.
      if (call.deadlineMs <= nowMs || !this.#begin(call)) return;
      this.#calls.shift();
      this.#remove(call);
    }
    this.#scheduleAdmit();
  }
}

/**
 * Returns false for an invalid timeout or an aborted signal. The call itself reports those errors.
 */
function hasValidOptions(options: DeadlineOptions | undefined): boolean {
  if (options?.signal?.aborted) return false;
  const timeoutMs = options?.timeoutMs;
  return timeoutMs === undefined || (timeoutMs > 0 && timeoutMs < Number.POSITIVE_INFINITY);
}
