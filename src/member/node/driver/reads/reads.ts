import type { ClockWatch } from "../../../../base/clock-watch.ts";
import { EngineError, type LeaderHint } from "../../../../base/errors.ts";
import type { LogIndex, RequestId } from "../../../../base/ids.ts";
import type { Clock } from "../../../../base/ports/clock.ts";
import type { Consistency } from "../../../../client/api/client-types.ts";
import type { RaftNode } from "../../../../raft/raft-node.ts";
import { restartsOf } from "../block-watch.ts";
import { rateLimited } from "../driver-errors.ts";
import type { Latencies } from "../metrics/latencies.ts";
import type { Counters } from "../metrics/metrics.ts";
import type { DriverOptions } from "../options.ts";
import type { DeadlineOptions, DriverReadOptions } from "../request-options.ts";
import { TurnBudget } from "../turn-budget.ts";
import { Gauge } from "../waiter.ts";
import { LongRead, PendingRead } from "./pending-read.ts";
import { ReadQueue } from "./read-queue.ts";
import { ReadScheduler } from "./read-scheduler.ts";
import { ReadYielder } from "./read-yielder.ts";

/** Consistency levels that can be served from local state alone. */
export type LocalLevel = "eventual" | "lease";

/** A function that performs a read, either in one go or in steps. */
export type Serve<T> = () => T | LongRead<T>;

export interface ReadsSetup {
  readonly node: RaftNode;
  readonly clock: Clock;
  readonly clocks: ClockWatch;
  readonly options: DriverOptions;
  readonly counters: Counters;
  readonly latencies: Latencies;
  /** Returns the error that calls are currently rejected with, if any. */
  readonly notServing: () => Error | undefined;
  readonly leaderHint: () => LeaderHint | undefined;
  /** Whether the state machine is in the middle of a command. */
  readonly applying: () => boolean;
  /** Called when linearizable reads are batched and a read index should be requested soon. */
  readonly gathered: () => void;
  /** Called when a read starts to wait, and so needs ticks to time out. */
  readonly joined: () => void;
}

interface ReadCall {
  readonly deadlineMs: number;
  readonly options: DeadlineOptions | undefined;
}

/** Longest time that reads may block the event loop. */
const sliceMs = 10;

/**
 * Serves a node's reads. A read that needs only local state is served immediately, unless it is
 * deferrable and the current event-loop iteration has spent its time budget. In that case it is
 * queued, like linearizable reads whose read index has been applied. Every read settles exactly
 * once.
 */
export class Reads {
  /** Counts pending reads. */
  readonly gauge = new Gauge();
  readonly #setup: ReadsSetup;
  readonly #budget: TurnBudget;
  readonly #yielder: ReadYielder;
  readonly #scheduler: ReadScheduler;
  readonly #queue: ReadQueue;

  constructor(setup: ReadsSetup) {
    const { clock, latencies, options, applying: isHeld } = setup;
    this.#setup = setup;
    this.#budget = new TurnBudget(clock, sliceMs);
    this.#yielder = new ReadYielder(clock);
    const nowMs = (): number => clock.nowMs();
    const timer = {
      nowMs,
      ended: (tookMs: number, count: number) => latencies.read.observe(tookMs, count),
    };
    this.#scheduler = new ReadScheduler({ clock, budget: this.#budget, timer, isHeld });
    this.#queue = new ReadQueue(options.readRequestsMax, this.gauge, this.#scheduler, nowMs);
  }

  /** Number of times that reads were deferred to a later event-loop iteration. */
  get slices(): number {
    return this.#scheduler.slices;
  }

  /** Whether a read-index request is needed and allowed. */
  get wantsIndex(): boolean {
    return this.#queue.wantsIndex;
  }

