import { isEngineError } from "../../base/errors.ts";
import type { Timer } from "../../base/ports/clock.ts";
import { sleep } from "../../base/timing/sleep.ts";
import { RELEASE_TIMEOUT_MS } from "../../client/api/kv/release.ts";
import type { TxnResult } from "../../client/api/kv/txn.ts";
import type { TxnStep } from "../../client/api/kv/txn-steps.ts";
import { keyString } from "../follow/prefix-follower.ts";
import { isPassing } from "../internal/passing-errors.ts";
import { retryBackoff } from "../internal/retry-backoff.ts";
import type { SharedLease } from "../ownership/shared-lease.ts";
import type { SharedLeasePool } from "../ownership/shared-lease-pool.ts";
import type { RecipePorts } from "../recipe-ports.ts";
import { encodeRequest, REQUEST_LINGER_MS, type StoredRequest } from "./run-request.ts";
import type { FollowedKeys } from "./schedule-followers.ts";
import { encodeRecord, type ScheduleState } from "./schedule-record.ts";

/** A successful claim on a run. */
export interface Claim {
  readonly token: number;
  readonly ownership: SharedLease;
}

/** A compare-and-swap: the `modRevision`s that it expected, and the revision of its result. */
interface Swap {
  readonly modRevision: number;
  readonly requestRevision?: number | undefined;
  readonly revision: number;
}

export interface RunKeysSetup {
  readonly ports: RecipePorts;
  readonly ownerships: SharedLeasePool;
  readonly prefix: string;
}

/**
 * The keys of a schedule. `record` stores which occurrences have run and whether the last run
 * finished. `run` is attached to the lease of the running process. A process claims a run with a
 * compare-and-swap against the version of `record` that it read while nothing was running, so only
 * one of two competing claims wins. Finishing requires the claimant's own `run` key to still exist,
 * so a lost run cannot be marked as finished. Each `ended` signal aborts when the schedule ends.
 * For the key `request`, see `run-request.ts`.
 */
export class RunKeys {
  readonly #setup: RunKeysSetup;
  #swap: Swap | undefined;

  constructor(setup: RunKeysSetup) {
    this.#setup = setup;
  }

  get record(): string {
    return `${this.#setup.prefix}record`;
  }

  get run(): string {
    return `${this.#setup.prefix}run`;
  }

  get request(): string {
    return `${this.#setup.prefix}request`;
  }

