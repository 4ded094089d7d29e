import type { Clock } from "../../../../base/ports/clock.ts";
import type {
  ClientTransport,
  TransportAnswer,
  TransportCallOptions,
  TransportMethod,
  TransportRequest,
  TransportRequestOf,
} from "../../../../client/protocol/client-transport.ts";
import type { FrameRequest } from "./frame-call.ts";
import { FrameConnection } from "./frame-connection.ts";

export interface FrameTransportSetup {
  /** `unix:PATH`, as error messages name it. */
  readonly endpoint: string;
  /** Returns the `unix:PATH` to connect to now. */
  readonly placeOf: (endpoint: string) => string;
  readonly clock: Clock;
  /** Carries streams and other calls. */
  readonly grpc: ClientTransport;
}

/** A guest's transport. It sends writes, gets and queries as frames, and the rest over gRPC. */
export class FrameTransport implements ClientTransport {
  readonly #setup: FrameTransportSetup;
  readonly open: ClientTransport["open"];
  #connection: FrameConnection | undefined;
  #isClosed = false;
  #endMs: number | undefined;

  constructor(setup: FrameTransportSetup) {
    this.#setup = setup;
    this.open = setup.grpc.open.bind(setup.grpc);
  }

  call<Method extends TransportMethod>(
    _address: string,
    given: TransportRequestOf<Method>,
    options: TransportCallOptions,
  ): Promise<TransportAnswer<Method>> {
    const request: TransportRequest = given;
    const { kind } = request;
    const fits = kind === "read" ? request.keys.length === 1 : kind === "write" || kind === "query";
    const connection = fits ? (this.#connection ?? this.#connect()) : undefined;
    const answer =
      connection?.call(request as FrameRequest, options) ??
      this.#setup.grpc.call(this.#setup.endpoint, request, options);
    if (this.#endMs !== undefined) connection?.endCallsBy(this.#endMs);
    // The response has the request's kind, but the compiler cannot infer that.
    return answer as Promise<TransportAnswer<Method>>;
  }

  prepare(): void {
    if (this.#connection === undefined) this.#connect();
  }

  endCallsBy(deadlineMs: number): void {
    this.#endMs = deadlineMs;
    this.#connection?.endCallsBy(deadlineMs);
  }

  bytesReceived(address: string): number | undefined {
    return this.#setup.grpc.bytesReceived?.(address);
  }

  retain(addresses: readonly string[]): void {
    this.#setup.grpc.retain(addresses);
  }

  isConnected(address: string): boolean {
    return this.#setup.grpc.isConnected?.(address) !== false;
  }

  close(): Promise<void> {
    this.#isClosed = true;
    this.#connection?.close();
    return this.#setup.grpc.close();
  }

  #connect(): FrameConnection | undefined {
    const { endpoint, placeOf, clock } = this.#setup;
    if (this.#isClosed) return undefined;
    this.#connection = new FrameConnection({
      address: endpoint,
      path: placeOf(endpoint).slice("unix:".length),
      clock,
      onEnd: () => {
        this.#connection = undefined;
      },
    });
    return this.#connection;
  }
}
