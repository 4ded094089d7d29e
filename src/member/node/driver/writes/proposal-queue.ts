import { EngineError } from "../../../../base/errors.ts";
import type { LogIndex, RequestId, Term } from "../../../../base/ids.ts";
import { invariant } from "../../../../base/invariant.ts";
import type { CancelSignal } from "../../../../base/ports/cancel-signal.ts";
import type { Entry } from "../../../../raft/entry.ts";
import { Fifo } from "../fifo.ts";
import type { WaitTimer } from "../metrics/latencies.ts";
import type { DriverMetrics } from "../metrics/metrics.ts";
import { expireWaiters, Gauge, Waiter } from "../waiter.ts";

/** The commands of one `propose` input, and a waiter for each. */
export interface ProposalBatch<Result> {
  readonly commands: Uint8Array[];
  readonly waiters: Waiter<Result>[];
  bytes: number;
  /** The earliest deadline in the batch. */
  earliestMs: number;
  /** When the first command arrived. */
  readonly sinceMs: number;
}

interface Accepted<Result> {
  readonly term: Term;
  readonly first: LogIndex;
  readonly waiters: readonly Waiter<Result>[];
  /** Offset of the next entry to be applied. */
  next: number;
  earliestMs: number;
  readonly sinceMs: number;
}

/** Number of writes since startup that ended without a result, grouped by error. */
export type ProposalOutcomes = Pick<
  DriverMetrics,
  "proposalsExpired" | "proposalsOverwritten" | "proposalsUnknown"
>;

export interface ProposalLimits {
  readonly entriesMax: number;
  readonly bytesMax: number;
}

/** The deadline of a write that has been promised a place in the log. */
export const NEVER_DROPPED = Number.MAX_VALUE;

/**
 * Tracks pending writes through three stages: queued, submitted to the core, and in the log. The
 * waiters of a proposal stay in one array throughout, so a write costs one object and no lookup.
 *
 * Callers of `add` enforce the size limit through `gauge`. Writes in the log are also bounded by
 * the core's limit on uncommitted bytes.
 */
export class ProposalQueue<Result> {
  /** The number and size of pending writes. */
  readonly gauge = new Gauge();
  readonly outcomes: { -readonly [K in keyof ProposalOutcomes]: number } = {
    proposalsExpired: 0,
    proposalsOverwritten: 0,
    proposalsUnknown: 0,
  };
  readonly #limits: ProposalLimits;
  readonly #timer: WaitTimer;
  readonly #queued = new Fifo<ProposalBatch<Result>>();
  readonly #asked = new Map<RequestId, ProposalBatch<Result>>();
  /** Sorted by `first`, and therefore also by term. */
  readonly #accepted = new Fifo<Accepted<Result>>();

  constructor(limits: ProposalLimits, timer: WaitTimer) {
    this.#limits = limits;
    this.#timer = timer;
  }

  get hasQueued(): boolean {
    return this.#queued.length > 0;
  }

  /** The term of the newest writes that wait for their entries to be applied. */
  get acceptedTerm(): Term | undefined {
    return this.#accepted.peekLast()?.term;
  }

  /** Number of commands in the newest queued batch. */
  get openEntries(): number {
    return this.#queued.peekLast()?.commands.length ?? 0;
  }

  /** Whether the queue holds a single batch with fewer than `entries` commands. */
  hasFewerThan(entries: number): boolean {
    return this.#queued.length === 1 && this.openEntries < entries;
  }

