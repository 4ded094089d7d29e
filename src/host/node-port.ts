import { isIP } from "node:net";
import { EngineError } from "../base/errors.ts";
import { type Logger, silentLogger } from "../base/ports/logger.ts";
import { realTime } from "../base/timing/real-time.ts";
import type { ConsoleLevel } from "../console/api-types.ts";
import { Console } from "../console/console.ts";
import { nodeJobMetrics } from "../console/metrics/node-job-metrics.ts";
import type { EtcdApi, EtcdLimits, EtcdSetup } from "../etcd/index.ts";
import { openLoginFile } from "../member/server/auth/login-file.ts";
import { addressInPattern, isClusterPattern } from "../member/server/bootstrap/cluster-pattern.ts";
import { parseInitialCluster } from "../member/server/bootstrap/initial-cluster.ts";
import { type OwnMember, ownNodeId } from "../member/server/bootstrap/own-member.ts";
import { AdminServer } from "../member/server/observability/admin-server.ts";
import { type GrpcServer, startGrpcServer } from "../member/server/services/grpc-server.ts";
import { ENGINE_DEFAULTS } from "../member/server/settings/options.ts";
import type { StartSurroundings } from "../member/server/settings/start-hooks.ts";
import type { StartedKvNode } from "../member/server/started-kv-node.ts";
import { streamLimitsByMemory } from "../member/server/wire/limits.ts";
import { usableListenAddress } from "../member/server/wire/listen-address.ts";
import type { Listener } from "../member/server/wire/listeners.ts";
import { parseHostPort } from "../wire/rpc/endpoints.ts";

/** A node's network settings. */
export interface PortConfig {
  /**
   * The `host:port` to listen on for clients and peers; port 0 picks a free port. The host `[::]`
   * means all interfaces, IPv4 and IPv6, and also works where IPv6 is disabled.
   * @defaultValue none for a single embedded engine; otherwise its address in `initialCluster`, or
   *   that port on all interfaces if `initialCluster` is a pattern of host names
   */
  readonly listen?: string | undefined;
  /**
   * The `host:port` that clients and peers use to reach this node.
   * @defaultValue its address in `initialCluster`, otherwise its listen address
   */
  readonly advertise?: string | undefined;
  /**
   * The `host:port` of the admin HTTP port, which serves `/health`, `/primary`, `/replica` and
   * `/metrics` without authentication. Port 0 picks a free port.
   * @defaultValue no admin port
   */
  readonly adminListen?: string | undefined;
  /**
   * What the web console at `adminListen` offers: `off` disables it; `status` shows members, lag
   * and charts; `readOnly` adds keys, locks and leases; `full` also allows changes. With
   * authentication enabled, users see only what they may read; without it, everyone sees
   * everything.
   * @defaultValue "status"
   */
  readonly console?: ConsoleLevel | undefined;
  /**
   * Whether the port also serves the etcd v3 API. Use the same value on all members. It raises the
   * default limits for key size, value size and history, and those for open calls and watches to
   * what fits in memory.
   * @defaultValue false
   */
  readonly etcd?: boolean | undefined;
  /**
   * Maximum operations in each list of a transaction sent through the etcd API, like etcd's
   * `--max-txn-ops`. It raises the default of `txnOperationsMax` as needed.
   * @defaultValue `txnOperationsMax` if that is set, otherwise 128
   */
  readonly etcdTxnOpsMax?: number | undefined;
  /**
   * Maximum size in bytes of a write sent through the etcd API, like etcd's `--max-request-bytes`.
   * It raises the defaults of `valueBytesMax`, `requestBytesMax` and `segmentBytes` as needed.
   * @defaultValue 1572864 (1.5 MiB), or more if `valueBytesMax` or `requestBytesMax` is raised
   */
  readonly etcdRequestBytesMax?: number | undefined;
}

/** Extra configuration from `d-engine etcd serve`. @internal */
export interface AsEtcd {
  /** They replace the port at `listen`. */
  readonly listeners: readonly Listener[];
  readonly corsOrigins: readonly string[];
  readonly tokenLifetimeMs: number;
  readonly node: Pick<StartSurroundings, "profile" | "tlsUse" | "quotaBytes">;
}

/** The etcd API's pages by path. `openPort` fills it in for the admin port, which opens earlier. */
export type EtcdPages = Partial<EtcdApi["pages"]>;

interface Surroundings extends PortConfig, OwnMember {
  readonly join?: readonly string[] | string | undefined;
}

/** A node's listen address, if any, and the address to store in a new data directory. */
export interface ResolvedPort {
  readonly nodeId: number;
  readonly listen: string | undefined;
  readonly address: string;
  /** The address at which others reach the node, or `undefined` if it has none. */
  readonly reachedAt: string | undefined;
  /** The address advertised to clients; `undefined` means the listen address. */
  readonly advertise: string | undefined;
}

/**
 * Derives missing addresses: a cluster member listens on its configured address, and a listening
 * node advertises its listen address.
 *
 * @throws EngineError `INVALID_ADDRESS` or `INVALID_REQUEST` if a value cannot be parsed
 */
