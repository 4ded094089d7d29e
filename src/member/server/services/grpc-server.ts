import { silentLogger } from "../../../base/ports/logger.ts";
import { realTime } from "../../../base/timing/real-time.ts";
import { nodeClock } from "../../../store/storage/node/node-clock.ts";
import { parseHostPort } from "../../../wire/rpc/endpoints.ts";
import type { AdminNode } from "../../node/kv-node/admin-node.ts";
import type { LocalNode } from "../../node/kv-node/local-node.ts";
import type { ClusterBootstrap } from "../../node/members/cluster-bootstrap.ts";
import type { Monitoring } from "../../node/members/monitoring.ts";
import type { OwnAddress } from "../../node/services/cluster-view.ts";
import type { InstanceRecords } from "../../node/services/join-cluster.ts";
import { MemberServices, type SharedStreams } from "../../node/services/member-services.ts";
import type { CallPassing } from "../../node/streams/call-passing.ts";
import type { ServeHttp } from "../../node/streams/http-call.ts";
import { ofCluster } from "../../node/streams/own-cluster.ts";
import type { BugListener, ServedService } from "../../node/streams/served-call.ts";
import type { UserAccounts } from "../../node/streams/user-accounts.ts";
import { ActiveLogins, type LoginRecord } from "../auth/active-logins.ts";
import { Attempts } from "../auth/attempts.ts";
import { Callers } from "../auth/callers.ts";
import { CertificateCaller } from "../auth/certificate-caller.ts";
import { makeChange } from "../auth/change-users.ts";
import { type Authentication, logIn, TOKEN_LIFETIME_MS } from "../auth/log-in.ts";
import { processMetricsText } from "../observability/node-registry.ts";
import { peerServices } from "../peers/peer-services.ts";
import type { PeerTransport } from "../peers/peer-transport.ts";
import type { SnapshotSource } from "../peers/snapshot-source.ts";
import type { NodeSecurity } from "../security/node-security.ts";
import { bind, bindListener } from "../wire/bind.ts";
import type { Http2Port } from "../wire/http2/http2-port.ts";
import { GRPC_LIMITS, type GrpcLimits } from "../wire/limits.ts";
import type { Listener } from "../wire/listeners.ts";
import { memberRelay } from "../wire/member-relay.ts";
import { type NodePorts, nodePorts } from "../wire/node-ports.ts";
import { portServers } from "../wire/port-servers.ts";
import type { ListenerTls } from "../wire/tls-types.ts";
import { adminService, authService } from "./operator-services.ts";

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
      readonly server: ListenerTls | undefined;
    };
  readonly limits?: Partial<GrpcLimits>;
  /**
   * The limits and counters shared by the node's ports.
   * @defaultValue built from `limits`, with counters that are not exported
   */
  readonly ports?: NodePorts;
  /**
   * Identifies the caller of each request.
   * @defaultValue identifies callers by their token
   */
  readonly callers?: Pick<Callers, "of">;
  /** See `MemberServicesSetup.checkArrival`. @internal */
  readonly checkArrival?: (() => Promise<void>) | undefined;
  /** Rate-limits password checks and counts them for the node's metrics. */
  readonly attempts?: Attempts;
  /**
   * Lifetime of a login token, in milliseconds.
   * @defaultValue 3600000
   */
  readonly tokenLifetimeMs?: number;
  /** @internal */
  readonly loginRecord?: LoginRecord | undefined;
  /**
   * An additional API to serve on the same port, such as etcd's.
   * @defaultValue none
   */
  readonly other?: ((member: MemberParts) => OtherApi) | undefined;
  /**
   * Separate listeners, which replace the one port for all callers and its TLS settings.
   * @internal
   */
  readonly listeners?: readonly Listener[] | undefined;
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
  const { server, servers, ...ends } = serveNode(options, (authority) => ownAddress(authority));
  const { drainClients, close } = ends;
  if (options.listeners !== undefined) {
    // Each listener has another address, so the node names itself by the one that was dialed.
    try {
      for (const [at, listener] of options.listeners.entries())
        await bindListener(servers[at]!, listener);
    } catch (error) {
      await close();
      throw error;
    }
    return { address: options.listen, drainClients, close, [Symbol.asyncDispose]: close };
  }
  const bound = await bind(server, options.listen, options.security?.server);
  const known = advertised ?? (WILDCARDS.has(bound.host) ? undefined : bound.text);
  ownAddress = (authority) => known ?? authority;
  return { address: bound.text, drainClients, close, [Symbol.asyncDispose]: close };
}

