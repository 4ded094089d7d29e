import { BusyMap } from "../../../base/busy-map.ts";
import { EngineError } from "../../../base/errors.ts";
import type { KvStateMachine } from "../../../store/kv/kv-state-machine.ts";
import { PlainLock } from "../../../store/kv/plain-lock.ts";
import { type KeyRange, lowestByte, prefixRange } from "../../../store/kv/prefix-range.ts";
import type { WriteOutcome } from "../../../store/kv/write-outcome.ts";
import type { Driver } from "../driver/driver.ts";
import type { CallDeadline } from "./call-deadline.ts";
import type { Ranges } from "./expiry-gate.ts";
import type { WriteRequestOptions } from "./local-node.ts";

/** The keys of `withLock`. They are never reused, so a release can be repeated. */
const lockPrefix = "_coordination/lock/";

interface Release {
  readonly lease: number;
  readonly applied: Promise<unknown>;
}

/**
 * Answers the release of a lock before it is durable, and makes reads of its key wait until it is
 * (rule: early-release). Later writes need no such wait, because they follow it in the log.
 */
export class EarlyReleases {
  /** The releases that have been answered but not applied, by key. */
  readonly pending = new BusyMap<string, Release>();
  readonly #driver: Driver<WriteOutcome>;
  readonly #store: KvStateMachine;
  readonly #command = new PlainLock();

  constructor(driver: Driver<WriteOutcome>, store: KvStateMachine) {
    this.#driver = driver;
    this.#store = store;
  }

  /**
   * Proposes an admitted command and calls `onOrdered`, if it is a release that may be answered now.
   * Otherwise does nothing and returns `undefined`.
   */
  propose<T>(
    command: Uint8Array,
    finish: (outcome: WriteOutcome) => T,
    options: WriteRequestOptions,
  ): Promise<T> | undefined {
    const plain = this.#command;
    const { pending } = this;
    if (!plain.read(command) || plain.isEnqueue || plain.mark) return;
    const key = plain.key(command);
    if (!key.startsWith(lockPrefix) || pending.has(key)) return undefined;
    const { records } = this.#store;
    if (records === undefined) return undefined;
    const onApplied = (outcome: WriteOutcome): T => {
      pending.delete(key);
      return finish(outcome);
    };
    let applied: Promise<T> | undefined;
    let lease: number;
    try {
      lease = records.get(key)?.lease ?? 0;
      if (lease === 0) return undefined;
      const hasWaiters = records.count(prefixRange(key.slice(0, key.lastIndexOf("/") + 1))) > 1;
      applied = this.#driver.proposeNext(command, onApplied, options, !hasWaiters);
    } catch (error) {
      return Promise.reject(error);
    }
    if (applied === undefined) return undefined;
    pending.set(key, { lease, applied });
    applied.catch(() => pending.delete(key));
    options.onOrdered?.();
    return applied;
  }

  /** Returns a range for each key of `lease` that is being released. */
  rangesOf(lease: number): KeyRange[] {
    const ofLease = this.pending.entries().filter(([, release]) => release.lease === lease);
    return ofLease.map(([key]) => ({ from: key, to: key + lowestByte }));
  }

  /** Returns the pending releases of keys in `ranges`. */
  within(ranges: Ranges): Promise<unknown>[] {
    const found: Promise<unknown>[] = [];
    const pending = this.pending.entries();
    for (const { from, to } of ranges()) {
      for (const [key, { applied }] of pending) if (from <= key && key < to) found.push(applied);
    }
    return found;
  }

  /**
   * Sends `releases` to the log, and resolves once they have settled.
   *
   * @throws EngineError `CLUSTER_UNAVAILABLE` at the deadline
   */
  async settled(releases: readonly Promise<unknown>[], deadline: CallDeadline): Promise<void> {
    this.#driver.flushSoon();
    if (!(await deadline.settles(releases))) throw notWritten();
  }
}

function notWritten(): EngineError {
  const message = "read timed out waiting for the release of a lock to reach the disk";
  return new EngineError("CLUSTER_UNAVAILABLE", message);
}
