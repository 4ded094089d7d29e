import { CALL_STATUS } from "../../wire/rpc/call-status.ts";
import type {
  CallEnd,
  CallHeaders,
  CallListener,
  CallStart,
  NodeChannel,
  OpenCall,
  ReceivedHeaders,
} from "../../wire/rpc/call-types.ts";
import { HEALTH_PATH } from "../../wire/rpc/method-path.ts";
import type { ConnectionPorts } from "./connection-ports.ts";

/**
 * Request header with the expected cluster id. A node of another cluster rejects the call without
 * processing it.
 * @internal
 */
export const FOR_CLUSTER_HEADER = "x-d-engine-for-cluster";
/** Response header with the node's cluster id. @internal */
export const CLUSTER_HEADER = "x-d-engine-cluster-id";

/**
 * A client's cluster id, either configured or learned from the first node that reports one. An
 * address may later point to a different cluster, which must not receive this client's requests.
 */
class KnownCluster {
  id: string | undefined;

  constructor(id: string | undefined) {
    this.id = id;
  }

  learn(headers: ReceivedHeaders): void {
    const id = headers.get(CLUSTER_HEADER)[0];
    if (typeof id === "string" && id !== "") this.id ??= id;
  }

  /** Returns the cluster id in `headers` if it differs from ours. */
  other(headers: ReceivedHeaders): string | undefined {
    const id = headers.get(CLUSTER_HEADER)[0];
    return this.id === undefined || id === undefined || id === this.id ? undefined : String(id);
  }

  headers(own: CallHeaders | undefined): CallHeaders | undefined {
    return this.id === undefined ? own : { ...own, [FOR_CLUSTER_HEADER]: this.id };
  }
}

/**
 * Pins `ports` to one cluster by sending its id with every call. If the id is unknown, a node is
 * probed for it before the first call. A node that reports no id, as a Rust server does, is accepted.
 * @internal
 */
export function withinCluster(ports: ConnectionPorts, clusterId?: string): ConnectionPorts {
  const cluster = new KnownCluster(clusterId);
  return {
    ...ports,
    clusterId: () => cluster.id,
    openChannel: (address) => new ClusterChannel(address, ports.openChannel(address), cluster),
  };
}

/** Treats a node of another cluster as down, and only probes it for its cluster id. */
class ClusterChannel implements NodeChannel {
  readonly #address: string;
  readonly #inner: NodeChannel;
  readonly #cluster: KnownCluster;
  #hasAsked = false;
  /** The node's last reported cluster id, if it was not ours. */
  #foreign: string | undefined;

  constructor(address: string, inner: NodeChannel, cluster: KnownCluster) {
    this.#address = address;
    this.#inner = inner;
    this.#cluster = cluster;
  }

  get isUp(): boolean {
    return this.#inner.isUp && this.#isSettled;
  }

  get bytesReceived(): number | undefined {
    return this.#inner.bytesReceived;
  }

  async becomesUp(timeoutMs: number): Promise<boolean> {
    const isUp = await this.#inner.becomesUp(timeoutMs);
    if (isUp && !this.#isSettled) await this.#ask(timeoutMs);
    return isUp && this.#foreign === undefined;
  }

  async noConnection(): Promise<string> {
    if (this.#foreign === undefined) return await this.#inner.noConnection();
    return (
      `${this.#address} belongs to cluster ${this.#foreign}, and this client to ` +
      `${this.#cluster.id}; either the address now points to another cluster, or the cluster ` +
      "was restored from a backup and you must create a new client"
    );
  }

  renew(): void {
    this.#inner.renew();
  }

  ask(
    call: CallStart,
    request: Uint8Array,
    done: (answer: Uint8Array | CallEnd) => void,
  ): () => void {
    return this.#inner.ask(this.#withClusterHeader(call), request, (answer) => {
      if (!(answer instanceof Uint8Array)) this.#checkCluster(answer);
      done(answer);
    });
  }

  open(call: CallStart, listener: CallListener): OpenCall {
    return this.#inner.open(this.#withClusterHeader(call), {
      received: (message) => listener.received(message),
      ended: (end) => {
        this.#checkCluster(end);
        listener.ended(end);
      },
    });
  }

  close(): void {
    this.#inner.close();
  }

  get #isSettled(): boolean {
    return this.#foreign === undefined && (this.#cluster.id !== undefined || this.#hasAsked);
  }

  #checkCluster({ metadata }: CallEnd): void {
    this.#foreign ??= this.#cluster.other(metadata);
  }

  #withClusterHeader(call: CallStart): CallStart {
    return { ...call, headers: this.#cluster.headers(call.headers) };
  }

  /** Probes the node for its cluster id. A missing response is treated like a missing id. */
  #ask(timeoutMs: number): Promise<void> {
    const greeted = (headers: ReceivedHeaders): void => {
      this.#cluster.learn(headers);
      this.#foreign = this.#cluster.other(headers);
    };
    return new Promise((resolve) => {
      this.#inner.ask({ path: HEALTH_PATH, timeoutMs, greeted }, new Uint8Array(0), (answer) => {
        this.#hasAsked = answer instanceof Uint8Array || answer.code === CALL_STATUS.UNIMPLEMENTED;
        resolve();
      });
    });
  }
}
