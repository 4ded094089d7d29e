import { endpointsMax } from "../../wire/rpc/endpoints.ts";
import type {
  ClientTransport,
  TransportAnswer,
  TransportCallOptions,
  TransportFailure,
  TransportMethod,
  TransportRequestOf,
  TransportStream,
  TransportStreamInputs,
  TransportStreamKind,
  TransportStreamMessages,
  TransportStreamOptions,
  TransportStreamRequestOf,
} from "../protocol/client-transport.ts";
import { Connection, type ConnectionOptions } from "./connection.ts";
import type { ConnectionPorts } from "./connection-ports.ts";
import { InboundStream } from "./inbound-stream.ts";

/**
 * A client's connection pool, with one connection per node. Once the pool has `endpointsMax`
 * connections, a new address evicts an idle one. All I/O and timing go through `ConnectionPorts`,
 * so the simulator runs the production code.
 * @internal
 */
export class NodeConnections implements ClientTransport {
  readonly #connections = new Map<string, Connection>();
  readonly #options: ConnectionOptions;
  readonly #ports: ConnectionPorts;
  #closed = false;

  constructor(options: ConnectionOptions, ports: ConnectionPorts) {
    this.#options = options;
    this.#ports = ports;
  }

  call<Method extends TransportMethod>(
    address: string,
    request: TransportRequestOf<Method>,
    options: TransportCallOptions,
  ): Promise<TransportAnswer<Method>> {
    const connection = this.#connectionTo(address);
    if (connection === undefined) {
      return Promise.resolve({ kind: "failed", failure: this.#unreachable(address) });
    }
    // The response has the request's kind, but the compiler cannot infer that.
    return connection.call(request, options) as Promise<TransportAnswer<Method>>;
  }

  open<Kind extends TransportStreamKind>(
    address: string,
    request: TransportStreamRequestOf<Kind>,
    options: TransportStreamOptions,
  ): TransportStream<TransportStreamMessages[Kind], TransportStreamInputs[Kind]> {
    const stream = new InboundStream<TransportStreamMessages[Kind], TransportStreamInputs[Kind]>({
      ...options,
      address,
      clock: this.#ports.clock,
    });
    const connection = this.#connectionTo(address);
    if (connection === undefined) stream.ended(this.#unreachable(address));
    else connection.open<Kind>({ kind: request.kind as Kind }, options, stream);
    return stream;
  }

  bytesReceived(address: string): number | undefined {
    return this.#connections.get(address)?.bytesReceived;
  }

  retain(addresses: readonly string[]): void {
    const wanted = new Set(addresses);
    for (const [address, connection] of this.#connections) {
      if (wanted.has(address) || !connection.isIdle) continue;
      this.#connections.delete(address);
      connection.close();
    }
    for (const address of wanted) {
      if (this.#hasCapacity || this.#connections.has(address))
        this.#connectionTo(address)?.prepare();
    }
  }

  unserved(address: string): void {
    this.#connections.get(address)?.unserved();
  }

  isConnected(address: string): boolean {
    return this.#connections.get(address)?.isUp === true;
  }

  /** Authenticates with the first reachable node, if required. Resolves to any failure. */
  async authenticate(timeoutMs: number): Promise<TransportFailure | undefined> {
    let failure: TransportFailure | undefined;
    for (const connection of this.#connections.values()) {
      failure = await connection.authenticate(timeoutMs);
      if (failure === undefined || failure.kind === "refused") return failure;
    }
    return failure;
  }

  async close(): Promise<void> {
    this.#closed = true;
    for (const connection of this.#connections.values()) connection.close();
    this.#connections.clear();
  }

  #unreachable(address: string): TransportFailure {
    const why = this.#closed
      ? "the client is closed"
      : `all ${endpointsMax} connections to other nodes are busy`;
    return { kind: "unreachable", message: `${address}: not connected: ${why}` };
  }

  #connectionTo(address: string): Connection | undefined {
    const known = this.#connections.get(address);
    if (known !== undefined) return known;
    if (this.#closed || (!this.#hasCapacity && !this.#evictIdle())) return undefined;
    const connection = new Connection(address, this.#options, this.#ports);
    this.#connections.set(address, connection);
    return connection;
  }

  get #hasCapacity(): boolean {
    return this.#connections.size < endpointsMax;
  }

  /** Evicts an idle connection. Dead ones go first, as their address may be obsolete. */
  #evictIdle(): boolean {
    const idle = [...this.#connections].filter(([, connection]) => connection.isIdle);
    const [address, connection] = idle.find(([, { isUp }]) => !isUp) ?? idle[0] ?? [];
    if (address === undefined) return false;
    this.#connections.delete(address);
    connection?.close();
    return true;
  }
}
