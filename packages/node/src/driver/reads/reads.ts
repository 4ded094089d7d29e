import {
  type CancelSignal,
  type Clock,
  type ClockWatch,
  EngineError,
  type LeaderHint,
  type LogIndex,
  type RaftNode,
  type RequestId,
} from "@d-engine/core";
import { rateLimited } from "../driver-errors.js";
import type { Latencies } from "../metrics/latencies.js";
import type { Counters } from "../metrics/metrics.js";
import type { DriverOptions } from "../options.js";
import type { DriverReadOptions } from "../request-options.js";
import { TurnBudget } from "../turn-budget.js";
import { Gauge } from "../waiter.js";
import { consistencyOf } from "./consistency.js";
import { LongRead, PendingRead } from "./pending-read.js";
import { ReadQueue } from "./read-queue.js";
import { ReadScheduler } from "./read-scheduler.js";
import { ReadYielder } from "./read-yielder.js";

/** Reads that this node answers from its own state, as far as it can. */
export type LocalLevel = "eventual" | "lease";

/** What reads: all at once, or in parts. */
export type Serve<T> = () => T | LongRead<T>;

export interface ReadsSetup {
  readonly node: RaftNode;
  readonly clock: Clock;
  readonly clocks: ClockWatch;
  readonly options: DriverOptions;
  readonly counters: Counters;
  readonly latencies: Latencies;
  /** Why calls are refused at this moment, if they are. */
  readonly notServing: () => Error | undefined;
  readonly leaderHint: () => LeaderHint | undefined;
  /** Whether the state machine is in the middle of a command. */
  readonly applying: () => boolean;
  /** Linearizable reads have gathered: the core is to be asked soon. */
  readonly gathered: () => void;
  /** Somebody waits for a turn, without the core. */
  readonly joined: () => void;
}

interface ReadCall {
  readonly deadlineMs: number;
  readonly signal: CancelSignal | undefined;
}

/** Longest time that reads keep the event loop at a stretch. */
const sliceMs = 10;

/**
 * The reads of a node. One that can be answered from what is applied here is answered at once, unless
 * it can wait and this turn of the event loop has spent its time: then it joins the line, like the
 * linearizable ones whose index is applied. Every read ends exactly once (C2, L2).
 */
export class Reads {
  /** Reads that somebody waits for. */
  readonly gauge = new Gauge();
  readonly #setup: ReadsSetup;
  readonly #budget: TurnBudget;
  readonly #pace: ReadYielder;
  readonly #line: ReadScheduler;
  readonly #queue: ReadQueue;

  constructor(setup: ReadsSetup) {
    const { clock, latencies, options, applying: isHeld } = setup;
    this.#setup = setup;
    this.#budget = new TurnBudget(clock, sliceMs);
    this.#pace = new ReadYielder(clock);
    const nowMs = (): number => clock.nowMs();
    const timer = {
      nowMs,
      ended: (tookMs: number, count: number) => latencies.read.observe(tookMs, count),
    };
    this.#line = new ReadScheduler({ clock, budget: this.#budget, timer, isHeld });
    this.#queue = new ReadQueue(options.readRequestsMax, this.gauge, this.#line, nowMs);
  }

  /** How often reads were left for another turn. */
  get slices(): number {
    return this.#line.slices;
  }

  /** Whether a request to the core is wanted, and allowed. */
  get wantsIndex(): boolean {
    return this.#queue.wantsIndex;
  }

