import { EngineError } from "../../../base/errors.ts";
import { backoffMs } from "../../../base/timing/backoff.ts";
import { sleep } from "../../../base/timing/sleep.ts";
import { KeyRanges } from "../../../store/kv/auth/key-ranges.ts";
import type { KvStateMachine } from "../../../store/kv/kv-state-machine.ts";
import type { Overdue, OverdueQuery } from "../../../store/kv/leases/overdue-keys.ts";
import type { KeyRange } from "../../../store/kv/prefix-range.ts";
import type { WriteOutcome } from "../../../store/kv/write-outcome.ts";
import type { Driver } from "../driver/driver.ts";
import type { DeadlineOptions } from "../driver/request-options.ts";
import { CallDeadline } from "./call-deadline.ts";
import type { WriteRequestOptions } from "./local-node.ts";
import type { UrgentExpiry } from "./urgent-expiry.ts";

export interface ExpiryGateSetup {
  readonly driver: Driver<WriteOutcome>;
  readonly store: KvStateMachine;
  readonly urgent: UrgentExpiry;
  /** Throws unless this node is the leader and has applied its no-op entry. */
  readonly checkLeads: () => void;
}

/** Computed only if some key is overdue, which is rare. */
export type Ranges = () => Iterable<KeyRange>;

/** `released` settles once the held write has been proposed or refused. */
export type OnHeld = (released: Promise<unknown>) => void;

interface HeldWrite {
  readonly ranges: KeyRanges;
  /** Settles once the write has been proposed or refused. */
  readonly released: Promise<unknown>;
}

/** Limits on the calls that wait. Further ones get `RATE_LIMITED`. */
const waitingMax = { reads: 10_000, writes: 1_024, writeBytes: 32 * 1024 * 1024 };
const poll = { firstMs: 1, maxMs: 50 };

/**
 * Keeps calls from seeing overdue keys (rules: wall-clock-expiry, expiry-blocks-no-other-key). A key
 * ends only through a log entry, so calls do not hide it: a read waits for that entry, and a write
 * is placed after it. A wrong clock can remove a key early or late, but cannot make it come back.
 */
export class ExpiryGate {
  readonly #setup: ExpiryGateSetup;
  readonly #held = new Set<HeldWrite>();
  #heldBytes = 0;
  #waitingReads = 0;

  constructor(setup: ExpiryGateSetup) {
    this.#setup = setup;
  }