export function resolvePort(config: Surroundings): ResolvedPort {
  const { advertise, initialCluster } = config;
  const nodeId = ownNodeId(config);
  const cluster =
    typeof initialCluster === "string" ? parseInitialCluster(initialCluster) : initialCluster;
  if (typeof initialCluster === "string" && isClusterPattern(initialCluster)) {
    return portInPattern(config, nodeId, initialCluster);
  }
  const own = cluster?.[nodeId];
  const listen = config.listen ?? own;
  if (config.join !== undefined) checkReachable(listen, advertise);
  const known = { nodeId, listen, advertise };
  const advertised = advertise === undefined ? own : parseHostPort(advertise).text;
  if (advertised !== undefined)
    return { ...known, address: advertised, reachedAt: listen && advertised };
  if (listen === undefined) {
    return { ...known, address: ENGINE_DEFAULTS.address, reachedAt: undefined };
  }
  const { port, text } = parseHostPort(listen, { portMin: 0 });
  const address = port === 0 ? ENGINE_DEFAULTS.address : text;
  return { ...known, address, reachedAt: isDialable(listen) ? text : undefined };
}

/** Whether a listen address can be dialed, that is, has no wildcard host or port 0. */
function isDialable(listen: string): boolean {
  return !/(^0\.0\.0\.0:|^\[::\]:|:0$)/.test(listen);
}

/**
 * Resolves addresses when `initialCluster` is a pattern. There are then no per-machine settings,
 * and the node's host name may resolve to 127.0.1.1 locally or may not resolve yet, so the node
 * listens on all interfaces. It advertises its address from the pattern, which is extrapolated for
 * nodes added later.
 */
function portInPattern(config: Surroundings, nodeId: number, pattern: string): ResolvedPort {
  const own = addressInPattern(pattern, nodeId);
  const { host, port, text } = parseHostPort(config.advertise ?? own);
  const isLocal = isIP(host) !== 0 || host.toLowerCase() === "localhost";
  const listen = config.listen ?? (isLocal ? text : `[::]:${port}`);
  const address = config.advertise === undefined ? own : text;
  return { nodeId, listen, address, reachedAt: text, advertise: text };
}

/** The cluster dials a joining node, so that node needs a dialable address. */
function checkReachable(listen: string | undefined, advertise: string | undefined): void {
  const known = listen !== undefined && isDialable(listen);
  if (listen !== undefined && (known || advertise !== undefined)) return;
  const given = listen === undefined ? "it is not listening" : `${listen} cannot be dialed`;
  throw new EngineError(
    "INVALID_REQUEST",
    `a joining node must be reachable by the cluster, but ${given}; set listen to a ` +
      "specific host and port, and set advertise if others reach the node at a different " +
      "address",
  );
}

/** Opens the admin port, including the console, if `adminListen` is set. */
export async function openAdminPort(
  started: StartedKvNode,
  {
    adminListen,
    console: level = CONSOLE_DEFAULT,
    etcdPages,
  }: PortConfig & { readonly etcdPages?: EtcdPages },
  clientsNeedTls: boolean,
  logger: Logger = silentLogger,
): Promise<AdminServer | undefined> {
  if (adminListen === undefined) return undefined;
  const listen = usableListenAddress(adminListen);
  const site = await Console.open({ started, level, listen, clientsNeedTls, logger });
  try {
    return await AdminServer.start({
      started,
      listen,
      site,
      otherPages: etcdPages,
      gauges: nodeJobMetrics(started, logger),
      nowMs: realTime.nowMs,
      onBug: (error, path) =>
        logger.error(`request for ${path} failed because of a bug in d-engine`, { error }),
    });
  } catch (error) {
    site?.close();
    throw error;
  }
}

/** The default console level, which reveals no more than the unauthenticated `/metrics`. */
export const CONSOLE_DEFAULT: ConsoleLevel = "status";

interface PortApis {
  readonly advertise: string | undefined;
  readonly etcd: EtcdLimits | undefined;
  readonly etcdPages?: EtcdPages;
  readonly asEtcd?: AsEtcd | undefined;
}

/** Starts listening for clients and peers on behalf of a running node. */
export async function openPort(
  started: StartedKvNode,
  listen: string,
  { advertise, etcd, etcdPages = {}, asEtcd }: PortApis,
  logger: Logger | undefined,
  snapshotBytesPerSecond: number,
): Promise<GrpcServer> {
  const { node, attempts, peers, security, instances, founding, ports, profileOf } = started;
  const isSecure = security.clientTls !== undefined;
  const cors = asEtcd && { corsOrigins: asEtcd.corsOrigins };
  // Load the etcd API only if it is enabled.
  const other =
    etcd && (await etcdOver({ node, isSecure, limits: etcd, profileOf, ...cors }, etcdPages));
  return await startGrpcServer({
    node,
    attempts,
    peers,
    security,
    ports,
    admin: node.driver,
    snapshotBytesPerSecond,
    instances,
    founding,
    other,
    loginRecord:
      etcd && started.directory && (await openLoginFile(started.directory, started.logger)),
    listen,
    // etcd has no limit, and each of its clients keeps a stream open to renew its leases.
    ...(etcd && { limits: streamLimitsByMemory() }),
    ...(asEtcd && { listeners: asEtcd.listeners, tokenLifetimeMs: asEtcd.tokenLifetimeMs }),
    ...(advertise === undefined ? {} : { advertise }),
    onBug: (error, method) =>
      logger?.error(`call to ${method} failed because of a bug in d-engine`, { error }),
  });
}

async function etcdOver(
  node: Pick<EtcdSetup, "node" | "isSecure" | "limits" | "profileOf" | "corsOrigins">,
  pages: EtcdPages,
): Promise<(member: Omit<EtcdSetup, keyof typeof node>) => EtcdApi> {
  const { etcdApi } = await import("../etcd/index.ts");
  return (member) => {
    const api = etcdApi({ ...node, ...member });
    Object.assign(pages, api.pages);
    return api;
  };
}
