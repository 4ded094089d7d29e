import { EngineError, realTime } from "@d-engine/core";
import type {
  AdminNode,
  BugListener,
  CallPassing,
  ClusterBootstrap,
  InstanceRecords,
  LocalNode,
  Monitoring,
  OwnAddress,
  ServedService,
  ServeHttp,
  SharedStreams,
  UserAccounts,
} from "@d-engine/node";
import { MemberServices, ofCluster } from "@d-engine/node";
import { type HostPort, parseHostPort, pathOf } from "@d-engine/rpc";
import { nodeClock } from "@d-engine/storage";
import { ActiveLogins } from "../auth/active-logins.js";
import { Attempts } from "../auth/attempts.js";
import { Callers } from "../auth/callers.js";
import { makeChange } from "../auth/change-users.js";
import { type Authentication, logIn, TOKEN_LIFETIME_MS } from "../auth/log-in.js";
import { processMetricsText } from "../observability/node-registry.js";
import { isPeerPath } from "../peers/peer-methods.js";
import { peerServices } from "../peers/peer-services.js";
import type { PeerTransport } from "../peers/peer-transport.js";
import type { SnapshotSource } from "../peers/snapshot-source.js";
import type { NodeSecurity } from "../security/node-security.js";
import { type LibraryCredentials, type ListenerTls, listenerTls } from "../security/server-tls.js";
import { adminService, authService } from "../services/operator-services.js";
import { http1Calls } from "./http1/http1-calls.js";
import { Http1Server } from "./http1/http1-server.js";
import { Http2Port } from "./http2/http2-port.js";
import { type CallSetup, ServedCalls } from "./http2/served-calls.js";
import { GRPC_LIMITS, type GrpcLimits } from "./limits.js";
import { usableListenAddress } from "./listen-address.js";
import { memberRelay } from "./member-relay.js";
import { completePorts, type LegacyPorts, type NodePorts } from "./node-ports.js";
import { RequestTurns } from "./request-turns.js";
import { ResponseBudget } from "./response-budget.js";

export interface ServingOptions {
  /** The node to serve. It must outlive the server. */
  readonly node: LocalNode;
  /** The node's peer transport, if it has or may get peers. Peers use the same port as clients. */
  readonly peers?: PeerTransport;
  /** Each member's instance id, checked and recorded on join. @defaultValue no records */
  readonly instances?: InstanceRecords;
  /** Responds to bootstrapping nodes. Without it, those calls return UNIMPLEMENTED. */
  readonly founding?: ClusterBootstrap | undefined;
  /** Serves admin calls and snapshot pulls. Without it, those calls return UNIMPLEMENTED. */
  readonly admin?: AdminNode;
  /**
   * Rate limit for sending a snapshot to a learner, in bytes per second.
   * @defaultValue unlimited
   */
  readonly snapshotBytesPerSecond?: number;
  /** @defaultValue plaintext, with no cluster secret required to join */
  readonly security?: Pick<NodeSecurity, "secret"> &
    Partial<Pick<NodeSecurity, "clientTls">> & {
      readonly server: ListenerTls | LibraryCredentials | undefined;
    };
  readonly limits?: Partial<GrpcLimits>;
  /**
   * The limits and counters shared by the node's ports.
   * @defaultValue built from `limits`, with counters that are not exported
   */
  readonly ports?: NodePorts | LegacyPorts;
  /**
   * Identifies the caller of each request.
   * @defaultValue identifies callers by their token
   */
  readonly callers?: Pick<Callers, "of">;
  /** Rate-limits password checks and counts them for the node's metrics. */
  readonly attempts?: Attempts;
  /**
   * Lifetime of a login token, in milliseconds.
   * @defaultValue 3600000
   */
  readonly tokenLifetimeMs?: number;
  /**
   * An additional API to serve on the same port, such as etcd's.
   * @defaultValue none
   */
  readonly other?: ((member: MemberParts) => OtherApi) | undefined;
  /**
   * How long `close` waits for calls in flight, in milliseconds.
   * @defaultValue 5000
   */
  readonly drainTimeoutMs?: number;
  /**
   * Called for an internal error. The client receives status INTERNAL.
   * @defaultValue `process.emitWarning`
   */
  readonly onBug?: BugListener;
}

/** The parts of a node that an additional API builds on. */
export interface MemberParts {
  /** Returns this node's address for clients, given the address that a client dialed. */
  readonly ownAddress: OwnAddress;
  readonly streams: SharedStreams;
  readonly members: CallPassing;
  readonly users: UserAccounts;
  readonly monitoring: Monitoring;
}

