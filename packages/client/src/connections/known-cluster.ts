import type {
  CallEnd,
  CallHeaders,
  CallListener,
  CallStart,
  NodeChannel,
  OpenCall,
  ReceivedHeaders,
} from "@d-engine/rpc";
import { CALL_STATUS, HEALTH_PATH } from "@d-engine/rpc";
import type { ConnectionPorts } from "./connection-ports.js";

/**
 * Header of a call that is meant for one cluster: a node of another one refuses it before it does anything.
 * @internal
 */
export const FOR_CLUSTER_HEADER = "x-d-engine-for-cluster";
/**
 * Header by which a node says which cluster it belongs to.
 * @internal
 */
export const CLUSTER_HEADER = "x-d-engine-cluster-id";

/**
 * The cluster that a client belongs to: the one that it was given, or that of the first node that says so.
 * An address may lead to another one later, and what is meant for one must not reach the other.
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

  /** The other cluster that a node belongs to, by what it sent. */
  other(headers: ReceivedHeaders): string | undefined {
    const id = headers.get(CLUSTER_HEADER)[0];
    return this.id === undefined || id === undefined || id === this.id ? undefined : String(id);
  }

  headers(own: CallHeaders | undefined): CallHeaders | undefined {
    return this.id === undefined ? own : { ...own, [FOR_CLUSTER_HEADER]: this.id };
  }
}

/**
 * The same surroundings for a client of one cluster: each call says which one it is meant for. A node is
 * asked for that before the first call; one that does not say, as of older versions, is taken as it is.
 * @internal
 */
export function withinCluster(ports: ConnectionPorts, clusterId?: string): ConnectionPorts {
  const cluster = new KnownCluster(clusterId);
  return {
    ...ports,
    openChannel: (address) => new ClusterChannel(address, ports.openChannel(address), cluster),
  };
}

/** A node of another cluster is as good as none: it is asked again whose it is, and nothing else. */
class ClusterChannel implements NodeChannel {
  readonly #address: string;
  readonly #inner: NodeChannel;
  readonly #cluster: KnownCluster;
  #hasAsked = false;
  /** The other cluster that the node belonged to when it was heard last. */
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
      `${this.#address} belongs to cluster ${this.#foreign}, and this client to ${this.#cluster.id}: the ` +
      "address leads elsewhere now, or the cluster was restored from a backup and clients have to " +
      "connect anew"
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
    return this.#inner.ask(this.#meant(call), request, (answer) => {
      if (!(answer instanceof Uint8Array)) this.#look(answer);
      done(answer);
    });
  }

  open(call: CallStart, listener: CallListener): OpenCall {
    return this.#inner.open(this.#meant(call), {
      received: (message) => listener.received(message),
      ended: (end) => {
        this.#look(end);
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

  #look({ metadata }: CallEnd): void {
    this.#foreign ??= this.#cluster.other(metadata);
  }

  #meant(call: CallStart): CallStart {
    return { ...call, headers: this.#cluster.headers(call.headers) };
  }

  /** Any answer will do, and none is as good as that of a node that does not say. */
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