  /**
   * Starts a read, or throws if it is rejected. A `deferrable` read may be deferred under load. Any
   * other local read is served before this call returns, so the caller can reuse its arguments.
   */
  read<T>(
    serve: Serve<T>,
    options: DriverReadOptions | undefined,
    timeoutMs: number,
    deferrable: boolean,
  ): Promise<T> {
    const { notServing } = this.#setup;
    const consistency = options?.confirmsLeader
      ? "linearizable"
      : consistencyOf(options?.consistency, this.#setup.options);
    const refusal = notServing();
    if (refusal !== undefined) throw refusal;
    if (consistency !== "linearizable") {
      if (deferrable && (this.#scheduler.isBusy || this.#budget.isSpent())) {
        return this.#wait(consistency, serve, this.#callWithin(timeoutMs, options));
      }
      const answer = this.#answer(consistency, serve, timeoutMs, options);
      if (answer !== undefined) return answer;
      this.#leaseFellBack();
    } else if (this.#needsNoIndex()) {
      return this.#answerAlone(serve, timeoutMs, options);
    }
    this.#checkCapacity();
    return this.#addToBatch(serve, this.#callWithin(timeoutMs, options));
  }

  /** See `Driver.readAtOnce`. */
  readAtOnce<T>(level: LocalLevel, serve: Serve<T>): Promise<T> | undefined {
    const { notServing } = this.#setup;
    const refusal = notServing();
    if (refusal !== undefined) throw refusal;
    return this.#answer(level, serve, this.#setup.options.requestTimeoutMs, undefined);
  }

  /** Closes the open batch of reads under `requestId`. */
  ask(requestId: RequestId): void {
    this.#queue.ask(requestId);
  }

  confirmed(requestId: RequestId, index: LogIndex, applied: LogIndex): void {
    this.#queue.confirmed(requestId, index, applied);
  }

  refused(requestId: RequestId, error: Error): void {
    this.#queue.refused(requestId, error);
  }

  /** Called when all entries through `upTo` are applied and no command is partly applied. */
  applied(upTo: LogIndex): void {
    this.#queue.applied(upTo);
  }

  expire(nowMs: number): void {
    this.#queue.expire(nowMs, unconfirmed);
    this.#scheduler.expire(nowMs, unserved);
  }

  /** Returns the promises of all pending reads. */
  promises(): Promise<unknown>[] {
    return this.waiters().map((waiter) => waiter.promise);
  }

  /** Returns each pending read once. */
  waiters(): PendingRead[] {
    const waiters = new Set([...this.#queue.waiters(), ...this.#scheduler.waiters()]);
    return [...waiters].filter((waiter) => waiter.open);
  }

  failAll(error: Error): void {
    this.#queue.failAll(error);
    this.#scheduler.failAll(error);
  }

  /**
   * Serves a read from local state. Returns `undefined` for a lease read without a valid lease.
   *
   * Reads the value first and checks the lease afterward. A process pause between the two can then
   * make the check fail, but can never cause a stale read (rule: monotonic-time).
   */
  #answer<T>(
    level: LocalLevel,
    serve: Serve<T>,
    timeoutMs: number,
    options: ReadCall["options"],
  ): Promise<T> | undefined {
    const { counters } = this.#setup;
    const value = serve();
    if (level === "eventual") {
      counters.readsEventual += 1;
    } else {
      if (!this.#leaseHolds()) return undefined;
      counters.readsLease += 1;
    }
    return this.#finish(value, timeoutMs, options);
  }

  /**
   * Whether a linearizable read may be served right now. A lease without end means that this node
   * is the only voter, and has applied its no-op and every committed entry. Its read index would be
   * confirmed without a message, and is applied already.
   */
  #needsNoIndex(): boolean {
    const isSoleVoter = this.#setup.node.leaseUntilMs === Number.POSITIVE_INFINITY;
    return isSoleVoter && this.gauge.count === 0 && !this.#budget.isSpent();
  }

  #answerAlone<T>(serve: Serve<T>, timeoutMs: number, options: ReadCall["options"]): Promise<T> {
    const { counters, latencies } = this.#setup;
    counters.readsLinearizable += 1;
    latencies.read.observe(0);
    return this.#finish(serve(), timeoutMs, options);
  }

  #finish<T>(value: T | LongRead<T>, timeoutMs: number, options: ReadCall["options"]): Promise<T> {
    if (!(value instanceof LongRead)) return this.#yielder.answer(value);
    return this.#join(() => value, this.#callWithin(timeoutMs, options));
  }

  /** Queues a local read. Without a valid lease, a lease read becomes a linearizable read. */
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
      // The read was already admitted, so the pending read limit does not apply again.
      return this.#addToBatch(serve, call);
    }, call);
  }

  /** A system suspend can depose a leader without showing on its monotonic clock. */
  #leaseHolds(): boolean {
    const { node, clock, clocks } = this.#setup;
    const nowMs = clock.nowMs();
    return node.leaseHolds(nowMs) && !clocks.havePartedAt(nowMs);
  }

  #join<T>(serve: () => unknown, { deadlineMs, options }: ReadCall): Promise<T> {
    this.#checkCapacity();
    const waiter = new PendingRead(this.gauge, deadlineMs, serve, options?.signal);
    waiter.restartsLeft = restartsOf(options);
    this.#scheduler.add(waiter);
    this.#setup.joined();
    this.#scheduler.run();
    return waiter.promise as Promise<T>;
  }

  /** Adds the read to the current batch, which waits for a read index from the core. */
  #addToBatch<T>(serve: Serve<T>, { deadlineMs, options }: ReadCall): Promise<T> {
    this.#setup.counters.readsLinearizable += 1;
    const waiter = this.#queue.add(serve, deadlineMs, options?.signal);
    waiter.restartsLeft = restartsOf(options);
    this.#setup.gathered();
    this.#setup.joined();
    return waiter.promise as Promise<T>;
  }

  #checkCapacity(): void {
    const { options, counters } = this.#setup;
    const { count } = this.gauge;
    if (count < options.pendingReadsMax) return;
    counters.rateLimited += 1;
    throw rateLimited(`${count} reads are already pending (pendingReadsMax)`, options.retryAfterMs);
  }

  /** Without a lease, only a leader can still serve the read, by confirming with a quorum. */
  #leaseFellBack(): void {
    const { node, counters, leaderHint } = this.#setup;
    if (!node.isLeader) {
      const message = "only the leader serves lease reads, and this node is not the leader";
      throw new EngineError("NOT_LEADER", message, { leader: leaderHint() });
    }
    counters.leaseFallbacks += 1;
  }

  #callWithin(timeoutMs: number, options: ReadCall["options"]): ReadCall {
    return { deadlineMs: this.#setup.clock.nowMs() + timeoutMs, options };
  }
}

function unconfirmed(): EngineError {
  return new EngineError(
    "CLUSTER_UNAVAILABLE",
    "read timed out waiting for quorum confirmation or for this node to apply the log",
  );
}

function unserved(): EngineError {
  return new EngineError(
    "CLUSTER_UNAVAILABLE",
    "read timed out in the queue: this node is receiving more reads than it can serve",
  );
}

/** Resolves a read's consistency level. Throws `INVALID_REQUEST` if it is not allowed. */
function consistencyOf(
  asked: Consistency | undefined,
  { defaultConsistency, allowClientOverride }: DriverOptions,
): Consistency {
  if (asked === undefined || asked === defaultConsistency) return defaultConsistency;
  if (asked !== "linearizable" && asked !== "lease" && asked !== "eventual") {
    const known = "linearizable, lease or eventual";
    const message = `consistency must be ${known}, got ${JSON.stringify(asked)}`;
    throw new EngineError("INVALID_REQUEST", message);
  }
  if (allowClientOverride) return asked;
  throw new EngineError(
    "INVALID_REQUEST",
    `this node serves ${defaultConsistency} reads only (allowClientOverride is off), got ${asked}`,
  );
}
