import type { Clock, Timer } from "../../../base/ports/clock.ts";
import type { WriteOutcome } from "../../../store/kv/write-outcome.ts";
import type { TxnCommand } from "../../../wire/codec/kv-command.ts";
import { carriesTurnClaim, type TurnClaim, turnClaimOf } from "../../../wire/codec/turn-claim.ts";
import type { WriteCommand } from "../../../wire/codec/write-command.ts";
import type { DeadlineOptions } from "../driver/request-options.ts";
import { conflict, footprintOf, invalidates, type TxnFootprint } from "./txn-footprint.ts";

/** A transaction that has failed its compares, and that its sender will retry. */
interface Waiter {
  readonly owner: number;
  /** Missing while this only keeps a position for the owner's next transaction. */
  serial: number | undefined;
  /** Whether the owner began this transaction right after another one that had waited. */
  readonly followsWaiter: boolean;
  /** Orders the queue. Conflicting waiters of one owner are in different rounds. */
  readonly round: number;
  footprint: TxnFootprint;
  /** Whether the sender was told to retry when no other transaction was ahead of it. */
  hasTurn: boolean;
  /** Set while the response to the failed commit is held. */
  held: HeldResponse | undefined;
  /** Ends the hold, and after that the wait for the next attempt. */
  timer: Timer | undefined;
  /** The waiter that was last found to be in the way. */
  blocker: Waiter | undefined;
  hasLeft: boolean;
}

interface HeldResponse {
  /** This many commits must have settled first, or the sender would read before one of them. */
  readonly afterCommits: number;
  /** How long the next attempt may take to arrive. */
  readonly retryMs: number;
  readonly send: (retryNow: boolean) => void;
}

/** A response is held for less time than a session waits before it resends the write. */
const holdMsMax = 250;
/** A retry may take three times as long as the failed attempt, plus the margin, up to the maximum. */
const retryMs = { margin: 100, max: 2_000 };
/** A transaction follows another without a pause if it comes within three attempts, plus this margin. */
const followMarginMs = 5;
/** Further transactions yield without joining the queue. Their senders back off. */
const waitersMax = { ofOwner: 64, inAll: 1_024 };

/**
 * Lets conflicting transactions commit in turn (rule: turns). A commit that fails joins the queue, and
 * its response is held until the conflicting transactions ahead of it are done. Meanwhile, commits
 * that would make it fail again are failed instead. Nothing here is replicated, and no write is delayed.
 */
export class TurnQueue {
  /** How many transactions could not join the queue, because it was full or they were too slow. */
  turnedAway = 0;
  readonly #clock: Clock;
  readonly #defaultTimeoutMs: number;
  /** Sorted by round, and then by arrival. */
  readonly #waiters: Waiter[] = [];
  /** For the owners whose transactions have just waited, until when a next one follows without a pause. */
  readonly #followsUntilMs = new Map<number, number>();
  #proposed = 0;
  #settled = 0;

  constructor(clock: Clock, defaultTimeoutMs: number) {
    this.#clock = clock;
    this.#defaultTimeoutMs = defaultTimeoutMs;
  }

  /** The number of transactions in the queue. */
  get size(): number {
    return this.#waiters.length;
  }

  /**
   * Commits a transaction that has a claim. Calls `propose` at once, with a command to log in its
   * place if it must yield. Resolves to the result of `respond`.
   */
  commit<T>(
    txn: WriteCommand & TxnCommand,
    options: DeadlineOptions | undefined,
    propose: (substitute?: WriteCommand) => Promise<WriteOutcome>,
    respond: (outcome: WriteOutcome) => T,
  ): Promise<T> {
    const waiter = this.#waiters.length === 0 ? undefined : this.#returning(txn);
    const mustYield = this.#waiters.length > 0 && this.#mustYield(txn, waiter);
    const holdUntilMs = this.#clock.nowMs() + (options?.timeoutMs ?? this.#defaultTimeoutMs) / 2;
    const proposed = propose(mustYield ? failing(txn) : undefined);
    this.#proposed += 1;
    return proposed.then(
      (outcome) => {
        this.#settled += 1;
        // A transaction that fails in its turn conflicts with writes that take no turns.
        const isDone = outcome.succeeded || waiter?.hasTurn || txn.success.length === 0;
        if (!isDone) return this.#wait(txn, outcome, holdUntilMs, options?.signal).then(respond);
        if (waiter !== undefined && outcome.succeeded) this.#expectNext(waiter, turnClaimOf(txn));
        this.#leave(waiter);
        return respond(outcome);
      },
      (error: unknown) => {
        this.#settled += 1;
        this.#leave(waiter);
        throw error;
      },
    );
  }

