import type { ChangesOptions } from "../api/changes.ts";
import type {
  CallOptions,
  ClusterView,
  MembershipSnapshot,
  WatchMembershipOptions,
} from "../api/client-types.ts";
import type { EngineClient } from "../api/engine-client.ts";
import { CLIENT_CALLS } from "../api/kv/client-calls.ts";
import { PrimaryClient } from "../api/sessions/primary-client.ts";
import { systemClock } from "../api/system-clock.ts";
import { traced } from "../api/traced.ts";
import type { ResolvedConnectOptions } from "../connections/connect-options.ts";
import { type ClientPorts, RemoteBackend } from "./remote-backend.ts";

/**
 * A client for a remote cluster. Create one with `connect`.
 *
 * Calls go to the leader and follow leader changes; eventual reads stick to one node. Attempts that
 * definitely had no effect are retried until the call's deadline. A write that was sent but got no
 * response rejects with `OUTCOME_UNKNOWN` and is never resent, unless it belongs to a session.
 */
export class RemoteClient extends PrimaryClient implements EngineClient {
  readonly #options: ResolvedConnectOptions;
  readonly #backend: RemoteBackend;
  readonly #clusterId: ClientPorts["clusterId"];

  constructor(options: ResolvedConnectOptions, ports: ClientPorts) {
    const backend = new RemoteBackend(options, ports);
    super(backend);
    this.#backend = backend;
    this.#options = options;
    this.#clusterId = ports.clusterId;
  }

  /** A getter, so that logging the client does not show its credentials. @internal */
  get connectOptions(): ResolvedConnectOptions {
    // A second client with these options must stay in the cluster that this one has found.
    return { ...this.#options, clusterId: this.#clusterId?.() ?? this.#options.clusterId };
  }

  /**
   * Queries the endpoints and all known members until it finds a ready leader, then connects to
   * every member. Rejects with `CLUSTER_UNAVAILABLE` after `readyTimeoutMs`.
   */
  async refresh(options: CallOptions = {}): Promise<void> {
    CLIENT_CALLS.refresh(options);
    this.checkOpen();
    await this.#backend.refresh(options);
  }

  /** Returns the members, leader and configuration version, all from a single response. */
  clusterView(options?: CallOptions): Promise<ClusterView> {
    return traced(this.#backend.clusterView(options), options);
  }

  /**
   * Retries all calls that are backing off. Call it when a node is known to be serving again.
   * @internal
   */
  retryNow(): void {
    this.#backend.retryNow();
  }

  /** Connects ahead of the next call. Call it when another node serves the endpoint. @internal */
  prepare(): void {
    this.#backend.prepare();
  }

  /**
   * Makes failing calls wait for `retryNow`. Call this while starting the node that they need.
   * @internal
   */
  expectRetry(): void {
    this.#backend.expectRetry();
  }

  /** Simulated clients stand for separate processes, so only real ones count as alike. @internal */
  override get storeAddress(): string | undefined {
    return this.clock === systemClock ? this.#options.endpoints.join() : undefined;
  }

  /** Takes the endpoints from `source` instead of the list given at construction. @internal */
  endpointsFrom(source: () => readonly string[]): this {
    this.#backend.endpointsFrom(source);
    return this;
  }

  /** Like `watchMembership`, but the stream also ends when `closing` aborts. @internal */
  watchMembershipUntil(
    closing: AbortSignal,
    options: WatchMembershipOptions = {},
    keepAlive?: ChangesOptions["keepAlive"],
    explain?: ChangesOptions["explain"],
  ): AsyncIterableIterator<MembershipSnapshot, undefined> {
    this.checkOpen();
    return this.#backend.membership(options, closing, keepAlive, explain);
  }
}
