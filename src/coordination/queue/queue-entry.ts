import { EngineError, isEngineError } from "../../base/errors.ts";
import type { CancelSignal } from "../../base/ports/cancel-signal.ts";
import type { Clock, Timer } from "../../base/ports/clock.ts";
import { textOf } from "../../base/text.ts";
import { Cancellation } from "../../base/timing/cancellation.ts";
import { sleep } from "../../base/timing/sleep.ts";
import type { Bytes, CallOptions } from "../../client/api/client-types.ts";
import type { KeySelection } from "../../client/api/key-selection.ts";
import { AbstractKvClient } from "../../client/api/kv/abstract-kv-client.ts";
import { dequeue, type Enqueued, enqueue } from "../../client/api/kv/enqueue.ts";
import { RELEASE_TIMEOUT_MS } from "../../client/api/kv/release.ts";
import type { Txn, TxnResult } from "../../client/api/kv/txn.ts";
import { type TxnStep, txnParts } from "../../client/api/kv/txn-steps.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { signalFor } from "../internal/cheap-signal.ts";
import { isPassing, REPEAT_PAUSE_MS } from "../internal/passing-errors.ts";
import { settlesWithin } from "../internal/waiting.ts";
import type { SharedLease } from "../ownership/shared-lease.ts";
import { internalsOf, scopeOf } from "../recipe-ports.ts";
import { awaitTurn } from "./await-turn.ts";
import { Handover, type Successor } from "./handover.ts";
import type { QueueKeys } from "./queue-keys.ts";
import { readQueue } from "./read-queue.ts";

export interface QueueEntrySetup {
  readonly client: CoordinationClient;
  readonly clock: Clock;
  readonly keys: QueueKeys;
  /** The caller has called `enter` on this lease. The entry calls `leave` when it is done. */
  readonly ownership: SharedLease;
  /** The value stored in the entry's key. */
  readonly value: Bytes;
  /** Whether to wait, or to fail unless the entry can become a holder immediately. */
  readonly mode: "wait" | "try";
}

/**
 * - `held`: the entry was at the front, with a live lease, when the response arrived.
 * - `refused`: the entry would have had to wait.
 * - `lost`: its lease or key is gone; a new entry may succeed.
 */
export type Turn = "held" | "refused" | "lost";

/**
 * One entry in a queue. Its key is never reused, so every request for it is safe to retry.
 *
 * A join request with an unknown outcome may still be applied, even after the key was deleted, and
 * would then leave an orphaned entry that blocks the queue. So a caller that leaves with a join
 * unresolved also writes a withdrawal marker, which makes late joins fail. An exactly-once session
 * would do the same, but would add a round trip to each client's first lock.
 */
export class QueueEntry {
  readonly key: string;
  readonly ownership: SharedLease;
  readonly #setup: QueueEntrySetup;
  readonly #clock: Clock;
  readonly #withdrawal: string;
  /** Create revision of the key, or 0 until it is known. */
  #token = 0;
  /** Number of join attempts that may still be applied. */
  #inDoubt = 0;
  readonly #handover: Handover;
  #isHolder = false;
  /** When this entry got its turn after waiting, until that time has been written. */
  #unrecordedSinceMs: number | undefined;
  #mayHaveSinceKey = false;
  #wasDeleted = false;
  /** The successor that was still in the queue when this holder's key was deleted. */
  #heir: Successor | undefined;
  #left: Promise<void> | undefined;
  /** Resolves `#left`. Only set while the caller of `leave` is still waiting for an answer. */
  #answer: (() => void) | undefined;

