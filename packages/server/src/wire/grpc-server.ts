import type {
  AdminNode,
  BugListener,
  CallPassing,
  ClusterBootstrap,
  InstanceRecords,
  LocalNode,
  OwnAddress,
  ServedService,
  ServeHttp,
  SharedStreams,
  UserAccounts,
} from "@d-engine/node";
import { MemberServices, ofCluster } from "@d-engine/node";
import { parseHostPort, pathOf } from "@d-engine/rpc";
import { nodeClock } from "@d-engine/storage";
import { Attempts } from "../auth/attempts.js";
import { Callers } from "../auth/callers.js";
import { TOKEN_LIFETIME_MS } from "../auth/log-in.js";
import { userAccounts } from "../auth/user-accounts.js";
import { isPeerPath } from "../peers/peer-methods.js";
import { peerServices } from "../peers/peer-services.js";
import type { PeerTransport } from "../peers/peer-transport.js";
import type { SnapshotSource } from "../peers/snapshot-source.js";
import type { NodeSecurity } from "../security/node-security.js";
import { type LibraryCredentials, type ListenerTls, listenerTls } from "../security/server-tls.js";
import { adminService, authService } from "../services/operator-services.js";
import { bind } from "./bind.js";
import { http1Calls } from "./http1/http1-calls.js";
import { Http1Server } from "./http1/http1-server.js";
import { Http2Port } from "./http2/http2-port.js";
import { type CallSetup, ServedCalls } from "./http2/served-calls.js";
import { GRPC_LIMITS, type GrpcLimits } from "./limits.js";
import { memberRelay } from "./member-relay.js";
import { completePorts, type LegacyPorts, type NodePorts } from "./node-ports.js";
import { RequestTurns } from "./request-turns.js";
import { ResponseBudget } from "./response-budget.js";

export interface ServingOptions {
  /** The node that answers. It must outlive the server. */
  readonly node: LocalNode;
  /** The node's peer transport, when it has peers or may get some: they call at the same port. */
  readonly peers?: PeerTransport;
  /** Who has which node id, asked and told when a node joins. @defaultValue nobody is recorded */
  readonly instances?: InstanceRecords;
  /** Answers nodes that have yet to take part; without it those calls are UNIMPLEMENTED. */
  readonly founding?: ClusterBootstrap | undefined;
  /** What the node does for operators and learners; without it those calls are UNIMPLEMENTED. */
  readonly admin?: AdminNode;
  /**
   * Bytes a second that learners are sent of a snapshot.
   * @defaultValue as fast as they take it
   */
  readonly snapshotBytesPerSecond?: number;
  /** @defaultValue plaintext, and whoever joins has nothing to prove */
  readonly security?: Pick<NodeSecurity, "secret"> &
    Partial<Pick<NodeSecurity, "clientTls">> & {
      readonly server: ListenerTls | LibraryCredentials | undefined;
    };
  readonly limits?: Partial<GrpcLimits>;
  /**
   * Bounds and counts of the node's ports.
   * @defaultValue those of `limits`, counted for nobody
   */
  readonly ports?: NodePorts | LegacyPorts;
  /**
   * Finds out who makes a call.
   * @defaultValue by the token that comes with it
   */
  readonly callers?: Pick<Callers, "of">;
  /** Counts passwords, for the node's metrics. */
  readonly attempts?: Attempts;
  /**
   * Milliseconds that a token is good for which a user gets for its password.
   * @defaultValue 3600000
   */
  readonly tokenLifetimeMs?: number;
  /**
   * Another language that the port speaks beside the node's own.
   * @defaultValue none
   */
  readonly other?: ((member: MemberParts) => OtherApi) | undefined;
  /**
   * Milliseconds that `close` gives calls under way.
   * @defaultValue 5000
   */
  readonly drainTimeoutMs?: number;
  /**
   * Told of errors that are bugs of ours; the caller of the method gets INTERNAL.
   * @defaultValue `process.emitWarning`
   */
  readonly onBug?: BugListener;
}

/** What services over a node need to know of it. */
export interface MemberParts {
  /** Where clients reach this node, by what the asking one dialed. */
  readonly ownAddress: OwnAddress;
  readonly streams: SharedStreams;
  readonly members: CallPassing;
  readonly users: UserAccounts;
}

/** What clients of another system find at a node's port. */
export interface OtherApi {
  readonly services: readonly ServedService[];
  /** Serves plain HTTP/1.1 and HTTP/2 requests. */
  readonly http: ServeHttp;
}

export interface GrpcServerOptions extends ServingOptions {
  /** `host:port`; port 0 lets the system choose. */
  readonly listen: string;
  /**
   * `host:port` that clients are told for this node.
   * @defaultValue where it listens; behind a wildcard address, what the asking client dialed
   */
  readonly advertise?: string;
}

/** A node's one port: every service of the contract, our own beside them, `grpc.health.v1`. */
export interface GrpcServer extends AsyncDisposable {
  /** `host:port` as bound. */
  readonly address: string;
  /**
   * Stops taking calls, ends streams with UNAVAILABLE, lets calls and the operations of sessions
   * finish, and after `drainTimeoutMs` breaks what is left. Idempotent; never rejects.
   */
  close(): Promise<void>;
}

/**
 * Serves a node over gRPC. Rejects with `INVALID_ADDRESS` when the address cannot
 * be parsed or bound.
 */
export async function startGrpcServer(options: GrpcServerOptions): Promise<GrpcServer> {
  const advertised = options.advertise && parseHostPort(options.advertise).text;
  let ownAddress: OwnAddress = (authority) => authority;
  const { server, close } = serveNode(options, (authority) => ownAddress(authority));
  const bound = await bind(server, options.listen, listenerTls(options.security?.server));
  const known = advertised ?? (WILDCARDS.has(bound.host) ? undefined : bound.text);
  ownAddress = (authority) => known ?? authority;
  return { address: bound.text, close, [Symbol.asyncDispose]: close };
}

/** Every service of a node on a server that has yet to be given its connections. */
export function serveNode(
  options: ServingOptions,
  ownAddress: OwnAddress,
): { readonly server: Http2Port; close(): Promise<void> } {
  const limits: GrpcLimits = { ...GRPC_LIMITS, ...options.ports?.settings, ...options.limits };
  const nowMs = (): number => performance.now();
  const ports = completePorts(options.ports, limits, nowMs);
  const { metrics, answers } = ports;
  const onBug = options.onBug ?? warnOfBug;
  const { clusterId } = options.node.identity;
  const tokens = { clusterId, nowMs: () => Date.now() };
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
      relay.close();
      closed = server.close(options.drainTimeoutMs ?? 5_000);
    }
    return closed;
  };
  return { server, close };
}

/** The server of a port, and what tells it which services there are. */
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

/** Learners pull from the node behind the port, when it leads and has snapshots. */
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

/** Of requests that go on, and not of methods that are not known, which are answered at once. */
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
    detail: `while answering ${method}`,
  });
}