  /** Sends all held responses, and empties the queue. */
  clear(): void {
    for (const waiter of this.#waiters.splice(0)) this.#dismiss(waiter);
  }

  /** Finds the waiter whose next attempt has arrived. It stays until that attempt has settled. */
  #returning(txn: TxnCommand): Waiter | undefined {
    const claim = turnClaimOf(txn);
    const waiter = this.#find(claim) ?? this.#find({ owner: claim.owner, serial: undefined });
    if (waiter === undefined) return undefined;
    const footprint = footprintOf(txn);
    if (waiter.serial === undefined && !conflict(waiter.footprint, footprint)) return undefined;
    this.#stopWaiting(waiter);
    waiter.serial = claim.serial;
    waiter.footprint = footprint;
    waiter.blocker = undefined;
    return waiter;
  }

  /**
   * A slow process that updates without a pause keeps a position for its next transaction. Otherwise a
   * fast one would commit many times while that transaction is on its way.
   */
  #expectNext({ owner, footprint, followsWaiter }: Waiter, { attemptMs }: TurnClaim): void {
    const nowMs = this.#clock.nowMs();
    const withinMs = Math.min(3 * attemptMs + followMarginMs, holdMsMax);
    for (const [other, untilMs] of this.#followsUntilMs)
      if (untilMs < nowMs) this.#followsUntilMs.delete(other);
    this.#followsUntilMs.set(owner, nowMs + withinMs);
    if (!followsWaiter) return;
    const rivals = this.#waiters.filter((one) => conflict(one.footprint, footprint));
    const own = rivals.filter((one) => one.owner === owner);
    if (own.length > 1 || own.length === rivals.length) return;
    const next = this.#join({ owner, serial: undefined, attemptMs }, footprint);
    if (next !== undefined) next.timer = this.#clock.setTimer(withinMs, () => this.#leave(next));
  }

