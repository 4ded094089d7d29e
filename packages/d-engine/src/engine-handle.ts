import type { LeaderInfo, MembershipSnapshot } from "@d-engine/client";
import { type ChangeSource, Changes } from "@d-engine/client/internal";
import { isEngineError, type NodeIdentity } from "@d-engine/core";
import {
  type Driver,
  type DriverMetrics,
  membershipSource,
  type NodeState,
  ProcessRef,
} from "@d-engine/server";
import { keepWhileAwaited } from "./awaited-nodes.js";
import { type WaitReadyOptions, waitReady } from "./wait-ready.js";

const slowElectionMsMax = 30_000;

/** The API that all running engines share, regardless of their state machine. */
export abstract class EngineHandle<Result> implements AsyncDisposable {
  readonly #driver: Driver<Result>;
  /** Keeps the process alive while a call is waiting on the engine. */
  protected readonly keepAlive = new ProcessRef();

  protected constructor(driver: Driver<Result>) {
    this.#driver = driver;
    keepWhileAwaited(driver, this.keepAlive);
  }

  /** The engine's state: `running` until `close` is called or the disk fails. */
  get state(): NodeState {
    return this.#driver.state;
  }

  /** Resolves once the engine stops, with the error that stopped it, if any. Never rejects. */
  get closed(): Promise<Error | undefined> {
    return this.#driver.closed;
  }

  /** The node and cluster IDs, which are fixed when the data directory is created. */
  get identity(): NodeIdentity {
    return this.#driver.identity;
  }

  /** The current leader as known to this node, or `undefined` if it knows of none. */
  get leaderInfo(): LeaderInfo | undefined {
    return this.#driver.leader.current;
  }

  /** @internal */
  get leaderChanges(): ChangeSource<LeaderInfo | undefined> {
    return this.#driver.leader;
  }

  /** Whether this node is the leader. This may have changed by the time you act on it. */
  get isLeader(): boolean {
    return this.leaderInfo?.leaderId === this.identity.nodeId;
  }

  /**
   * Resolves when there is a leader. On a node that replaces a lost member, it also waits until the
   * node can vote; do not restart any other node until it resolves.
   *
   * @throws EngineError `CLUSTER_UNAVAILABLE` after `timeoutMs`, `CLOSED` if the engine stops
   * @example
   * const { leaderId, term } = await engine.waitReady({ timeoutMs: 5_000 });
   */
  waitReady(options?: WaitReadyOptions): Promise<LeaderInfo> {
    const driver = this.#driver;
    return waitReady(driver.readyLeader, () => driver.failure, options, {
      waitsFor: () => driver.waitsFor,
      awaitsVote: () => driver.readyLeader.awaitsVote,
    });
  }

  /**
   * Waits for a sole voter to elect itself, which takes one or two disk writes. A slow disk gets up
   * to 30 s for them. Does not throw if they take longer or the disk is full (local reads still
   * work), if `signal` aborts, or if the engine stops (`closed` reports why).
   */
  protected async elected(signal: AbortSignal | undefined): Promise<void> {
    const driver = this.#driver;
    const { electionTimeoutMs: timeoutMs, condition, counters } = driver;
    for (let waitedMs = 0; waitedMs < slowElectionMsMax; waitedMs += timeoutMs) {
      const { batchesWritten } = counters;
      try {
        await this.waitReady({ timeoutMs });
        return;
      } catch (error) {
        if (isEngineError(error, "CLOSED")) return;
        if (!isEngineError(error, "CLUSTER_UNAVAILABLE")) throw error;
      }
      const isUnderWay = driver.isWriting || counters.batchesWritten > batchesWritten;
      if (!isUnderWay || !condition.hasRoom || signal?.aborted) return;
    }
  }

  /**
   * Yields the current leader, then each change; `undefined` means that there is no leader. A slow
   * consumer sees only the latest state. Ends when the engine stops.
   *
   * @example
   * for await (const leader of engine.leaderChangeNotifier()) {
   *   console.log(leader === undefined ? "no leader" : `node ${leader.leaderId} leads`);
   * }
   */
  leaderChangeNotifier(): AsyncIterableIterator<LeaderInfo | undefined> {
    return new Changes(this.#driver.leader, { keepAlive: this.keepAlive });
  }

  /**
   * Yields the current members, then each change that this node applies. A slow consumer sees only
   * the latest state. Ends when the engine stops.
   *
   * @example
   * for await (const { members, learners } of engine.watchMembership()) {
   *   console.log(`voters ${members}, learners ${learners}`);
   * }
   */
  watchMembership(): AsyncIterableIterator<MembershipSnapshot> {
    return new Changes(membershipSource(this.#driver), { keepAlive: this.keepAlive });
  }

  /** Returns the engine's counters since startup and its current queue lengths. */
  metrics(): DriverMetrics {
    return this.#driver.metrics();
  }

  /**
   * Waits up to `closeTimeoutMs` for accepted calls, then releases the data directory. Later calls
   * reject with `CLOSED`. Safe to call more than once. Never rejects; `closed` reports any error.
   */
  close(): Promise<void> {
    return this.keepAlive.during(this.#driver.close());
  }

  /** An alias of `close`. */
  stop(): Promise<void> {
    return this.close();
  }

  /** Calls `close`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
