import { createServer, type Server, type Socket } from "node:net";
import { createServer as createTlsServer, TLSSocket } from "node:tls";
import type { Timer } from "../../../../base/ports/clock.ts";
import { realTime } from "../../../../base/timing/real-time.ts";
import { nodeClock } from "../../../../store/storage/node/node-clock.ts";
import type { HostPort } from "../../../../wire/rpc/endpoints.ts";
import {
  type ConnectionLimits,
  ConnectionMonitor,
} from "../../../../wire/rpc/server/connection-monitor.ts";
import { ServerConnection } from "../../../../wire/rpc/server/server-connection.ts";
import type { Caller } from "../../../node/kv-node/caller.ts";
import type { CallMemory } from "../call-memory.ts";
import type { ConnectionGate } from "../connection-gate.ts";
import { detectProtocol } from "../detect-protocol.ts";
import type { CallConnection } from "../http-exchange.ts";
import type { Http1Server } from "../http1/http1-server.ts";
import type { PortEvents } from "../port-events.ts";
import type { PortMetrics } from "../port-metrics.ts";
import type { RequestMemory } from "../request-memory.ts";
import type { RequestTurns } from "../request-turns.ts";
import type { ListenerTls } from "../tls-types.ts";
import type { ServedCalls } from "./served-calls.ts";

/** Troubleshooting hints, keyed by OpenSSL or Node.js error code. */
const advice: readonly (readonly [RegExp, string])[] = [
  [/WRONG_VERSION_NUMBER|HTTP_REQUEST/, "the peer uses plaintext; enable TLS on it"],
  [/PEER_DID_NOT_RETURN_A_CERTIFICATE/, "tls.client_auth requires a client certificate"],
  [/INVALID_PURPOSE/, "the peer's certificate needs the extended key usage clientAuth"],
  [/CERT_HAS_EXPIRED|CERT_NOT_YET_VALID/, "renew the peer's certificate, or check the clocks"],
  [/SELF_SIGNED|UNABLE_TO_|SIGNATURE/, "the peer's certificate is not signed by tls.ca"],
  [/ALERT.*(UNKNOWN_CA|CERTIFICATE)/, "the peer does not trust this node's certificate"],
  [/NO_APPLICATION_PROTOCOL/, "the peer does not offer HTTP/2"],
  [/ECONNRESET/, "the peer hung up; it may not trust this node's certificate"],
];

export interface Http2PortSetup extends ConnectionLimits {
  readonly gate: ConnectionGate;
  readonly metrics: PortMetrics;
  readonly events: PortEvents;
  readonly requests: RequestMemory;
  readonly calls: CallMemory;
  readonly turns: RequestTurns;
  readonly handshakeTimeoutMs: number;
  readonly callsPerConnectionMax: number;
  readonly headerBytesMax: number;
  readonly isOpenEnded: (path: string) => boolean;
  readonly isOfMember: (path: string) => boolean;
  /** Returns the user that a connection's certificate stands for, if any. */
  readonly callerOf?: (socket: TLSSocket) => Caller | undefined;
}

/**
 * Sweep interval while a deadline is pending or a large message is arriving. It must be shorter
 * than the silence after which a client considers the connection broken.
 */
const urgentSweepMs = 200;
/** Sweep interval while nothing is urgent. Longer, because each sweep wakes the process. */
const idleSweepMs = 1_000;

/** A gRPC server that accepts its own connections or serves sockets that are handed to it. */
export class Http2Port {
  readonly #setup: Http2PortSetup;
  #calls: ServedCalls | undefined;
  #http1: Http1Server | undefined;
  /** Connections whose protocol is unknown because they have not sent anything yet. */
  readonly #silent = new Set<Socket>();
  readonly #connections = new Map<string, ServerConnection>();
  readonly #monitor: ConnectionMonitor;
  readonly #callConnections = new WeakMap<ServerConnection, CallConnection>();
  /** The timeouts that cap the sweep interval. */
  readonly #timeoutsMs: readonly number[];
  /** The raw TCP sockets of a TLS port, tracked from before the handshake. */
  readonly #rawSockets = new Set<Socket>();
  #server: Server | undefined;
  #timer: Timer | undefined;
  #isUrgent = false;
  #isClosing = false;
  #stopped: Promise<void> | undefined;
  #onEmpty: (() => void) | undefined;
  #onDrained: ((connection: ServerConnection) => void) | undefined;

