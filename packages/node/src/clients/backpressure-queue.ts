import type { CallOptions } from "@d-engine/client";
import {
  type CancelSignal,
  type Clock,
  EngineError,
  isEngineError,
  type Timer,
} from "@d-engine/core";
import { Fifo } from "../driver/fifo.js";
import type { ProcessRef } from "./process-ref.js";

export interface WaitingLineSetup {
  readonly clock: Clock;
  readonly keepAlive: ProcessRef;
  /** How many calls the node has turned away for want of room, by which a new one shows. */
  readonly turnedAway: () => number;
  /** How many it has taken and not been able to put into its log, likewise. */
  readonly refusedLater: () => number;
  /** Whether so much is under way that more may be refused. Asked now and then, as it may be slow. */
  readonly isCrowded: () => boolean;
  /** For calls that state no time of their own, in milliseconds. */
  readonly timeoutMs: number;
  /** The longest pause between two looks for room, while nothing tells of any. */
  readonly retryAfterMs: number;
  /** Calls that may wait, and bytes that they may hold; more are refused as they would be without a line. */
  readonly callsMax: number;
  readonly bytesMax: number;
}

/** Calls that are let in within one turn of the event loop. */
const sliceCalls = 512;
/** The first pause, as nothing tells when those are done that came before the line; it doubles. */
const pauseFirstMs = 2;
/** A call of so many bytes is followed to its end in any case, which costs a promise. */
const followedBytes = 4 * 1024;
/** Calls between two looks whether the node is crowded. */
const lookEveryCalls = 1_024;

/** A call, and whoever waits for it. */
interface Call {
  readonly bytes: number;
  readonly deadlineMs: number;
  readonly signal: CancelSignal | undefined;
  /** Makes it, with so much time. */
  readonly attempt: (timeoutMs: number) => Promise<unknown>;
  readonly resolve: (value: unknown) => void;
  readonly reject: (error: unknown) => void;
}

/** A call that the node had no room for, and has not begun. */
interface WaitingCall extends Call {
  readonly forget: () => void;
  isOver: boolean;
}

/**
 * Calls that a node in this process has turned away with `RATE_LIMITED`, in their order. They are let in
 * as soon as others are done, each within its time: one timer for all, and one attempt too many in each
 * round. While anybody stands here, new calls stand behind, so that nobody is overtaken. What the store
 * itself has no room for is told at once: that stays so until something is deleted.
 */
export class BackpressureQueue {
  readonly #setup: WaitingLineSetup;
  readonly #calls = new Fifo<WaitingCall>();
  #open = 0;
  #bytes = 0;
  #earliestMs = Number.POSITIVE_INFINITY;
  #timer: Timer | undefined;
  #pauseMs = pauseFirstMs;
  #isNext = false;
  #callsSinceLook = 0;
  #isCrowded = false;
  /** The log takes nothing: until the next look nobody is let in. */
  #isBlocked = false;
  #release: (() => void) | undefined;
  #emptyListeners: (() => void)[] = [];

  constructor(setup: WaitingLineSetup) {
    this.#setup = setup;
  }

  /** Calls that wait at this moment. */
  get length(): number {
    return this.#open;
  }