  /**
   * Throws what refuses the call. A read that is `patient` may be served in a later turn of the event
   * loop, when many others are. Any other that needs no other node is served before the call returns:
   * the caller may change what it reads by.
   */
  read<T>(
    serve: Serve<T>,
    options: DriverReadOptions | undefined,
    timeoutMs: number,
    patient: boolean,
  ): Promise<T> {
    const { notServing } = this.#setup;
    const consistency = consistencyOf(options?.consistency, this.#setup.options);
    const refusal = notServing();
    if (refusal !== undefined) throw refusal;
    const signal = options?.signal;
    if (consistency !== "linearizable") {
      if (patient && (this.#line.isBusy || this.#budget.isSpent())) {
        return this.#wait(consistency, serve, this.#callWithin(timeoutMs, signal));
      }
      const answer = this.#answer(consistency, serve, timeoutMs, signal);
      if (answer !== undefined) return answer;
      this.#leaseFellBack();
    }
    this.#checkRoom();
    return this.#gather(serve, this.#callWithin(timeoutMs, signal));
  }

  /** As `Driver.readAtOnce`. */
  readAtOnce<T>(level: LocalLevel, serve: Serve<T>): Promise<T> | undefined {
    const { notServing } = this.#setup;
    const refusal = notServing();
    if (refusal !== undefined) throw refusal;
    return this.#answer(level, serve, this.#setup.options.requestTimeoutMs, undefined);
  }

  /** The gathered reads ask under this id. */
  ask(requestId: RequestId): void {
    this.#queue.ask(requestId);
  }

  confirmed(requestId: RequestId, index: LogIndex, applied: LogIndex): void {
    this.#queue.confirmed(requestId, index, applied);
  }

  refused(requestId: RequestId, error: Error): void {
    this.#queue.refused(requestId, error);
  }

  /** The state holds everything up to here, and is not in the middle of a command any more. */
  applied(upTo: LogIndex): void {
    this.#queue.applied(upTo);
  }

  expire(nowMs: number): void {
    this.#queue.expire(nowMs, unconfirmed);
    this.#line.expire(nowMs, unserved);
  }

  /** What everyone who waits at this moment was given. */
  promises(): Promise<unknown>[] {
    const waiters = [...this.#queue.waiters(), ...this.#line.waiters()];
    return waiters.filter((waiter) => waiter.open).map((waiter) => waiter.promise);
  }

  failAll(error: Error): void {
    this.#queue.failAll(error);
    this.#line.failAll(error);
  }

  /**
   * Answers from what is applied here; `undefined` when no lease holds.
   *
   * The value is read first and the lease checked afterwards (rule R1): a pause between the two
   * can then make the check fail, but never the value stale (scenario 38).
   */
  #answer<T>(
    level: LocalLevel,
    serve: Serve<T>,
    timeoutMs: number,
    signal: CancelSignal | undefined,
  ): Promise<T> | undefined {
    const { counters } = this.#setup;
    const value = serve();
    if (level === "eventual") {
      counters.readsEventual += 1;
    } else {
      if (!this.#leaseHolds()) return undefined;
      counters.readsLease += 1;
    }
    if (!(value instanceof LongRead)) return this.#pace.answer(value);
    return this.#join(() => value, this.#callWithin(timeoutMs, signal));
  }

  /** The same when its turn has come; without a lease then, the read takes the linearizable way. */
  #wait<T>(level: LocalLevel, serve: Serve<T>, call: ReadCall): Promise<T> {
    const { counters } = this.#setup;
    return this.#join(() => {
      const value = serve();
      if (level === "eventual") {
        counters.readsEventual += 1;
        return value;
      }
      if (this.#leaseHolds()) {
        counters.readsLease += 1;
        return value;
      }
      this.#leaseFellBack();
      // It has had its place among those who wait, and is not turned away any more.
      return this.#gather(serve, call);
    }, call);
  }

  /** A machine that has slept may be deposed, and its monotonic clock does not know. */
  #leaseHolds(): boolean {
    const { node, clock, clocks } = this.#setup;
    const nowMs = clock.nowMs();
    return node.leaseHolds(nowMs) && !clocks.havePartedAt(nowMs);
  }

  #join<T>(serve: () => unknown, { deadlineMs, signal }: ReadCall): Promise<T> {
    this.#checkRoom();
    const waiter = new PendingRead(this.gauge, deadlineMs, serve, signal);
    this.#line.add(waiter);
    this.#setup.joined();
    this.#line.run();
    return waiter.promise as Promise<T>;
  }

  /** Waits, with all others of this turn, for an index that the core confirms. */
  #gather<T>(serve: Serve<T>, { deadlineMs, signal }: ReadCall): Promise<T> {
    this.#setup.counters.readsLinearizable += 1;
    const waiter = this.#queue.add(serve, deadlineMs, signal);
    this.#setup.gathered();
    return waiter.promise as Promise<T>;
  }

  #checkRoom(): void {
    const { options, counters } = this.#setup;
    const { count } = this.gauge;
    if (count < options.pendingReadsMax) return;
    counters.rateLimited += 1;
    throw rateLimited(`${count} reads are waiting already (pendingReadsMax)`, options.retryAfterMs);
  }

  /** No lease holds here: only a leader may answer all the same, by asking the others. */
  #leaseFellBack(): void {
    const { node, counters, leaderHint } = this.#setup;
    if (!node.isLeader) {
      const message = "lease reads are served by the leader alone, and this node does not lead";
      throw new EngineError("NOT_LEADER", message, { leader: leaderHint() });
    }
    counters.leaseFallbacks += 1;
  }

  #callWithin(timeoutMs: number, signal: CancelSignal | undefined): ReadCall {
    return { deadlineMs: this.#setup.clock.nowMs() + timeoutMs, signal };
  }
}

function unconfirmed(): EngineError {
  return new EngineError(
    "CLUSTER_UNAVAILABLE",
    "timed out before a quorum confirmed the read and its entries were applied here",
  );
}

function unserved(): EngineError {
  return new EngineError(
    "CLUSTER_UNAVAILABLE",
    "timed out while others were served: this node gets more reads than it can answer",
  );
}
