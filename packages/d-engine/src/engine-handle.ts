import type { LeaderInfo, MembershipSnapshot } from "@d-engine/client";
import { Changes } from "@d-engine/client/internal";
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

/** What every running engine offers, whatever its state machine. */
export abstract class EngineHandle<Result> implements AsyncDisposable {
  readonly #driver: Driver<Result>;
  /** Of calls that wait for what only the engine brings about. */
  protected readonly keepAlive = new ProcessRef();

  protected constructor(driver: Driver<Result>) {
    this.#driver = driver;
    keepWhileAwaited(driver, this.keepAlive);
  }

  /** `running` until `close` is called or the disk fails. */
  get state(): NodeState {
    return this.#driver.state;
  }

  /** Resolves when the engine has ended, with the error that ended it, if any. Never rejects. */
  get closed(): Promise<Error | undefined> {
    return this.#driver.closed;
  }

  /**
   * The id of this node and of its cluster, which are fixed when the data directory is created.
   */
  get identity(): NodeIdentity {
    return this.#driver.identity;
  }

  /** The leader, as far as this node knows. */
  get leaderInfo(): LeaderInfo | undefined {
    return this.#driver.leader.current;
  }

  /** Whether this node leads. This may have changed by the time you act on it. */
  get isLeader(): boolean {
    return this.leaderInfo?.leaderId === this.identity.nodeId;
  }

  /**
   * Resolves when there is a leader. On a node that takes the place of a lost one, that is not before it can
   * vote: until then, no other node should be restarted.
   *
   * @throws EngineError `CLUSTER_UNAVAILABLE` after `timeoutMs`, `CLOSED` when the engine ends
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
   * Resolves when this node, the only one to vote, has elected itself: a write or two. On a disk that
   * takes none it does not, and serves local reads; what ended an engine is told by `closed`.
   */
  protected async elected(electionTimeoutMs: number): Promise<void> {
    await this.waitReady({ timeoutMs: electionTimeoutMs }).catch((error: unknown) => {
      const told = isEngineError(error, "CLUSTER_UNAVAILABLE") || isEngineError(error, "CLOSED");
      if (!told) throw error;
    });
  }

  /**
   * Reports the leader now and after each change, or `undefined` while there is none. If you are
   * slow, you get only the newest state. Ends with the engine.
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
   * Reports the members now and after each change that this node applies. If you are slow, you get
   * only the newest state. Ends with the engine.
   *
   * @example
   * for await (const { members, learners } of engine.watchMembership()) {
   *   console.log(`voters ${members}, learners ${learners}`);
   * }
   */
  watchMembership(): AsyncIterableIterator<MembershipSnapshot> {
    return new Changes(membershipSource(this.#driver), { keepAlive: this.keepAlive });
  }

  /** Returns the counters since the start, and the lengths of the queues. */
  metrics(): DriverMetrics {
    return this.#driver.metrics();
  }

  /**
   * Finishes accepted calls within `closeTimeoutMs`, and releases the data directory. Later calls
   * reject with `CLOSED`. You can call it again. It never rejects; `closed` reports what went
   * wrong.
   */
  close(): Promise<void> {
    return this.keepAlive.during(this.#driver.close());
  }

  /** The same as `close`. */
  stop(): Promise<void> {
    return this.close();
  }

  /** The same as `close`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