  constructor(setup: Http2PortSetup) {
    this.#setup = setup;
    const { slowReaderMs, slowRequestMs, keepaliveTimeoutMs, connectionIdleMs } = setup;
    this.#timeoutsMs = [slowReaderMs, slowRequestMs, keepaliveTimeoutMs, connectionIdleMs];
    this.#monitor = new ConnectionMonitor(setup, setup.metrics);
  }

  /** Sets the handlers; call before accepting connections. `http1`, if given, serves HTTP/1.1. */
  serve(calls: ServedCalls, http1?: Http1Server): void {
    this.#calls = calls;
    this.#http1 = http1;
  }

  /** Resolves to the bound port, or rejects with the OS error. Without `tls`, uses plaintext. */
  async listen(
    at: HostPort | { readonly path: string },
    tls: ListenerTls | undefined,
  ): Promise<number> {
    const server = tls
      ? this.#secureServer(tls)
      : createServer({ noDelay: true }, (socket) => this.take(socket));
    this.#server = server;
    if ("path" in at) nameConnections(server, at.path);
    const place = "path" in at ? at : { host: at.host, port: at.port };
    return await new Promise((resolve, reject) => {
      server.once("error", reject);
      server.listen({ ...place, exclusive: true }, () => {
        server.off("error", reject).on("error", this.#setup.events.acceptFailure);
        const address = server.address();
        resolve(typeof address === "object" && address !== null ? address.port : 0);
      });
    });
  }

  /** Serves a plaintext connection that was accepted, and perhaps passed the gate, elsewhere. */
  take(socket: Socket, isAdmitted = false): void {
    if (this.#isClosing || !(isAdmitted || this.#setup.gate.admit(socket))) socket.destroy();
    else this.#dispatch(socket);
  }

  /** Tells every client that the cluster's members have changed. */
  announceMembers(): void {
    for (const connection of this.#connections.values()) {
      if (!connection.isOfMember) connection.guard(() => connection.announceMembers());
    }
  }

  /** Returns how many response bytes the peer of a connection has not read yet. */
  unsentBytes(name: string): number {
    const connection = this.#connections.get(name);
    if (connection === undefined) return this.#http1?.unsentBytes(name) ?? 0;
    return connection.unsentBytes + this.#callConnections.get(connection)!.reservedBytes;
  }

  /**
   * Stops listening and sends GOAWAY to clients. Resolves when their calls have ended, or after
   * `timeoutMs`. Peers stay connected, because those calls depend on them.
   */
  async drainClients(timeoutMs: number): Promise<void> {
    void this.#stopListening();
    for (const socket of this.#silent) socket.destroy();
    const clients = () => [...this.#connections.values()].filter((one) => !one.isOfMember);
    for (const connection of clients()) connection.announceDrain();
    const { promise: drained, resolve } = Promise.withResolvers<void>();
    const limit = nodeClock.setTimer(timeoutMs, resolve);
    const pending = new Set(clients().filter(({ isDrained }) => !isDrained));
    const check = (done?: ServerConnection): void => {
      if (done !== undefined) pending.delete(done);
      if (pending.size === 0 && this.#http1?.isEmpty !== false) resolve();
    };
    this.#onDrained = check;
    this.#http1?.drain(check);
    check();
    await drained;
    limit.cancel();
  }

  /** Resolves once the listener and all of its connections have closed. */
  #stopListening(): Promise<void> {
    this.#isClosing = true;
    this.#stopped ??= new Promise((resolve) => {
      if (this.#server === undefined) resolve();
      else this.#server.close(() => resolve());
    });
    return this.#stopped;
  }

  /** Refuses new calls, waits up to `drainTimeoutMs` for those in flight, then aborts the rest. */
  async close(drainTimeoutMs: number): Promise<void> {
    const stopped = this.#stopListening();
    const force = nodeClock.setTimer(drainTimeoutMs, () => {
      for (const connection of this.#connections.values()) connection.destroy();
      this.#http1?.destroy();
    });
    this.#http1?.drain();
    for (const socket of this.#silent) socket.destroy();
    const empty = new Promise<void>((resolve) => {
      this.#onEmpty = resolve;
    });
    for (const connection of [...this.#connections.values()]) {
      // Do not wait for connections that are not yet far enough into the handshake to make a call.
      if (connection.settingsAcked || connection.hasServed) connection.drain();
      else connection.destroy();
    }
    const served = new Set([...this.#connections.keys()]);
    for (const socket of this.#rawSockets) {
      const name = nameOf(socket);
      if (!served.has(name) && this.#http1?.has(name) !== true) socket.destroy();
    }
    if (this.#connections.size > 0) await empty;
    await stopped;
    force.cancel();
  }

  #secureServer(tls: ListenerTls): Server {
    const server = createTlsServer(
      {
        ...tls.options(),
        // Without `#http1`, HTTP/1.1 only gets a response that says what the port serves.
        ALPNProtocols: ["h2", "http/1.1"],
        noDelay: true,
        handshakeTimeout: this.#setup.handshakeTimeoutMs,
      },
      (socket: TLSSocket) => void this.#admitSecure(socket, tls),
    );
    tls.onRenewal((context) => server.setSecureContext(context));
    // Apply the connection limits before the TLS handshake, which is the expensive part.
    const { gate, metrics, events } = this.#setup;
    server.prependListener("connection", (socket: Socket) => {
      this.#rawSockets.add(socket);
      socket.once("close", () => this.#rawSockets.delete(socket));
      if (this.#isClosing || !gate.admit(socket)) realTime.nextTick(() => socket.destroy());
    });
    server.on("tlsClientError", (error: NodeJS.ErrnoException, socket) => {
      if (error.code === "ERR_TLS_HANDSHAKE_TIMEOUT") metrics.handshakes += 1;
      const failure = this.#isClosing ? undefined : tlsFailureOf(error, socket);
      if (failure !== undefined) events.tlsFailure(failure.peer, failure.reason);
      socket.destroy();
    });
    return server;
  }

  /** Reads nothing from a connection until the listener has accepted its certificate. */
  async #admitSecure(socket: TLSSocket, { refusal }: ListenerTls): Promise<void> {
    if (refusal === undefined) return this.#dispatch(socket);
    const name = nameOf(socket);
    // A failed socket is destroyed, which is checked below.
    socket.on("error", () => undefined);
    const reason = await refusal(socket);
    if (socket.destroyed) return;
    if (reason === undefined) return this.#dispatch(socket);
    this.#setup.events.tlsFailure(name, reason);
    socket.destroy();
  }

  /** Detects the connection's protocol if the port serves more than one. */
  #dispatch(socket: Socket): void {
    if (this.#isClosing) return void socket.destroy();
    const http1 = this.#http1;
    if (http1 === undefined) return this.#serve(socket);
    this.#silent.add(socket);
    socket.once("close", () => this.#silent.delete(socket));
    detectProtocol(socket, this.#setup.handshakeTimeoutMs, (protocol) => {
      this.#silent.delete(socket);
      if (protocol === "timeout") this.#setup.metrics.handshakes += 1;
      else if (protocol === "http2") this.#serve(socket);
      else http1.serve(socket);
    });
  }

  #serve(socket: Socket): void {
    const { metrics, events, requests, handshakeTimeoutMs, callsPerConnectionMax, ...bounds } =
      this.#setup;
    const name = nameOf(socket);
    const certified = socket instanceof TLSSocket ? bounds.callerOf?.(socket) : undefined;
    const counts = { requests: requests.account(), lingering: 0, reservedBytes: 0 };
    const callConnection = { name, certified, ...counts };
    const connection: ServerConnection = new ServerConnection(socket, {
      ...bounds,
      streamsMax: callsPerConnectionMax,
      onError: (error) => events.bug(name, error),
      onFlood: (reason) => events.flood(name, reason),
      lingering: () => callConnection.lingering,
      onFull: () => events.connectionFull(name, callsPerConnectionMax),
      ended: (stream) => bounds.calls.release(stream.headerBytes),
      opened: (stream, headers) => {
        bounds.calls.hold(stream.headerBytes);
        const open = connection.streams.size + callConnection.lingering;
        const listener = this.#calls?.open(stream, headers, callConnection, open);
        if (stream.deadlineMs !== Number.POSITIVE_INFINITY) this.#scheduleSweep(true);
        return listener;
      },
      receivesMuch: () => this.#scheduleSweep(true),
      drained: () => this.#onDrained?.(connection),
      closed: () => {
        handshake.cancel();
        this.#onDrained?.(connection);
        if (this.#connections.get(callConnection.name) === connection)
          this.#connections.delete(callConnection.name);
        this.#rest();
      },
    });
    const handshake = nodeClock.setTimer(handshakeTimeoutMs, () => {
      // If the event loop was blocked, read any pending data before declaring a timeout.
      realTime.setImmediate(() => {
        if (connection.settingsAcked || socket.destroyed) return;
        metrics.handshakes += 1;
        connection.destroy();
      });
    });
    this.#connections.set(name, connection);
    this.#callConnections.set(connection, callConnection);
    this.#scheduleSweep(false);
  }

  #scheduleSweep(isUrgent: boolean): void {
    if (this.#timer !== undefined && (this.#isUrgent || !isUrgent)) return;
    this.#timer?.cancel();
    this.#isUrgent = isUrgent;
    const delayMs = Math.min(isUrgent ? urgentSweepMs : idleSweepMs, ...this.#timeoutsMs);
    this.#timer = nodeClock.setTimer(delayMs, () => {
      this.#timer = undefined;
      const needsUrgentSweep = this.#monitor.sweep(this.#connections.values());
      if (this.#connections.size > 0) this.#scheduleSweep(needsUrgentSweep);
    });
  }

  #rest(): void {
    if (this.#connections.size > 0) return;
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#onEmpty?.();
  }
}

/** Connections are keyed by remote address, which Unix sockets lack, so make one up. */
function nameConnections(server: Server, path: string): void {
  let count = 0;
  const name = (socket: Socket, port: number | undefined): Socket =>
    Object.defineProperties(socket, {
      remoteAddress: { value: path },
      remotePort: { value: port },
    });
  server.prependListener("connection", (socket: Socket) => name(socket, ++count));
  server.prependListener("secureConnection", (socket: TLSSocket) => {
    name(socket, plainSocketOf(socket).remotePort);
  });
}

function plainSocketOf(socket: TLSSocket): Socket {
  return (socket as { _parent?: Socket })._parent ?? socket;
}

function nameOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress}:${remotePort}`;
}

/**
 * Explains why an inbound TLS handshake failed. Returns `undefined` if the peer sent nothing, as
 * with a load balancer's TCP health check.
 */
function tlsFailureOf(
  error: NodeJS.ErrnoException,
  socket: TLSSocket,
): { readonly peer: string; readonly reason: string } | undefined {
  // The TLS socket may be closed by now, but the TCP socket under it remembers its peer.
  const plain = plainSocketOf(socket);
  // Node.js rejects a client certificate by closing the socket, which would look like a hang-up.
  const code = String(socket.authorizationError ?? error.code ?? error.name);
  if (/ECONNRESET|TIMEOUT/.test(code) && plain.bytesRead === 0) return undefined;
  const hint = advice.find(([pattern]) => pattern.test(code))?.[1];
  const reason = hint === undefined ? code : `${code} (${hint})`;
  return { peer: `${plain.remoteAddress}:${plain.remotePort}`, reason };
}