/** Another system's API, served on the node's port. */
export interface OtherApi {
  readonly services: readonly ServedService[];
  /** Serves non-gRPC requests over HTTP/1.1 and HTTP/2. */
  readonly http?: ServeHttp;
}

export interface GrpcServerOptions extends ServingOptions {
  /** `host:port` to listen on. Port 0 picks a free port. */
  readonly listen: string;
  /**
   * The `host:port` advertised to clients for this node.
   * @defaultValue the listen address or, if that is a wildcard, the address that the client dialed
   */
  readonly advertise?: string;
}

/** A node's gRPC server: d-engine's services, our own and `grpc.health.v1` on one port. */
export interface GrpcServer extends AsyncDisposable {
  /** The bound `host:port`. */
  readonly address: string;
  /**
   * Prepares for closing the node: stops listening, tells clients to go elsewhere and ends their
   * streams. Resolves when their calls have finished, or after `timeoutMs`. Peers stay connected.
   */
  drainClients(timeoutMs: number): Promise<void>;
  /**
   * Stops accepting calls, ends streams with UNAVAILABLE, and lets pending calls finish, including
   * those on operation streams. Aborts whatever remains after `drainTimeoutMs`. Idempotent; never
   * rejects.
   */
  close(): Promise<void>;
}

/** Serves a node over gRPC. Rejects with `INVALID_ADDRESS` if it cannot bind the address. */
export async function startGrpcServer(options: GrpcServerOptions): Promise<GrpcServer> {
  const advertised = options.advertise && parseHostPort(options.advertise).text;
  let ownAddress: OwnAddress = (authority) => authority;
  const { server, drainClients, close } = serveNode(options, (authority) => ownAddress(authority));
  const bound = await bind(server, options.listen, listenerTls(options.security?.server));
  const known = advertised ?? (WILDCARDS.has(bound.host) ? undefined : bound.text);
  ownAddress = (authority) => known ?? authority;
  return { address: bound.text, drainClients, close, [Symbol.asyncDispose]: close };
}

/** Sets up all of a node's services on a server that is not listening yet. */
export function serveNode(
  options: ServingOptions,
  ownAddress: OwnAddress,
): { readonly server: Http2Port } & Pick<GrpcServer, "drainClients" | "close"> {
  const limits: GrpcLimits = { ...GRPC_LIMITS, ...options.ports?.settings, ...options.limits };
  const nowMs = (): number => realTime.nowMs();
  const ports = completePorts(options.ports, limits, nowMs);
  const { metrics, answers } = ports;
  const onBug = options.onBug ?? warnOfBug;
  const { clusterId } = options.node.identity;
  const logins = new ActiveLogins(() => options.node.auth.state, realTime.wallMs());
  const tokens = { clusterId, nowMs: () => realTime.wallMs(), logins };
  const callers = options.callers ?? new Callers(tokens);
  const attempts = options.attempts ?? new Attempts(nowMs);
  const tokenLifetimeMs = options.tokenLifetimeMs ?? TOKEN_LIFETIME_MS;
  const { node, admin, instances, founding } = options;
  const member = new MemberServices({
    node,
    clock: nodeClock,
    limits,
    ownAddress,
    onBug,
    watchMetrics: metrics,
    answers,
    instances,
    admin,
    secret: options.security?.secret,
    founding,
  });
  const relay = memberRelay(
    node,
    (authority) => ownAddress(authority),
    options.security?.clientTls,
  );
  const authentication = { attempts, tokens, tokenLifetimeMs };
  const forClients: readonly ServedService[] = [
    ...member.services,
    ofCluster(clusterId, authService(node, authentication)),
    ofCluster(clusterId, adminService(node, admin)),
  ];
  const other = options.other?.({
    ownAddress: (authority) => ownAddress(authority),
    streams: member.shared,
    members: relay,
    monitoring: {
      peers: async () => (await options.peers?.readTraffic()) ?? [],
      processText: processMetricsText,
    },
    users: userAccounts(node, authentication),
  });
  const services: readonly ServedService[] = [
    ...forClients.map((service) => relay.serving(service)),
    ...(other?.services ?? []),
    ...(options.peers === undefined ? [] : peerServices(options.peers, snapshotSource(options))),
  ];
  const { server, calls } = portServer(limits, ports, openEnded(services), other?.http);
  const room = new ResponseBudget({
    ...limits,
    answers,
    unsentBytes: (connection) => server.unsentBytes(connection),
    metrics,
  });
  calls(services, { callers, room, onBug, requestBytesMax: limits.requestBytesMax });
  let closed: Promise<void> | undefined;
  const close = (): Promise<void> => {
    if (closed === undefined) {
      member.close();
      closed = server.close(options.drainTimeoutMs ?? 5_000).then(() => relay.close());
    }
    return closed;
  };
  let drained: Promise<void> | undefined;
  const drainClients = (timeoutMs: number): Promise<void> => {
    // GOAWAY comes first, so that clients do not reopen their streams on the same connection.
    drained ??= closed ?? server.drainClients(timeoutMs);
    member.close();
    return drained;
  };
  return { server, drainClients, close };
}

