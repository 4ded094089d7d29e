import { isIP } from "node:net";
import { EngineError } from "@d-engine/client";
import { Console, type ConsoleLevel } from "@d-engine/console";
import type { EtcdApi, EtcdSetup } from "@d-engine/etcd";
import { parseHostPort } from "@d-engine/rpc";
import {
  AdminServer,
  addressInPattern,
  ENGINE_DEFAULTS,
  type GrpcServer,
  isClusterPattern,
  type Logger,
  type OwnMember,
  ownNodeId,
  parseInitialCluster,
  type StartedKvNode,
  silentLogger,
  startGrpcServer,
} from "@d-engine/server";
import { usableListenAddress } from "@d-engine/server/internal";
import { loadEtcd } from "./load-etcd.js";

/** Where a node is reached. */
export interface PortConfig {
  /**
   * `host:port` to serve clients and peers at; port 0 lets the system choose. The host `[::]` means all
   * interfaces, IPv4 and IPv6, and also works where IPv6 is disabled.
   * @defaultValue none for an embedded engine that is alone; its own address among the initial
   *   cluster otherwise, and that port on all interfaces if the cluster is a pattern of host names
   */
  readonly listen?: string | undefined;
  /**
   * `host:port` that clients and peers are told for this node.
   * @defaultValue its address in the initial cluster, otherwise where it listens
   */
  readonly advertise?: string | undefined;
  /**
   * `host:port` to answer operators at, over HTTP: `/health`, `/primary`, `/replica`, `/metrics`.
   * Nobody has to log in there; port 0 lets the system choose.
   * @defaultValue nowhere
   */
  readonly adminListen?: string | undefined;
  /**
   * How much the web page at `adminListen` shows, and does: `off`, there is none; `status`, members,
   * lag and charts; `readOnly`, keys, locks and leases too; `full`, changes as well. Where the cluster
   * asks for users, everybody sees what their user may read; where it does not, everybody sees all.
   * @defaultValue "status"
   */
  readonly console?: ConsoleLevel | undefined;
  /**
   * Whether the port also speaks the API of etcd v3, for programs that know that. Set it on all members
   * alike. Larger values and transactions are allowed then, and more of the past is kept, unless you set
   * these limits.
   * @defaultValue false
   */
  readonly etcd?: boolean | undefined;
}

interface Surroundings extends PortConfig, OwnMember {
  readonly join?: readonly string[] | string | undefined;
}

/** What a node listens at, if at all, and the address that goes into a new data directory. */
export interface ResolvedPort {
  readonly nodeId: number;
  readonly listen: string | undefined;
  readonly address: string;
  /** Where others reach the node; `undefined` if it does not listen, or at no address that can be told. */
  readonly reachedAt: string | undefined;
  /** What clients are told; `undefined`: where it listens. */
  readonly advertise: string | undefined;
}

/**
 * Derives the one from the other: a member of a cluster listens where the others expect it, and a
 * node that listens is known by that address.
 *
 * @throws EngineError `INVALID_ADDRESS` or `INVALID_REQUEST` for what cannot be read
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
  const told = advertise === undefined ? own : parseHostPort(advertise).text;
  if (told !== undefined) return { ...known, address: told, reachedAt: listen && told };
  if (listen === undefined) {
    return { ...known, address: ENGINE_DEFAULTS.address, reachedAt: undefined };
  }
  const { port, text } = parseHostPort(listen, { portMin: 0 });
  const address = port === 0 ? ENGINE_DEFAULTS.address : text;
  return { ...known, address, reachedAt: canBeCalled(listen) ? text : undefined };
}

/** Whether an address to listen at is one to call, too. */
function canBeCalled(listen: string): boolean {
  return !/(^0\.0\.0\.0:|^\[::\]:|:0$)/.test(listen);
}

/**
 * A pattern comes without settings for each machine. Its host names may lead to 127.0.1.1 on the
 * machine itself, or to no address yet, so that the node listens on all interfaces. Others are told
 * its address in the pattern, which a node that was added later continues.
 */
function portInPattern(config: Surroundings, nodeId: number, pattern: string): ResolvedPort {
  const own = addressInPattern(pattern, nodeId);
  const { host, port, text } = parseHostPort(config.advertise ?? own);
  const isLocal = isIP(host) !== 0 || host.toLowerCase() === "localhost";
  const listen = config.listen ?? (isLocal ? text : `[::]:${port}`);
  const address = config.advertise === undefined ? own : text;
  return { nodeId, listen, address, reachedAt: text, advertise: text };
}

/** The cluster calls a node that joins, so it must listen at an address that can be told. */
function checkReachable(listen: string | undefined, advertise: string | undefined): void {
  const known = listen !== undefined && canBeCalled(listen);
  if (listen !== undefined && (known || advertise !== undefined)) return;
  const given = listen === undefined ? "it does not listen" : `${listen} is no address to call`;
  throw new EngineError(
    "INVALID_REQUEST",
    `a node that joins a cluster must be reached by it: ${given}; set listen to a host and port, ` +
      "and advertise where others reach it under another address",
  );
}

/** Opens the port for operators, if one is wanted, with the console behind it. */
export async function openAdminPort(
  started: StartedKvNode,
  { adminListen, console: level = CONSOLE_USUAL }: PortConfig,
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
      nowMs: () => performance.now(),
      onBug: (error, path) =>
        logger.error(`answering ${path} failed because of a bug in d-engine`, { error }),
    });
  } catch (error) {
    site?.close();
    throw error;
  }
}

/** What `/metrics` tells as well, to whoever asks. */
export const CONSOLE_USUAL: ConsoleLevel = "status";

/** Opens the port of a started node: clients and peers come in through it. */
export async function openPort(
  { node, attempts, peers, security, instances, founding, ports }: StartedKvNode,
  listen: string,
  { advertise, etcd = false }: PortConfig,
  logger: Logger | undefined,
  snapshotBytesPerSecond: number,
): Promise<GrpcServer> {
  const isSecure = security.clientTls !== undefined;
  // Not loaded by programs that have no use for it.
  const other = etcd ? await etcdOver({ node, isSecure }) : undefined;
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
    listen,
    ...(advertise === undefined ? {} : { advertise }),
    onBug: (error, method) =>
      logger?.error(`answering ${method} failed because of a bug in d-engine`, { error }),
  });
}

async function etcdOver(
  node: Pick<EtcdSetup, "node" | "isSecure">,
): Promise<(member: Omit<EtcdSetup, keyof typeof node>) => EtcdApi> {
  const { etcdApi } = await loadEtcd();
  return (member) => etcdApi({ ...node, ...member });
}

/** Limits that programs written for etcd count on. What is set stands. */
export const ETCD_LIMITS = Object.freeze({
  valueBytesMax: 1.5 * 1024 * 1024,
  // Its own limit is another, which its services look at.
  txnOperationsMax: 10_000,
  // Kubernetes reads up to ten minutes of the past.
  historyEventsMax: 1_000_000,
  historyBytesMax: 512 * 1024 * 1024,
});
