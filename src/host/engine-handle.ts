import { checkNoOptions, hasOptions, rejectOptions } from "../client/api/arguments/no-options.ts";
import { type ChangeSource, Changes } from "../client/api/changes.ts";
import type { LeaderInfo, MembershipSnapshot } from "../client/api/client-types.ts";
import type { ClusterState } from "../client/api/recipe-scope.ts";
import type { NodeState } from "../member/node/driver/lifecycle.ts";
import { statusPart } from "../member/server/control/status-part.ts";
import { ProcessRef } from "../member/server/process-ref.ts";
import type { NodeIdentity } from "../raft/ports/storage-engine.ts";
import type { LocalSystem } from "../store/storage/node/local-system.ts";
import type { NodeView } from "./node-view.ts";
import { type WaitReadyOptions, waitReady } from "./wait-ready.ts";

/** The handles needed to list the processes of a data directory. @internal */
export interface DirectoryAccess {
  readonly path: string;
  readonly lockDirectory: string;
  readonly system: LocalSystem;
}

/** The API that all running engines share, wherever their node runs and whatever it stores. */
export abstract class EngineHandle implements AsyncDisposable {
  readonly #node: NodeView;
  #hasHadLeader: boolean;
  /** Keeps the process alive while a call is waiting on the engine. */
  protected readonly keepAlive = new ProcessRef();

  protected constructor(node: NodeView) {
    this.#node = node;
    this.#hasHadLeader = node.leader.current !== undefined;
    if (this.#hasHadLeader) return;
    const unsubscribe = node.leader.subscribe(() => {
      this.#hasHadLeader = node.leader.current !== undefined;
      if (this.#hasHadLeader) unsubscribe();
    });
  }

  /** The engine's state: `running` until `close` is called or the engine fails. */
  get state(): NodeState {
    return this.#node.state;
  }

  /**
   * Resolves once the engine stops, with the error that stopped it, if any. For example,
   * `DATA_DIR_LOST` is reported within two seconds of the directory being deleted or moved. Never
   * rejects, and does not keep the process alive.
   */
  get closed(): Promise<Error | undefined> {
    return this.#node.closed;
  }

  /** The node and cluster IDs, which are fixed when the data directory is created. */
  get identity(): Pick<NodeIdentity, "nodeId" | "clusterId"> {
    return this.#node.identity;
  }

  /**
   * The Raft leader as known to the node, or `undefined` if it knows of none. The guests of a shared
   * directory learn of a change up to half a second late, and know of none while there is no host.
   */
  get leaderInfo(): LeaderInfo | undefined {
    return this.#node.leader.current;
  }

  /** `undefined` if the engine has no data directory. @internal */
  get directoryAccess(): DirectoryAccess | undefined {
    return undefined;
  }

  /** Whether the cluster has other members. @internal */
  get hasPeers(): boolean {
    const { members, learners } = this.#node.membership.current;
    return members.length + learners.length > 1;
  }

  /** The voters, as far as this node knows. @internal */
  get voters(): readonly number[] {
    return this.#node.membership.current.members;
  }

  /** @internal */
  get clusterState(): ClusterState {
    if (!this.hasPeers) return "alone";
    if (this.leaderInfo !== undefined) return "led";
    return this.#hasHadLeader || this.state !== "running" ? "leaderless" : "starting";
  }

  /** @internal */
  get leaderChanges(): ChangeSource<LeaderInfo | undefined> {
    return this.#node.leader;
  }

  /**
   * Whether the node is the Raft leader. This may have changed by the time you act on it. All
   * processes that share a directory get the same answer, so use `runAsLeader` to pick one.
   */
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
    const status = this.#node.readiness();
    const ready = statusPart(status, ({ leader, awaitsVote }) => (awaitsVote ? undefined : leader));
    return waitReady(ready, () => this.#node.failure, options, {
      waitsFor: () => status.current.waitsFor,
      awaitsVote: () => status.current.awaitsVote === true,
    });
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
  leaderChangeNotifier(...extra: []): AsyncIterableIterator<LeaderInfo | undefined> {
    checkNoOptions("leaderChangeNotifier", extra);
    return new Changes(this.#node.leader, { keepAlive: this.keepAlive });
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
  watchMembership(...extra: []): AsyncIterableIterator<MembershipSnapshot> {
    checkNoOptions("watchMembership", extra);
    return new Changes(this.#node.membership, { keepAlive: this.keepAlive });
  }

  abstract close(): Promise<void>;

  /** An alias of `close`. */
  stop(...extra: []): Promise<void> {
    if (hasOptions(extra)) return rejectOptions("stop", extra);
    return this.close();
  }

  /** Calls `close`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