/** Creates a port's server, and a function that registers its services. */
function portServer(
  limits: GrpcLimits,
  { clients: gate, metrics, events, requests }: NodePorts,
  isOpenEnded: (path: string) => boolean,
  http: ServeHttp | undefined,
): {
  readonly server: Http2Port;
  readonly calls: (services: readonly ServedService[], setup: CallSetup) => void;
} {
  const shared = { ...limits, metrics, events, turns: new RequestTurns(nodeClock, metrics) };
  const server = new Http2Port({ ...shared, gate, requests, isOpenEnded, isOfMember: isPeerPath });
  return {
    server,
    calls: (services, setup) => {
      const handle = http && http1Calls({ ...setup, serve: http }, requests);
      const http1 = handle && new Http1Server({ ...shared, handle });
      server.serve(new ServedCalls(services, setup, http), http1);
    },
  };
}

const WILDCARDS: ReadonlySet<string> = new Set(["0.0.0.0", "::"]);

/** Lets learners pull snapshots from the node while it is the leader. */
function snapshotSource(options: ServingOptions): SnapshotSource | undefined {
  const { node, admin, snapshotBytesPerSecond } = options;
  if (admin === undefined) return undefined;
  return {
    leadingTerm: () => {
      const { role, leaderReady, term } = node.status();
      return role === "leader" && leaderReady ? term : undefined;
    },
    leaderHint: () => node.leaderHint(),
    openSnapshot: () => admin.openSnapshot(),
    ...(snapshotBytesPerSecond ? { bytesPerSecondMax: snapshotBytesPerSecond } : {}),
  };
}

/** Returns a predicate that matches client-streaming methods. Unknown methods do not match. */
function openEnded(services: readonly ServedService[]): (path: string) => boolean {
  const methods = services
    .flatMap(({ service }) => service.methods)
    .filter(
      ({ methodKind }) => methodKind === "client_streaming" || methodKind === "bidi_streaming",
    );
  const paths = new Set(methods.map(pathOf));
  return (path) => paths.has(path);
}

function warnOfBug(error: unknown, method: string): void {
  process.emitWarning(error instanceof Error ? error : String(error), {
    code: "D_ENGINE_BUG",
    detail: `while serving ${method}`,
  });
}

/**
 * Binds the server to `listen` (port 0 picks a free port) and resolves to the bound address.
 * Rejects with `INVALID_ADDRESS`, giving the address, the problem and a suggested fix.
 */
async function bind(
  server: Http2Port,
  listen: string,
  tls: ListenerTls | undefined,
): Promise<HostPort> {
  const wanted = parseHostPort(usableListenAddress(listen), { portMin: 0 });
  try {
    const port = await server.listen(wanted, tls);
    return parseHostPort(wanted.text.replace(/:\d+$/, `:${port}`));
  } catch (error) {
    const cause = error as NodeJS.ErrnoException;
    const reason = REASONS.get(cause.code ?? "") ?? cause.message;
    const message = `cannot listen on ${wanted.text}: ${reason}`;
    throw new EngineError("INVALID_ADDRESS", message, { cause });
  }
}

const REASONS: ReadonlyMap<string, string> = new Map([
  ["EADDRINUSE", "another process is using this port; stop it or choose another port"],
  ["EACCES", "this user may not bind this port; choose port 1024 or higher"],
  [
    "EADDRNOTAVAIL",
    "this address does not belong to this machine; use one that does, or 127.0.0.1",
  ],
  ["ENOTFOUND", "the host name cannot be resolved"],
  ["EAI_AGAIN", "the host name cannot be resolved at the moment"],
]);

/** Exposes a node's login and user management to external services, such as the etcd API. */
function userAccounts(node: LocalNode, authentication: Authentication): UserAccounts {
  return {
    logIn: async (given, options) =>
      (await logIn(node, authentication, given, options, "lastUse")).token,
    change: async (change, password, options) => {
      await makeChange(node, authentication.attempts, { change, password }, options);
    },
  };
}