  constructor(setup: QueueEntrySetup) {
    this.#setup = setup;
    this.#clock = setup.clock;
    this.ownership = setup.ownership;
    const id = setup.ownership.newId();
    this.key = setup.keys.place(id);
    this.#withdrawal = setup.keys.withdrawal(id);
    this.#handover = new Handover(this.#clock);
    this.ownership.entries.set(this.key, this.#handover);
  }

  get token(): number {
    return this.#token;
  }

  /** Whether leaving showed that someone else had already deleted the key. */
  get wasDeleted(): boolean {
    return this.#wasDeleted;
  }

  /**
   * Joins the queue and waits to reach the front. The caller must call `leave` whatever the
   * outcome. Rejects with `signal.reason` or with the cluster's error.
   */
  async take(signal: CancelSignal): Promise<Turn> {
    const over = new Cancellation();
    const onAbort = (): void => over.cancel(signal.reason);
    if (signal.aborted) onAbort();
    signal.addEventListener("abort", onAbort);
    const { lease } = this.ownership;
    const forget = this.ownership.onLost(() => over.cancel(lease.lost.reason));
    let keptProcess: Timer | undefined;
    try {
      let joined: Joined | undefined;
      try {
        joined = await this.#join(over);
      } catch (error) {
        joined = await this.#joinAgain(error, over);
      }
      this.#inDoubt -= 1;
      this.#token = joined?.revision ?? 0;
      const isFirst = joined !== undefined && joined.count <= this.#setup.keys.limit;
      if (!isFirst) keptProcess = this.#clock.keepProcess?.();
      const turn = isFirst ? "held" : await this.#waitBehind(joined, over);
      this.#isHolder = turn === "held";
      if (!isFirst) this.#unrecordedSinceMs = Math.floor(this.#clock.wallMs());
      this.#handover.stopWaiting();
      // The response may have been delayed, so check the lease against our own clock
      // (rule: lock-fencing).
      return turn === "held" && !lease.isHeld ? "lost" : turn;
    } catch (error) {
      if (signal.aborted) throw signal.reason;
      if (isEngineError(error, "LEASE_NOT_FOUND")) this.ownership.end(error);
      if (lease.lost.aborted) return "lost";
      throw error;
    } finally {
      keptProcess?.cancel();
      forget();
      signal.removeEventListener("abort", onAbort);
    }
  }

  /**
   * Leaves the queue. Resolves once the entry is known to be deleted, or after a second or two.
   * Unanswered deletes are retried, and an entry that cannot be deleted expires with the lease.
   * A lone node answers before the delete is durable, and the entry then confirms it in the
   * background (rule: early-release).
   */
  leave(): Promise<void> {
    this.#left ??= new Promise((resolve, reject) => {
      this.#leave(resolve).catch(reject);
    });
    return this.#left;
  }

  /**
   * Records when the hold began, for operators. An entry that did not wait needs no record, because
   * its key names the time at which it joined.
   */
  async recordSince(): Promise<void> {
    const sinceMs = this.#unrecordedSinceMs;
    if (sinceMs === undefined) return;
    this.#unrecordedSinceMs = undefined;
    this.#mayHaveSinceKey = true;
    const { client, keys } = this.#setup;
    const { id: lease, lost: signal } = this.ownership.lease;
    // The condition keeps a late write from outliving the entry.
    const isThere = { key: this.key, createRevision: this.#token };
    const put = { kind: "put", key: keys.since(this.#token), value: `${sinceMs}`, lease } as const;
    try {
      await client.txn().if(isThere).then(put).commit({ signal, timeoutMs: recordTimeoutMs });
    } catch (error) {
      // The hold does not depend on the record, so a store that refuses it only costs the listing.
      if (isPassing(error)) this.#unrecordedSinceMs = sinceMs;
    }
  }

  /** Continues after a join that did not make this entry a holder right away. */
  async #waitBehind(taken: Joined | undefined, signal: CancelSignal): Promise<Turn> {
    const { client, keys, mode } = this.#setup;
    const { limit } = keys;
    if (taken === undefined) return "refused";
    if (mode === "wait") {
      const ahead = taken.isOld ? undefined : taken.count - 1;
      return await awaitTurn({
        client,
        keys,
        place: this.key,
        token: this.#token,
        ahead,
        handover: this.#handover,
        neighbors: this.ownership.entries,
        signal,
      });
    }
    // In `try` mode, a lock's entry is created only if the queue is empty.
    if (limit === 1) return "held";
    if (!taken.isOld) return "refused";
    const { exists: isThere, ahead } = await readQueue(
      client,
      keys,
      this.key,
      signalFor(client, signal),
    );
    if (!isThere) return "lost";
    return ahead.length < limit ? "held" : "refused";
  }

  /**
   * Makes one attempt. Resolves to `undefined` if the mode is `try` and another caller holds the lock.
   * The caller takes the attempt out of `#inDoubt` once its outcome is known.
   */
  #join(cancel: CancelSignal): Promise<Joined | undefined> {
    const { client, keys, mode } = this.#setup;
    const signal = signalFor(client, cancel);
    this.#inDoubt += 1;
    const isPlain = this.#inDoubt === 1 && mode === "wait" && keys.isLock;
    if (!isPlain || !(client instanceof AbstractKvClient)) {
      return this.#joining()
        .commit({ signal })
        .then((result) => this.#joined(result));
    }
    // The same request as `#joining` builds for this case.
    const { key, ownership } = this;
    const entry = { unless: this.#withdrawal, key, lease: ownership.lease.id, queue: keys.queue };
    return enqueue(client, entry, signal);
  }

  async #joinAgain(failure: unknown, signal: CancelSignal): Promise<Joined | undefined> {
    for (let error = failure; ;) {
      // An aborted request may still be applied, so it stays counted in `#inDoubt`.
      if (signal.aborted) throw error;
      if (isEngineError(error) && error.outcome === "rejected") {
        this.#inDoubt -= 1;
        throw error;
      }
      if (!isPassing(error)) throw error;
      await sleep(this.#clock, REPEAT_PAUSE_MS, { signal });
      try {
        return await this.#join(signal);
      } catch (next) {
        error = next;
      }
    }
  }

  /** Builds one transaction that creates the entry if possible and returns the queue length. */
  #joining(): Txn {
    const { client, keys, mode, value } = this.#setup;
    const { others } = keys;
    const wholeQueue = { prefix: keys.queue };
    const isAlone = mode === "try" && keys.limit === 1;
    // Only an earlier attempt or another limit can make it worth asking why the join failed.
    const isFirstTry = this.#inDoubt === 1 && others.length === 0;
    const absent: KeySelection[] = [this.#withdrawal];
    // If the first attempt arrives after a retry, it writes the same value again. That is harmless
    // unless the holder can change the value.
    if (!isFirstTry || keys.hasValues) absent.push(this.key);
    if (isAlone) absent.push(wholeQueue);
    const conditions = absent.concat(others).map((key) => ({ key, exists: false }));
    const put = { kind: "put", key: this.key, value, lease: this.ownership.lease.id } as const;
    const count = { kind: "range", keys: wholeQueue, countOnly: true } as const;
    if (isFirstTry) return client.txn().of(txnParts(conditions, [put, count]));
    const reasons: TxnStep[] = [
      { kind: "range", keys: this.key, keysOnly: true },
      count,
      ...others.map((other) => ({ kind: "range", keys: other, keysOnly: true, limit: 1 }) as const),
    ];
    return client.txn().of(txnParts(conditions, [put, count], reasons));
  }

  #joined({ succeeded, results, revision }: TxnResult): Joined | undefined {
    const { keys } = this.#setup;
    const ranges = results.filter((result) => result.kind === "range");
    if (succeeded) return { revision, count: ranges[0]?.count ?? 0 };
    const [own, queue, ...others] = ranges;
    const mine = own?.entries[0];
    if (mine !== undefined) {
      return { revision: mine.createRevision, count: queue?.count ?? 0, isOld: true };
    }
    const other = others.flatMap(({ entries }) => entries)[0];
    if (other === undefined) return undefined;
    const limit = keys.limitOf(textOf(other.key));
    throw new EngineError(
      "INVALID_REQUEST",
      `${keys.what} is in use with a limit of ${limit}, but this caller asked for ` +
        `${keys.limit}; use the same limit everywhere, or wait until all callers with the ` +
        "other limit are done",
    );
  }

  async #leave(resolve: () => void): Promise<void> {
    const { ownership } = this;
    const { client } = this.#setup;
    if (this.#inDoubt > 0) ownership.mark();
    this.#handover.leaving();
    this.#answer = resolve;
    if ((this.#token > 0 || this.#inDoubt > 0) && !ownership.isLost) {
      const sinceMs = this.#clock.nowMs();
      try {
        // The first attempt is short and almost always succeeds, so it needs no signal or timer.
        const wasThere = await this.#removal(client, { timeoutMs: removalFirstMs });
        // The end of the lease may have deleted the key.
        this.#wasDeleted = !wasThere && this.#answer !== undefined && ownership.lease.isHeld;
      } catch (error) {
        const removed = this.#removeAgain(error);
        const waitMs = Math.min(ownership.lease.ttlMs, RELEASE_TIMEOUT_MS);
        const leftMs = Math.max(0, sinceMs + waitMs - this.#clock.nowMs());
        if (this.#answer === undefined) await removed;
        else if (!(await settlesWithin(this.#clock, removed, leftMs))) ownership.retire();
      }
    }
    ownership.entries.delete(this.key);
    this.#handover.end(this.#heir);
    if (this.#answer === undefined) {
      ownership.confirm();
      scopeOf(client)?.leave();
      return;
    }
    this.#answer = undefined;
    ownership.leave();
    if (this.#heir !== undefined) await this.#heir.handover.runFirst();
    resolve();
  }

  /** Lets the caller go on. The engine's `close` and the lease still wait for `#leave` to end. */
  readonly #onOrdered = (): void => {
    const answer = this.#answer;
    if (answer === undefined) return;
    this.#answer = undefined;
    scopeOf(this.#setup.client)?.enter();
    this.ownership.leaveUnconfirmed();
    answer();
  };

  /**
   * Retries the delete until it is confirmed or the lease is lost. Giving up earlier is unsafe,
   * because other locks keep the shared lease alive and may be waiting behind this entry. A missing
   * key means nothing here, because an earlier attempt may have deleted it.
   */
  async #removeAgain(failure: unknown): Promise<void> {
    const { lost } = this.ownership.lease;
    // A caller that has its answer may close its client.
    const { leaseOwner: client = this.#setup.client } = internalsOf(this.#setup.client);
    for (let error = failure, timeoutMs = 2 * removalFirstMs; ; timeoutMs *= 2) {
      // If the entry cannot be deleted, end the lease for all locks that share it.
      if (!isPassing(error)) this.ownership.end(asEngineError(error));
      await sleep(this.#clock, REPEAT_PAUSE_MS, { signal: lost }).catch(() => undefined);
      if (lost.aborted) return;
      try {
        await this.#removal(client, { signal: lost, timeoutMs: Math.min(timeoutMs, removalMsMax) });
        return;
      } catch (next) {
        error = next;
      }
    }
  }

  /** Resolves to whether the key existed. */
  #removal(client: CoordinationClient, bounds: CallOptions): Promise<boolean> {
    const { keys } = this.#setup;
    const isUncertain = this.#inDoubt > 0;
    const successor = this.#isHolder ? this.#handover.successor : undefined;
    if (successor === undefined && !isUncertain && !this.#mayHaveSinceKey)
      return dequeue(client, this.key, bounds, this.#onOrdered);
    const steps: TxnStep[] = [{ kind: "delete", keys: this.key }];
    if (this.#mayHaveSinceKey) steps.push({ kind: "delete", keys: keys.since(this.#token) });
    if (isUncertain)
      steps.push({ kind: "put", key: this.#withdrawal, value: "", lease: this.ownership.lease.id });
    const parts =
      successor === undefined
        ? txnParts([], steps)
        : txnParts([{ key: successor.key, createRevision: successor.token }], steps, steps);
    const committed = client.txn().of(parts).commit(bounds);
    return committed.then(({ succeeded, revision, results: [removal] }) => {
      if (succeeded && successor !== undefined) {
        this.#heir = successor;
        successor.handover.seenRevision = revision;
      }
      return removal?.kind === "delete" && removal.deleted > 0;
    });
  }
}

function asEngineError(cause: unknown): EngineError {
  if (isEngineError(cause)) return cause;
  return new EngineError("LOCK_LOST", "failed to remove a queue entry", { cause });
}

interface Joined extends Enqueued {
  /** Set if an earlier attempt created the key. */
  readonly isOld?: true;
}

/** Timeout of the first delete attempt. It doubles with each retry. */
const removalFirstMs = 500;
/** Maximum timeout of a delete attempt. */
const removalMsMax = 5_000;
const recordTimeoutMs = 2_000;