  #find({ owner, serial }: Pick<Waiter, "owner" | "serial">): Waiter | undefined {
    return this.#waiters.find((one) => one.serial === serial && one.owner === owner);
  }

  #mustYield(txn: TxnCommand, waiter: Waiter | undefined): boolean {
    if (waiter?.hasTurn) return false;
    const footprint = waiter?.footprint ?? footprintOf(txn);
    return this.#ahead(waiter, (other) => invalidates(footprint, other.footprint)) !== undefined;
  }

  /** Returns the nearest waiter that goes before `waiter` and matches. All go before a newcomer. */
  #ahead(waiter: Waiter | undefined, matches: (other: Waiter) => boolean): Waiter | undefined {
    const waiters = this.#waiters;
    const end = waiter === undefined ? waiters.length : waiters.indexOf(waiter);
    for (let at = end - 1; at >= 0; at--) if (matches(waiters[at]!)) return waiters[at];
    return waiters.find((other, at) => at > end && other.hasTurn && matches(other));
  }

  #wait(
    txn: TxnCommand,
    outcome: WriteOutcome,
    holdUntilMs: number,
    signal: DeadlineOptions["signal"],
  ): Promise<WriteOutcome> {
    const claim = turnClaimOf(txn);
    const waiter = this.#find(claim) ?? this.#join(claim, footprintOf(txn));
    if (waiter === undefined || signal?.aborted) {
      this.#leave(waiter);
      return Promise.resolve(outcome);
    }
    this.#stopWaiting(waiter);
    return new Promise((resolve) => {
      const onAbort = (): void => this.#leave(waiter);
      signal?.addEventListener("abort", onAbort);
      waiter.held = {
        afterCommits: this.#proposed,
        retryMs: Math.min(3 * claim.attemptMs + retryMs.margin, retryMs.max),
        send: (retryNow) => {
          signal?.removeEventListener("abort", onAbort);
          resolve(retryNow ? { ...outcome, detail: RETRY_NOW } : outcome);
        },
      };
      const holdMs = Math.max(0, Math.min(holdMsMax, holdUntilMs - this.#clock.nowMs()));
      waiter.timer = this.#clock.setTimer(holdMs, () => this.#askToRetry(waiter));
      this.#giveTurns();
    });
  }

  /** Rounds give each process the same share, however many transactions it runs at once. */
  #join(
    { owner, serial, attemptMs }: Omit<TurnClaim, "serial"> & Pick<Waiter, "serial">,
    footprint: TxnFootprint,
  ): Waiter | undefined {
    const waiters = this.#waiters;
    const own = waiters.filter((one) => one.owner === owner);
    const isFull = own.length >= waitersMax.ofOwner || waiters.length >= waitersMax.inAll;
    if (isFull || attemptMs >= retryMs.max) {
      this.turnedAway += 1;
      return undefined;
    }
    const isRival = (one: Waiter): boolean => conflict(one.footprint, footprint);
    const before = own.reverse().find(isRival) ?? waiters.find(isRival) ?? waiters[0];
    const round = (before?.round ?? 0) + 1;
    const followsWaiter = this.#clock.nowMs() <= (this.#followsUntilMs.get(owner) ?? -1);
    const waiter: Waiter = {
      ...{ owner, serial, followsWaiter, round, footprint, hasTurn: false, hasLeft: false },
      ...{ held: undefined, timer: undefined, blocker: undefined },
    };
    const next = waiters.findIndex((one) => one.round > round);
    waiters.splice(next < 0 ? waiters.length : next, 0, waiter);
    return waiter;
  }

  #giveTurns(): void {
    for (const waiter of this.#waiters) {
      if (waiter.held === undefined || waiter.held.afterCommits > this.#settled) continue;
      if (waiter.blocker?.hasLeft === false) continue;
      waiter.blocker = this.#ahead(waiter, (other) => conflict(waiter.footprint, other.footprint));
      if (waiter.blocker !== undefined) continue;
      waiter.hasTurn = true;
      this.#askToRetry(waiter);
    }
  }

  /** The waiter keeps its position only for as long as a live sender needs for its next attempt. */
  #askToRetry(waiter: Waiter): void {
    const held = waiter.held!;
    waiter.held = undefined;
    waiter.timer?.cancel();
    waiter.timer = this.#clock.setTimer(held.retryMs, () => this.#leave(waiter));
    held.send(true);
  }

  /** A response can still be held here if its session has resent the write. */
  #stopWaiting(waiter: Waiter): void {
    waiter.timer?.cancel();
    waiter.held?.send(false);
    waiter.held = undefined;
  }

  #leave(waiter: Waiter | undefined): void {
    if (waiter?.hasLeft === false) {
      this.#waiters.splice(this.#waiters.indexOf(waiter), 1);
      this.#dismiss(waiter);
    }
    if (this.#waiters.length > 0) this.#giveTurns();
  }

  #dismiss(waiter: Waiter): void {
    waiter.hasLeft = true;
    waiter.blocker = undefined;
    this.#stopWaiting(waiter);
  }
}

export const FAILED = { kind: "txn", succeeded: false, results: [] } as const;
const RETRY_NOW = { ...FAILED, retryNow: true } as const;

/**
 * Returns a transaction that fails in place of `txn`. It goes through the log with the same session
 * mark, because `txn` may be a resent write that has already succeeded.
 */
function failing({ compares, mark }: WriteCommand & TxnCommand): WriteCommand {
  const { key, rangeEnd } = compares.find(carriesTurnClaim)!;
  const value = new Uint8Array(0);
  const never = { key, rangeEnd, target: "version", result: "less", number: 0, value } as const;
  return { kind: "txn", compares: [never], success: [], failure: [], ...(mark && { mark }) };
}