  /** Makes a call of so many bytes now, or as soon as there is room. */
  run<T, Options extends CallOptions>(
    attempt: (options: Options | undefined) => Promise<T>,
    bytes: number,
    options: Options | undefined,
  ): Promise<T> {
    const { turnedAway } = this.#setup;
    const before = turnedAway();
    // Nearly every call: there is much room, and nobody ever had to wait for it.
    if (before === 0 && bytes < followedBytes && !this.#lookForCrowd()) {
      const answer = attempt(options);
      if (turnedAway() === before || !this.#hasRoom(bytes) || !isWellBounded(options))
        return answer;
      answer.catch(() => undefined);
    } else if (!this.#hasRoom(bytes) || !isWellBounded(options)) {
      return attempt(options);
    }
    const deadlineMs = this.#setup.clock.nowMs() + (options?.timeoutMs ?? this.#setup.timeoutMs);
    return new Promise<T>((resolve, reject) => {
      const call: Call = {
        bytes,
        deadlineMs,
        signal: options?.signal,
        attempt: (timeoutMs) => attempt({ ...options, timeoutMs } as Options),
        resolve: resolve as (value: unknown) => void,
        reject,
      };
      if (this.#open === 0 && turnedAway() === before && this.#begin(call)) return;
      if (this.#open === 0) this.#pauseMs = pauseFirstMs;
      this.#stand(call);
    });
  }

  /** Resolves when nobody waits any more. */
  emptied(): Promise<void> {
    if (this.#open === 0) return Promise.resolve();
    return new Promise((resolve) => this.#emptyListeners.push(resolve));
  }

  #lookForCrowd(): boolean {
    this.#callsSinceLook += 1;
    if (this.#callsSinceLook < lookEveryCalls) return this.#isCrowded;
    this.#callsSinceLook = 0;
    this.#isCrowded = this.#setup.isCrowded();
    return this.#isCrowded;
  }

  #hasRoom(bytes: number): boolean {
    const { callsMax, bytesMax } = this.#setup;
    return this.#open < callsMax && this.#bytes + bytes <= bytesMax;
  }

  /** Makes the call, and sees to what becomes of it; false: it was turned away. */
  #begin(call: Call): boolean {
    const { clock, turnedAway, refusedLater } = this.#setup;
    const before = turnedAway();
    const refused = refusedLater();
    const answer = call.attempt(call.deadlineMs - clock.nowMs());
    // Refusals for want of room are made within the call: what is let in costs nothing more.
    if (turnedAway() !== before) {
      answer.catch(() => undefined);
      return false;
    }
    answer.then(
      (value) => {
        call.resolve(value);
        this.#letInSoon();
      },
      (error: unknown) => {
        const isOfLog = isEngineError(error, "RATE_LIMITED") && refusedLater() !== refused;
        if (isOfLog && clock.nowMs() < call.deadlineMs && this.#hasRoom(call.bytes)) {
          this.#isBlocked = true;
          this.#stand(call);
          return;
        }
        call.reject(error);
        this.#letInSoon();
      },
    );
    return true;
  }

  #stand(call: Call): void {
    const { signal, bytes, deadlineMs } = call;
    const onAbort = (): void => {
      if (this.#leave(waiting)) call.reject(signal?.reason);
    };
    const forget = (): void => signal?.removeEventListener("abort", onAbort);
    const waiting: WaitingCall = { ...call, forget, isOver: false };
    this.#release ??= this.#setup.keepAlive.hold();
    this.#open += 1;
    this.#bytes += bytes;
    this.#earliestMs = Math.min(this.#earliestMs, deadlineMs);
    this.#calls.push(waiting);
    this.#lookLater();
    if (signal?.aborted) onAbort();
    else signal?.addEventListener("abort", onAbort);
  }

  /** False: it has left already. */
  #leave(call: WaitingCall): boolean {
    if (call.isOver) return false;
    call.isOver = true;
    call.forget();
    this.#open -= 1;
    this.#bytes -= call.bytes;
    // Callers who give up in a loop must not fill memory.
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

  #lookLater(): void {
    if (this.#timer !== undefined) return;
    const { clock, retryAfterMs } = this.#setup;
    this.#timer = clock.setTimer(this.#pauseMs, () => this.#look());
    this.#pauseMs = Math.min(this.#pauseMs * 2, retryAfterMs);
  }

  /** Whatever has happened meanwhile: time may have passed for some, and room may have come. */
  #look(): void {
    this.#timer = undefined;
    this.#isBlocked = false;
    this.#expire();
    this.#letIn();
    if (this.#open > 0) this.#lookLater();
  }

  #expire(): void {
    const { clock, retryAfterMs } = this.#setup;
    const nowMs = clock.nowMs();
    if (this.#earliestMs > nowMs) return;
    this.#earliestMs = Number.POSITIVE_INFINITY;
    const due: WaitingCall[] = [];
    for (const call of this.#calls) {
      if (call.isOver) continue;
      if (call.deadlineMs <= nowMs) due.push(call);
      else this.#earliestMs = Math.min(this.#earliestMs, call.deadlineMs);
    }
    const message = "this node had no room for the call before its deadline; it had no effect";
    // One for all: where many wait, many are due at the same time.
    const error = new EngineError("RATE_LIMITED", message, { retryAfterMs });
    for (const call of due) if (this.#leave(call)) call.reject(error);
  }

  /** Somebody is done, so there may be room: once in a turn, whoever many they are. */
  #letInSoon(): void {
    if (this.#isNext || this.#open === 0) return;
    this.#isNext = true;
    this.#setup.clock.defer(() => {
      this.#isNext = false;
      this.#letIn();
    });
  }

  #letIn(): void {
    const nowMs = this.#setup.clock.nowMs();
    for (let count = 0; count < sliceCalls; count += 1) {
      const call = this.#calls.peek();
      if (call === undefined || this.#isBlocked) return;
      if (call.isOver) {
        this.#calls.shift();
        continue;
      }
      // Of one that is due it is told with the others that are.
      if (call.deadlineMs <= nowMs || !this.#begin(call)) return;
      this.#calls.shift();
      this.#leave(call);
    }
    this.#letInSoon();
  }
}

/** What is no time, and a signal that is aborted, are for the call itself to refuse. */
function isWellBounded(options: CallOptions | undefined): boolean {
  if (options?.signal?.aborted) return false;
  const timeoutMs = options?.timeoutMs;
  return timeoutMs === undefined || (timeoutMs > 0 && timeoutMs < Number.POSITIVE_INFINITY);
}