  /** Whether calls must be checked at all. Cheap enough for every call. */
  get isActive(): boolean {
    const { store, urgent } = this.#setup;
    if (this.#held.size > 0) return true;
    return store.mayHaveOverdue && (store.mayHaveWallDeadlines || urgent.hasTtlBacklog);
  }

  /** Returns a query for each clock on which a read of `ranges` could now see an overdue key. */
  overdueIn(ranges: Ranges, isEventual: boolean): OverdueQuery[] {
    const { store, urgent } = this.#setup;
    const wall = this.#now(true);
    const queries = store.mayShowOverdue(ranges, wall.nowMs) ? [wall] : [];
    if (isEventual || !urgent.hasTtlBacklog) return queries;
    const ttl = this.#now(false);
    const found = store.findOverdue(ranges, { ...ttl, stopsAt: always });
    return isClear(found) ? queries : [...queries, ttl];
  }

  /**
   * Resolves once the keys that `overdueIn` has reported are gone. A key with a TTL may expire late,
   * so it never makes a read fail: the read spends at most half of its time on such keys.
   *
   * @throws EngineError `CLUSTER_UNAVAILABLE` at the deadline, `RATE_LIMITED` if too many wait
   */
  async removed(
    ranges: Ranges,
    queries: readonly OverdueQuery[],
    wait: CallDeadline,
  ): Promise<void> {
    const { driver } = this.#setup;
    for (const query of queries) {
      if (this.#waitingReads >= waitingMax.reads) {
        if (query.wallClock) throw this.#tooManyWait();
        return;
      }
      const half = { timeoutMs: wait.leftMs / 2, signal: wait.signal };
      const limited = query.wallClock ? wait : new CallDeadline(driver, half);
      driver.counters.expiryWaits += 1;
      this.#waitingReads += 1;
      try {
        if ((await this.#clear(ranges, query, limited)) || !query.wallClock) continue;
        throw new EngineError("CLUSTER_UNAVAILABLE", driver.leads ? stillRemoving : notRemoved);
      } finally {
        this.#waitingReads -= 1;
      }
    }
  }

  /**
   * Proposes the removal of the overdue keys that a command touches. If it returns true, propose the
   * command right afterwards. Otherwise, pass it to `hold`.
   *
   * @throws EngineError `NOT_LEADER`, `LEADER_CHANGED`
   */
  removeBefore(command: Uint8Array): boolean {
    const { store, urgent, checkLeads } = this.#setup;
    const ranges = () => store.rangesOf(command);
    if (urgent.hasTtlBacklog) urgent.remove(store.findOverdue(ranges, this.#now(false)));
    if (this.#held.size > 0 && this.#heldIn(new KeyRanges(ranges())).length > 0) return false;
    const overdue = store.findOverdue(ranges, this.#now(true));
    if (isClear(overdue)) return true;
    checkLeads();
    return urgent.remove(overdue);
  }

  /**
   * Calls `propose` with the time that is left, once the command's overdue keys are gone and all
   * earlier writes to its keys have been proposed.
   *
   * @throws EngineError `RATE_LIMITED`, at once if too many wait, or at the write's deadline
   */
  hold<T>(
    command: Uint8Array,
    options: WriteRequestOptions | undefined,
    propose: (rest: DeadlineOptions) => Promise<T>,
    onHeld?: OnHeld,
  ): Promise<T> {
    const { store, driver } = this.#setup;
    if (this.#held.size >= waitingMax.writes || this.#heldBytes >= waitingMax.writeBytes)
      throw this.#tooManyWait();
    const wait = new CallDeadline(driver, options);
    const query = this.#now(true);
    const exact = [...store.rangesOf(command)];
    const ranges = new KeyRanges(exact);
    const release = async (earlier: readonly Promise<unknown>[]) => {
      try {
        const isNext = await wait.settles(earlier);
        if (!isNext || !(await this.#clear(() => exact, query, wait))) throw this.#backlogError();
        return { outcome: propose(wait.rest) };
      } finally {
        this.#held.delete(write);
        this.#heldBytes -= command.length;
      }
    };
    const released = release(this.#heldIn(ranges));
    const write: HeldWrite = { ranges, released };
    this.#held.add(write);
    this.#heldBytes += command.length;
    driver.counters.expiryWaits += 1;
    onHeld?.(released);
    return released.then(({ outcome }) => outcome);
  }

  /** Resolves once the writes that are held now have been proposed or refused. */
  async released(): Promise<void> {
    await Promise.allSettled([...this.#held].map(({ released }) => released));
  }

  #heldIn(ranges: KeyRanges): Promise<unknown>[] {
    const overlapping = [...this.#held].filter((held) => held.ranges.overlaps(ranges));
    return overlapping.map(({ released }) => released);
  }

  /** Removes the overdue keys of `ranges` in steps. Resolves with false at the deadline. */
  async #clear(ranges: Ranges, query: OverdueQuery, wait: CallDeadline): Promise<boolean> {
    const { store, driver, urgent } = this.#setup;
    const { clock } = driver.time;
    let awaited: number | undefined;
    for (let polls = 0; ; polls++) {
      driver.checkServing();
      const stopsAt = driver.leads ? urgent.isInFlight : always;
      const overdue = store.findOverdue(ranges, { ...query, stopsAt });
      if (isClear(overdue)) return true;
      if (driver.leads) urgent.remove(overdue);
      // Back off only while the same key is in the way.
      const first = overdue.leases[0]?.id;
      if (first === undefined || first !== awaited) polls = 0;
      awaited = first;
      const delayMs = backoffMs(poll, polls);
      if (!(delayMs < wait.leftMs)) return false;
      await sleep(clock, delayMs, { signal: wait.signal });
    }
  }

  #now(wallClock: boolean): OverdueQuery {
    const { time } = this.#setup.driver;
    return { wallClock, nowMs: wallClock ? time.clock.wallMs() : time.nowMs() };
  }

  #tooManyWait(): EngineError {
    this.#setup.driver.counters.rateLimited += 1;
    return this.#backlogError();
  }

  #backlogError(): EngineError {
    const { retryAfterMs } = this.#setup.driver.options;
    return new EngineError("RATE_LIMITED", stillRemoving, { retryAfterMs });
  }
}

const always = (): boolean => true;

function isClear({ leases, isComplete }: Overdue): boolean {
  return isComplete && leases.length === 0;
}

const stillRemoving =
  "the node is still removing expired keys from the range of this call; try again in a moment";
const notRemoved =
  "a key has expired by this node's clock, but the leader has not removed it yet; " +
  "check that there is a leader and that the members' clocks agree";