interface ServedNode extends Pick<GrpcServer, "drainClients" | "close"> {
  /** One server for each of the listeners, or a single one for all callers. */
  readonly servers: readonly Http2Port[];
  /** The first of `servers`. */
  readonly server: Http2Port;
}

/** Sets up all of a node's services on a server that is not listening yet. */
export function serveNode(options: ServingOptions, ownAddress: OwnAddress): ServedNode {
  const limits: GrpcLimits = { ...GRPC_LIMITS, ...options.ports?.settings, ...options.limits };
  const nowMs = (): number => realTime.nowMs();
  const ports = options.ports ?? nodePorts(limits, silentLogger, nowMs);
  const { metrics, answers } = ports;
  const onBug = options.onBug ?? warnOfBug;
  const { clusterId } = options.node.identity;
  const logins = new ActiveLogins(() => options.node.auth.state, options.loginRecord);
  const tokens = { clusterId, nowMs: () => realTime.wallMs(), logins };
  const callers = options.callers ?? new Callers(tokens);
  const attempts = options.attempts ?? new Attempts(nowMs);
  const tokenLifetimeMs = options.tokenLifetimeMs ?? TOKEN_LIFETIME_MS;
  const { node, admin, instances, founding, checkArrival } = options;
  const member = new MemberServices({
    ...{ node, admin, instances, founding, checkArrival },
    clock: nodeClock,
    limits,
    ownAddress,
    onBug,
    watchMetrics: metrics,
    onTooMany: ports.events.tooManyOpen,
    answers,
    secret: options.security?.secret,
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
  const services = {
    own: forClients.map((service) => relay.serving(service)),
    other: (other?.services ?? []).map((service) => ofCluster(clusterId, service)),
    raft: options.peers === undefined ? [] : peerServices(options.peers, snapshotSource(options)),
  };
  const userNamed = (name: string) => new CertificateCaller(name, () => node.auth.state, tokens);
  const setup = { limits, ports, services, http: other?.http, callers, userNamed, onBug };
  const servers = portServers(setup, options.listeners ?? [undefined]);
  const unsubscribe = announceMembers(node, servers);
  let closed: Promise<void> | undefined;
  const close = (): Promise<void> => {
    if (closed === undefined) {
      unsubscribe();
      logins.close();
      member.close();
      closed = onAll(servers, (server) => server.close(options.drainTimeoutMs ?? 5_000)).then(() =>
        relay.close(),
      );
    }
    return closed;
  };
  let drained: Promise<void> | undefined;
  const drainClients = (timeoutMs: number): Promise<void> => {
    // GOAWAY comes first, so that clients do not reopen their streams on the same connection.
    logins.close();
    drained ??= closed ?? onAll(servers, (server) => server.drainClients(timeoutMs));
    member.close();
    return drained;
  };
  return { server: servers[0]!, servers, drainClients, close };
}

async function onAll(servers: readonly Http2Port[], act: (server: Http2Port) => Promise<void>) {
  await Promise.all(servers.map(act));
}

/** Tells connected clients of each membership change, until the returned function is called. */
function announceMembers({ membership }: LocalNode, servers: readonly Http2Port[]): () => void {
  return membership.subscribe(() => {
    for (const server of servers) server.announceMembers();
  });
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

function warnOfBug(error: unknown, method: string): void {
  process.emitWarning(error instanceof Error ? error : String(error), {
    code: "D_ENGINE_BUG",
    detail: `while serving ${method}`,
  });
}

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
