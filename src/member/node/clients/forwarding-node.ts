import type { LeaderHint } from "../../../base/errors.ts";
import type { CancelSignal } from "../../../base/ports/cancel-signal.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { KeyValue, ReadOptions } from "../../../client/api/client-types.ts";
import type { EngineClient } from "../../../client/api/engine-client.ts";
import type { EncodingClient } from "../../../client/api/kv/encoding-client.ts";
import type { WriteOptions } from "../../../client/api/kv/kv-port.ts";
import type { NodeIdentity } from "../../../raft/ports/storage-engine.ts";
import { isChannelQuery } from "../../../wire/codec/channel-query.ts";
import type { KvQuery, KvQueryResult } from "../../../wire/codec/kv-command.ts";
import { decodeKvQuery } from "../../../wire/codec/kv-query-decoder.ts";
import type { Health } from "../driver/condition/health.ts";
import type { DeadlineOptions } from "../driver/request-options.ts";
import type { KvNode } from "../kv-node/kv-node.ts";
import type {
  LocalMembership,
  LocalNode,
  LocalNodeStatus,
  QueryRequestOptions,
  ReadRequestOptions,
  ScanRequestOptions,
  WatchRequestOptions,
  WriteOutcome,
  WriteRequestOptions,
} from "../kv-node/local-node.ts";
import type { NodeAuth } from "../kv-node/node-auth.ts";
import type { LocalWatch, WatchSpec } from "../watch/local-watch.ts";
import { LeaderLink } from "./leader-link.ts";
import { lagOf, leaderRevision } from "./member-lag.ts";
import { OrderedRoute } from "./ordered-route.ts";
import { RelayedWatch } from "./relayed-watch.ts";

/**
 * A `LocalNode` that forwards leader-only calls to the leader. It serves callers that cannot reach
 * other nodes, such as processes that share the data directory.
 */
export class ForwardingNode implements LocalNode {
  readonly #node: KvNode;
  readonly #link: LeaderLink<EncodingClient>;
  readonly #peers: (() => EngineClient) | undefined;
  readonly #routes = new WeakMap<object, OrderedRoute>();

  /**
   * `client` has the privileges of the embedding program, so only that program may call this node.
   * With `peers`, reads and watches go to the other members while this node is behind.
   */
  constructor(node: KvNode, client: EncodingClient, clock: Clock, peers?: () => EngineClient) {
    this.#node = node;
    this.#peers = peers;
    const { requestTimeoutMs: timeoutMs } = node.driver.options;
    this.#link = new LeaderLink({ node, clock, timeoutMs, connect: () => client });
  }

  get identity(): NodeIdentity {
    return this.#node.identity;
  }

  get membership(): LocalMembership {
    return this.#node.membership;
  }

  get auth(): NodeAuth {
    return this.#node.auth;
  }

  get integrity(): LocalNode["integrity"] {
    return this.#node.integrity;
  }

  /** @internal */
  get backUp(): LocalNode["backUp"] {
    return this.#node.backUp;
  }

  /** @internal */
  get space(): LocalNode["space"] {
    return this.#node.space;
  }

  status(): LocalNodeStatus {
    return this.#node.status();
  }

  health(): Health {
    return this.#node.health();
  }

  leaderHint(): LeaderHint | undefined {
    return this.#node.leaderHint();
  }

  write(command: Uint8Array, options: WriteRequestOptions = {}): Promise<WriteOutcome> {
    const node = this.#node;
    if (node.isOnlyMember) return node.write(command, options);
    const { origin, sendsOnce } = options;
    const there = async (client: EncodingClient, bounds: WriteOptions): Promise<WriteOutcome> => {
      // The leader may hold the write, so it must learn of a cancellation.
      const signal = bounds.signal ?? abortSignalOf(options.signal);
      const rest = { ...bounds, keepsOrder: origin !== undefined, ...(signal && { signal }) };
      return (await client.carry(command, rest)) as WriteOutcome;
    };
    const route = origin && this.#routeOf(origin);
    if (route !== undefined && sendsOnce) {
      return route.send(
        () => node.write(command, options),
        (pin) => this.#link.forward(there, { ...boundsOf(options), sendsOnce, pin }),
      );
    }
    route?.reopen();
    return this.#orForward(node.write(command, options), options, there);
  }

