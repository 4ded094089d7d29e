import type { TxnResult } from "@d-engine/client";
import { RELEASE_TIMEOUT_MS } from "@d-engine/client/internal";
import { isEngineError, sleep, type Timer } from "@d-engine/core";
import { keyString } from "../follow/prefix-follower.js";
import { isPassing } from "../internal/passing-errors.js";
import { retryBackoff } from "../internal/retry-backoff.js";
import type { SharedLease } from "../ownership/shared-lease.js";
import type { SharedLeasePool } from "../ownership/shared-lease-pool.js";
import type { RecipePorts } from "../recipe-ports.js";
import type { FollowedKeys } from "./schedule-followers.js";
import { encodeRecord, type ScheduleState } from "./schedule-record.js";

/** A successful claim on a run. */
export interface Claim {
  readonly state: ScheduleState;
  readonly token: number;
  readonly ownership: SharedLease;
}

export interface RunKeysSetup {
  readonly ports: RecipePorts;
  readonly ownerships: SharedLeasePool;
  readonly prefix: string;
}

/**
 * The two keys of a schedule. `record` stores which occurrences have run and whether the last run
 * finished. `run` is attached to the lease of the running process. A process claims a run with a
 * compare-and-swap against the version of `record` that it read while nothing was running, so only
 * one of two competing claims wins. Finishing requires the claimant's own `run` key to still exist,
 * so a lost run cannot be marked as finished. Each `ended` signal aborts when the schedule ends.
 */
export class RunKeys {
  readonly #setup: RunKeysSetup;
  /** The `modRevision` that our latest compare-and-swap expected, and the revision of its result. */
  #swap: { readonly modRevision: number; readonly revision: number } | undefined;

  constructor(setup: RunKeysSetup) {
    this.#setup = setup;
  }

  get record(): string {
    return `${this.#setup.prefix}record`;
  }

  get run(): string {
    return `${this.#setup.prefix}run`;
  }

  /**
   * Whether `keys` are unread, or older than our latest compare-and-swap. The record changes whether
   * that wins or loses. Comparing revisions is not enough: the result of a lost swap may have the
   * revision of an unrelated write, which the watch never reports.
   */
  isStale({ revision, records }: FollowedKeys): boolean {
    if (revision === undefined) return true;
    if (this.#swap === undefined || revision >= this.#swap.revision) return false;
    return (records.get(this.record)?.modRevision ?? 0) === this.#swap.modRevision;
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
   * record, so later ones have no effect, and the `run` key identifies the winner.
   */
  async claim(
    modRevision: number,
    state: ScheduleState,
    ended: AbortSignal,
  ): Promise<Claim | undefined> {
    const { ports, ownerships } = this.#setup;
    const ownership = await ownerships.enter(ended);
    const id = ownership.newId();
    const backoff = retryBackoff(ports.clock);
    for (;;) {
      try {
        const result = await ports.client
          .txn()
          .if({ key: this.record, modRevision })
          .then(
            { kind: "put", key: this.record, value: encodeRecord(state) },
            { kind: "put", key: this.run, value: id, lease: ownership.lease.id },
          )
          .else({ kind: "range", keys: this.run })
          .commit({ signal: ended });
        this.#swap = { modRevision, revision: result.revision };
        const token = tokenOf(result, id);
        if (token !== undefined && ownership.lease.isHeld) return { state, token, ownership };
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
   * Marks the run as finished, unless the claim was lost. Resolves when the outcome is known, or a
   * second or two after the schedule closes. Rejects with the cluster's error. Retries continue in
   * the background until the lease ends, because another lock in this process may keep the lease
   * alive.
   */
  async finish(claim: Claim, state: ScheduleState, ended: AbortSignal): Promise<void> {
    const { ownership } = claim;
    const deadline = this.#closeDeadline(ended);
    try {
      const finished = this.#finish(claim, state).then(() => true);
      if (!(await Promise.race([finished, deadline.over]))) ownership.retire();
    } catch (error) {
      ownership.retire();
      throw error;
    } finally {
      deadline.cancel();
      ownership.leave();
    }
  }

  async #finish({ ownership, token }: Claim, state: ScheduleState): Promise<void> {
    const { client, clock } = this.#setup.ports;
    const backoff = retryBackoff(clock);
    const over = new AbortController();
    const forget = ownership.onLost(() => over.abort());
    try {
      while (!over.signal.aborted) {
        try {
          await client
            .txn()
            .if({ key: this.run, createRevision: token })
            .then(
              { kind: "put", key: this.record, value: encodeRecord(state) },
              { kind: "delete", keys: this.run },
            )
            .commit({ signal: over.signal });
          return;
        } catch (error) {
          if (!over.signal.aborted && !isPassing(error)) throw error;
        }
        await sleep(clock, backoff.nextMs(), { signal: over.signal, ref: false }).catch(
          () => undefined,
        );
      }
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