  /** Whether a command of this size would be part of the next proposal that the core handles. */
  fitsNext(bytes: number): boolean {
    if (this.#asked.size > 0) return false;
    const first = this.#queued.peek();
    return first === undefined || (this.#queued.length === 1 && this.#hasRoom(first, bytes));
  }

  /** Whether this request is waiting for the core's reply. */
  asked(requestId: RequestId): boolean {
    return this.#asked.has(requestId);
  }

  /** Queues a command and returns the waiter that holds the caller's promise. */
  add(
    command: Uint8Array,
    deadlineMs: number,
    finish: (result: Result) => unknown,
    signal: CancelSignal | undefined,
    nowMs?: number,
  ): Waiter<Result> {
    const waiter = new Waiter<Result>(this.gauge, command.length, deadlineMs, finish, signal);
    const batch = this.#openBatch(command.length, nowMs);
    batch.commands.push(command);
    batch.waiters.push(waiter);
    batch.bytes += command.length;
    if (deadlineMs < batch.earliestMs) batch.earliestMs = deadlineMs;
    return waiter;
  }

  /** Queues commands that are never dropped as part of one batch, even if that exceeds its limits. */
  addTogether(commands: readonly Uint8Array[]): Promise<unknown> {
    const batch = this.#openBatch(0, undefined);
    const applied = commands.map((command) => {
      const waiter = new Waiter<Result>(
        this.gauge,
        command.length,
        NEVER_DROPPED,
        () => undefined,
        undefined,
      );
      batch.commands.push(command);
      batch.waiters.push(waiter);
      batch.bytes += command.length;
      return waiter.promise;
    });
    return Promise.all(applied);
  }

  /** Takes the oldest batch to propose, omitting writes that were aborted or timed out. */
  take(requestId: RequestId): readonly Uint8Array[] | undefined {
    for (let batch = this.#queued.shift(); batch !== undefined; batch = this.#queued.shift()) {
      const wanted = batch.waiters.every(isOpen) ? batch : withoutClosed(batch);
      if (wanted.commands.length === 0) continue;
      this.#asked.set(requestId, wanted);
      return wanted.commands;
    }
    return undefined;
  }

  /** Records that this request's commands were appended starting at index `first`. */
  accepted(requestId: RequestId, term: Term, first: LogIndex): void {
    const batch = this.#asked.get(requestId);
    invariant(batch !== undefined, () => `duplicate reply for proposal ${requestId}`);
    this.#asked.delete(requestId);
    const { waiters, earliestMs, sinceMs } = batch;
    this.#accepted.push({ term, first, waiters, next: 0, earliestMs, sinceMs });
  }

  /** Fails a request whose commands will never take effect. Returns the number of commands. */
  refused(requestId: RequestId, error: Error): number {
    const batch = this.#asked.get(requestId);
    invariant(batch !== undefined, () => `duplicate reply for proposal ${requestId}`);
    this.#asked.delete(requestId);
    for (const waiter of batch.waiters) waiter.fail(error);
    return batch.waiters.length;
  }

  /**
   * Settles the waiter for this entry. Called for every applied entry in log order. `result` is
   * `undefined` for an entry without a command.
   */
  applied(entry: Entry, result: Result | undefined): void {
    let batch = this.#accepted.peek();
    // Another leader's entry replaced ours or an earlier one, so by log matching (Raft §5.3) ours
    // can never commit. If the replacing entry is at our own index, it may even be from an older
    // term: an entry that we lacked as leader and that a later leader committed along with its own
    // (figure 8).
    while (batch !== undefined && isOverwritten(batch, entry)) {
      this.#accepted.shift();
      const before = this.gauge.count;
      failFrom(batch, batch.next, overwritten(batch, entry));
      this.outcomes.proposalsOverwritten += before - this.gauge.count;
      batch = this.#accepted.peek();
    }
    if (batch === undefined || entry.index < batch.first) return;
    const offset = entry.index - batch.first;
    invariant(offset === batch.next, () => `entry ${entry.index} was applied out of order`);
    batch.next += 1;
    if (batch.next === batch.waiters.length) {
      this.#accepted.shift();
      this.#timer.ended(this.#timer.nowMs() - batch.sinceMs, batch.waiters.length);
    }
    batch.waiters[offset]?.complete(result as Result);
  }

  /** Fails writes whose outcome is unknown because a snapshot replaced the log up to `index`. */
  skipped(index: LogIndex): void {
    for (let batch = this.#accepted.peek(); batch !== undefined; batch = this.#accepted.peek()) {
      const end = Math.min(batch.waiters.length, index - batch.first + 1);
      if (end <= batch.next) return;
      const error = new EngineError(
        "OUTCOME_UNKNOWN",
        `a snapshot up to entry ${index} replaced the log that contained this write`,
      );
      const before = this.gauge.count;
      failFrom(batch, batch.next, error, end);
      this.outcomes.proposalsUnknown += before - this.gauge.count;
      batch.next = end;
      if (end < batch.waiters.length) return;
      this.#accepted.shift();
    }
  }

  /** Fails the writes in the log, because this node will not learn their outcome soon. */
  abandon(): void {
    const error = new EngineError(
      "OUTCOME_UNKNOWN",
      "the leader changed after the write was proposed, and this node has not caught up; " +
        "the write may have taken effect, so read before retrying",
    );
    const before = this.gauge.count;
    this.#failAccepted(error);
    this.outcomes.proposalsUnknown += before - this.gauge.count;
  }

  /** Fails overdue writes. Queued ones have no effect; proposed ones may still apply. */
  expire(nowMs: number): void {
    this.expireQueued(nowMs);
    const before = this.gauge.count;
    let idle = false;
    for (const batch of this.#accepted) {
      if (batch.earliestMs > nowMs) continue;
      batch.earliestMs = expireWaiters(batch.waiters, nowMs, expiredInLog);
      idle ||= batch.earliestMs === Number.POSITIVE_INFINITY;
    }
    this.outcomes.proposalsUnknown += before - this.gauge.count;
    // Drop batches with no pending writes, or a leader that lost its quorum would keep every batch
    // it ever accepted.
    if (idle) this.#accepted.retain((batch) => batch.waiters.some(isOpen));
  }

  /** Fails overdue writes that were never proposed. */
  expireQueued(nowMs: number): void {
    const before = this.gauge.count;
    for (const batch of this.#queued) {
      if (batch.earliestMs > nowMs) continue;
      batch.earliestMs = expireWaiters(batch.waiters, nowMs, expiredInQueue);
    }
    this.outcomes.proposalsExpired += before - this.gauge.count;
  }

  /** Fails all writes: with `queued` if they never reached the core, otherwise with `proposed`. */
  failAll(queued: Error, proposed: Error): void {
    for (let batch = this.#queued.shift(); batch !== undefined; batch = this.#queued.shift()) {
      failFrom(batch, 0, queued);
    }
    for (const batch of this.#asked.values()) failFrom(batch, 0, proposed);
    this.#asked.clear();
    this.#failAccepted(proposed);
  }

  /** Returns the promises of all pending writes. */
  promises(): Promise<unknown>[] {
    return this.waiters().map((waiter) => waiter.promise);
  }

  /** Returns the waiters of all pending writes. */
  waiters(): Waiter<Result>[] {
    const batches = [...this.#queued, ...this.#asked.values(), ...this.#accepted];
    const waiters = batches.flatMap((batch) => batch.waiters as readonly Waiter<Result>[]);
    return waiters.filter(isOpen);
  }

  /** Fails the writes that have not reached the core, except those that are `NEVER_DROPPED`. */
  dropQueued(error: Error): void {
    for (const { waiters } of this.#queued) {
      for (const waiter of waiters) if (waiter.deadlineMs !== NEVER_DROPPED) waiter.fail(error);
    }
    this.#queued.retain(({ waiters }) => waiters.some(isOpen));
  }

  #failAccepted(error: Error): void {
    for (let batch = this.#accepted.shift(); batch !== undefined; batch = this.#accepted.shift()) {
      failFrom(batch, batch.next, error);
    }
  }

  #hasRoom(batch: ProposalBatch<Result>, bytes: number): boolean {
    const { entriesMax, bytesMax } = this.#limits;
    return batch.commands.length < entriesMax && batch.bytes + bytes <= bytesMax;
  }

  #openBatch(bytes: number, nowMs: number | undefined): ProposalBatch<Result> {
    const last = this.#queued.peekLast();
    if (last !== undefined && this.#hasRoom(last, bytes)) return last;
    const fresh = {
      commands: [],
      waiters: [],
      bytes: 0,
      earliestMs: Number.POSITIVE_INFINITY,
      sinceMs: nowMs ?? this.#timer.nowMs(),
    };
    this.#queued.push(fresh);
    return fresh;
  }
}

function isOpen<Result>(waiter: Waiter<Result>): boolean {
  return waiter.open;
}

function withoutClosed<Result>(batch: ProposalBatch<Result>): ProposalBatch<Result> {
  const open = batch.waiters.map(isOpen);
  return {
    ...batch,
    commands: batch.commands.filter((_, at) => open[at]),
    waiters: batch.waiters.filter(isOpen),
  };
}

function failFrom<Result>(
  batch: { readonly waiters: readonly Waiter<Result>[] },
  from: number,
  error: Error,
  to: number = batch.waiters.length,
): void {
  for (let at = from; at < to; at += 1) batch.waiters[at]?.fail(error);
}

function isOverwritten<Result>({ term, first }: Accepted<Result>, entry: Entry): boolean {
  return term < entry.term || (term > entry.term && first <= entry.index);
}

function overwritten<Result>(batch: Accepted<Result>, entry: Entry): EngineError {
  return new EngineError(
    "PROPOSE_FAILED",
    `write proposed in term ${batch.term} at entry ${batch.first + batch.next} or later ` +
      `had no effect, because entry ${entry.index} was committed in term ${entry.term}; ` +
      "retry the write",
  );
}

function expiredInQueue(): EngineError {
  return new EngineError(
    "CLUSTER_UNAVAILABLE",
    "timed out before the write was proposed; it had no effect",
  );
}

function expiredInLog(): EngineError {
  return new EngineError(
    "OUTCOME_UNKNOWN",
    "timed out after the write was proposed; it may still take effect, so read before retrying",
  );
}