  read(
    keys: readonly Uint8Array[],
    options: ReadRequestOptions = {},
  ): Promise<readonly (Uint8Array | undefined)[]> {
    if (this.#node.isOnlyMember) return this.#node.read(keys, options);
    return this.#read(
      () => this.#node.read(keys, options),
      options,
      (client, bounds) => client.getMulti(keys, bounds),
    );
  }

  scan(
    prefix: Uint8Array,
    options: ScanRequestOptions = {},
  ): Promise<{ readonly entries: readonly KeyValue[]; readonly revision: number }> {
    return this.#read(
      () => this.#node.scan(prefix, options),
      options,
      (client, bounds) => client.scanPrefix(prefix, bounds),
    );
  }

  query(query: Uint8Array | KvQuery, options: QueryRequestOptions = {}): Promise<KvQueryResult> {
    if (this.#node.isOnlyMember) return this.#node.query(query, options);
    const here = () => this.#node.query(query, options);
    const there = (client: EncodingClient, bounds: ReadOptions) =>
      client.query(query instanceof Uint8Array ? decodeKvQuery(query) : query, bounds);
    if (!isChannelQuery(query)) return this.#read(here, options, there);
    // Only the leader serves channels. It may hold the call, so it must learn of a cancellation.
    const forward = (client: EncodingClient, bounds: ReadOptions) => {
      const signal = bounds.signal ?? abortSignalOf(options.signal);
      return there(client, { ...bounds, ...(signal && { signal }) });
    };
    return this.#node.driver.leads
      ? this.#orForward(here(), options, forward)
      : this.#link.forward(forward, boundsOf(options));
  }

  watch(spec: WatchSpec, options?: WatchRequestOptions): LocalWatch {
    const [node, peers] = [this.#node, this.#peers];
    if (peers === undefined || node.isOnlyMember) return node.watch(spec, options);
    const openLocal = (from: WatchSpec) => node.watch(from, options);
    return new RelayedWatch(spec, { lag: lagOf(node), openLocal, peers });
  }

  #routeOf(origin: object): OrderedRoute {
    const route = this.#routes.get(origin) ?? new OrderedRoute(this.#node.driver);
    this.#routes.set(origin, route);
    return route;
  }

  #read<T>(
    here: () => Promise<T>,
    options: DeadlineOptions & ReadRequestOptions,
    there: (client: EncodingClient, bounds: ReadOptions) => Promise<T>,
  ): Promise<T> {
    const [node, peers] = [this.#node, this.#peers];
    if (peers === undefined || node.isOnlyMember || node.driver.leads || node.isEventual(options))
      return this.#orForward(here(), options, there);
    const lag = lagOf(node);
    const forward = () => this.#link.forward(there, boundsOf(options));
    if (lag.isBehind) return forward();
    return lag.read(this.#orForward(here(), options, there), forward, () =>
      leaderRevision(peers()),
    );
  }

  #orForward<T>(
    here: Promise<T>,
    options: DeadlineOptions & ReadRequestOptions,
    there: (client: EncodingClient, bounds: ReadOptions) => Promise<T>,
  ): Promise<T> {
    if (this.#node.isOnlyMember) return here;
    return this.#link.atLeader(() => here, there, boundsOf(options));
  }
}

function boundsOf(options: DeadlineOptions & ReadRequestOptions): ReadOptions {
  const { timeoutMs, signal, consistency } = options;
  return {
    ...(timeoutMs !== undefined && { timeoutMs }),
    ...(signal instanceof AbortSignal && { signal }),
    ...(consistency !== undefined && { consistency }),
  };
}

/** `signal` must end with its call, because the listener stays. */
function abortSignalOf(signal: CancelSignal | undefined): AbortSignal | undefined {
  if (signal === undefined) return undefined;
  signal.throwIfAborted();
  const controller = new AbortController();
  signal.addEventListener("abort", () => controller.abort(signal.reason));
  return controller.signal;
}