  /**
   * Whether `keys` are unread, or older than our latest compare-and-swap. One of the keys that it
   * compared changes whether it wins or loses. Comparing revisions is not enough: the result of a
   * lost swap may have the revision of an unrelated write, which the watch never reports.
   */
  isStale({ revision, records }: FollowedKeys): boolean {
    if (revision === undefined) return true;
    if (this.#swap === undefined || revision >= this.#swap.revision) return false;
    const { modRevision, requestRevision } = this.#swap;
    if ((records.get(this.record)?.modRevision ?? 0) !== modRevision) return false;
    if (requestRevision === undefined) return true;
    return records.get(this.request)?.modRevision === requestRevision;
  }

  /** Records a skipped occurrence. Resolves to whether this process's write won. */
  async note(modRevision: number, state: ScheduleState, ended: AbortSignal): Promise<boolean> {
    const { ports } = this.#setup;
    const { succeeded, revision } = await ports.client
      .txn()
      .if({ key: this.record, modRevision })
      .then({ kind: "put", key: this.record, value: encodeRecord(state) })
      .commit({ signal: ended });
    this.#swap = { modRevision, revision };
    return succeeded;
  }

  /**
   * Claims a run, retrying while the outcome is unknown. The first attempt to arrive changes the
   * record, so later ones have no effect, and the `run` key identifies the winner. A claim for
   * a `request` also requires that the request has not been withdrawn, and marks it as taken.
   */
  async claim(
    modRevision: number,
    state: ScheduleState,
    ended: AbortSignal,
    request?: StoredRequest,
  ): Promise<Claim | undefined> {
    const { ports, ownerships } = this.#setup;
    const ownership = await ownerships.enter(ended);
    const id = ownership.newId();
    const backoff = retryBackoff(ports.clock);
    const key = this.request;
    const stillWanted = request ? [{ key, modRevision: request.modRevision }] : [];
    const value = request && encodeRequest({ ...request, takenBy: id });
    const taken: TxnStep[] = value ? [{ kind: "put", key, value, ttlMs: REQUEST_LINGER_MS }] : [];
    for (;;) {
      try {
        const result = await ports.client
          .txn()
          .if({ key: this.record, modRevision }, ...stillWanted)
          .then(
            { kind: "put", key: this.record, value: encodeRecord(state) },
            { kind: "put", key: this.run, value: id, lease: ownership.lease.id },
            ...taken,
          )
          .else({ kind: "range", keys: this.run })
          .commit({ signal: ended });
        const requestRevision = request?.modRevision;
        this.#swap = { modRevision, requestRevision, revision: result.revision };
        const token = tokenOf(result, id);
        if (token !== undefined && ownership.lease.isHeld) return { token, ownership };
        if (token !== undefined) ownership.retire();
        ownership.leave();
        return undefined;
      } catch (error) {
        if (isEngineError(error, "LEASE_NOT_FOUND")) ownership.end(error);
        if (ended.aborted || ownership.lease.lost.aborted || !isPassing(error)) {
          // An attempt may still be applied. Retire the lease so that its `run` key expires.
          ownership.retire();
          ownership.leave();
          if (ended.aborted || !ownership.lease.lost.aborted) throw error;
          return undefined;
        }
        await sleep(ports.clock, backoff.nextMs(), { signal: ended, ref: false }).catch(
          () => undefined,
        );
      }
    }
  }

  /**
   * Records the start of another run under the same claim, so that no other process sees the
   * schedule idle in between. Resolves to that run's fencing token, or to `undefined` if the claim
   * was lost or the schedule has ended. The caller must still call `finish`.
   */
  async extend(
    claim: Claim,
    state: ScheduleState,
    ended: AbortSignal,
  ): Promise<number | undefined> {
    const result = await this.#writeIfHeld(claim, state, [], ended);
    return result?.succeeded && claim.ownership.lease.isHeld ? result.revision : undefined;
  }

  /**
   * Marks the run as finished, unless the claim was lost. Resolves when the outcome is known, or a
   * second or two after the schedule closes. Rejects with the cluster's error. Retries continue in
   * the background until the lease ends, because another lock in this process may keep the lease
   * alive.
   */
  async finish(claim: Claim, state: ScheduleState, ended: AbortSignal): Promise<void> {
    const { ownership } = claim;
    const deadline = this.#closeDeadline(ended);
    try {
      const release = { kind: "delete", keys: this.run } as const;
      const finished = this.#writeIfHeld(claim, state, [release]).then(() => true);
      if (!(await Promise.race([finished, deadline.over]))) ownership.retire();
    } catch (error) {
      ownership.retire();
      throw error;
    } finally {
      deadline.cancel();
      ownership.leave();
    }
  }

  /** Writes the record if the claim still holds. Retries until its lease is lost or `ended` aborts. */
  async #writeIfHeld(
    { ownership, token }: Claim,
    state: ScheduleState,
    steps: readonly TxnStep[],
    ended?: AbortSignal,
  ): Promise<TxnResult | undefined> {
    const { client, clock } = this.#setup.ports;
    const backoff = retryBackoff(clock);
    const over = new AbortController();
    const forget = ownership.onLost(() => over.abort());
    const signal = ended ? AbortSignal.any([over.signal, ended]) : over.signal;
    try {
      while (!signal.aborted) {
        try {
          return await client
            .txn()
            .if({ key: this.run, createRevision: token })
            .then({ kind: "put", key: this.record, value: encodeRecord(state) }, ...steps)
            .commit({ signal });
        } catch (error) {
          if (!signal.aborted && !isPassing(error)) throw error;
        }
        await sleep(clock, backoff.nextMs(), { signal, ref: false }).catch(() => undefined);
      }
      return undefined;
    } finally {
      forget();
    }
  }

  /** Returns a deadline whose `over` promise resolves shortly after the schedule closes. */
  #closeDeadline(ended: AbortSignal): {
    readonly over: Promise<false>;
    readonly cancel: () => void;
  } {
    const { ports } = this.#setup;
    let timer: Timer | undefined;
    let wait = (): void => undefined;
    const over = new Promise<false>((resolve) => {
      wait = () => {
        timer = ports.clock.setTimer(RELEASE_TIMEOUT_MS, () => resolve(false));
      };
    });
    if (ended.aborted) wait();
    else ended.addEventListener("abort", wait, { once: true });
    const cancel = (): void => {
      ended.removeEventListener("abort", wait);
      timer?.cancel();
    };
    return { over, cancel };
  }
}

/**
 * Returns the run's fencing token if claimant `id` won the run, in this attempt or an earlier one.
 */
function tokenOf({ succeeded, results, revision }: TxnResult, id: string): number | undefined {
  if (succeeded) return revision;
  const [found] = results;
  const run = found?.kind === "range" ? found.entries[0] : undefined;
  return run !== undefined && keyString(run.value) === id ? run.createRevision : undefined;
}
