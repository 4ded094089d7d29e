import { crc32 } from "node:zlib";
import {
  type Clock,
  type Logger,
  type NodeId,
  type NodeIdentity,
  type OpenedStorage,
  type Random,
  type RecoveryProgress,
  type StateMachine,
  type StorageEngine,
  silentLogger,
} from "@d-engine/core";
import type { MemorySize } from "@d-engine/kv";
import {
  type GivenAddress,
  greeter,
  type Joined,
  joinCluster,
  LeaseFeed,
  type Member,
  type StampSource,
  startMember,
} from "@d-engine/node";
import type { DamageReporter, LogTap } from "@d-engine/node/internal";
import { type FileSystem, nodeClock } from "@d-engine/storage";
import type { DirectoryClaim } from "@d-engine/storage/internal";
import { bootstrapIdentity, randomId } from "./bootstrap/initial-cluster.js";
import type { Listening } from "./join/directory-fit.js";
import { beginsEmpty, pullFirstSnapshot } from "./join/first-snapshot.js";
import { rejoinInitialMember } from "./join/rejoin-initial-member.js";
import { replaceEmptyDirectory } from "./join/replace-directory.js";
import { Diagnostics } from "./observability/diagnostics.js";
import { PeerTransport } from "./peers/peer-transport.js";
import { ProcessRef } from "./process-ref.js";
import { removeScratch } from "./repair/remove-scratch.js";
import { handshakeProblem, loggingHandshakes } from "./security/handshake-log.js";
import { NodeSecurity, type TlsUse } from "./security/node-security.js";
import type { JoinSettings, ResolvedSettings } from "./settings/options.js";
import { dialer, dialNowhere } from "./wire/dial.js";
import { messageSizes } from "./wire/message-sizes.js";

/** The `Random` implementation for production, backed by `Math.random`. */
const systemRandom: Random = Object.freeze({ next: () => Math.random() });

/** Optional logger, progress callback and abort signal for starting a node. */
export interface StartHooks {
  /**
   * Receives the node's log lines, and the failures of this process's jobs and schedules. Pass
   * `console`, or a logger of pino or winston.
   * @defaultValue no logging
   */
  readonly logger?: Logger | undefined;
  /**
   * Called several times a second while a long log is read and replayed. A member also reports a
   * large snapshot from its leader, which may arrive after the start.
   */
  readonly onProgress?: ((progress: RecoveryProgress) => void) | undefined;
  /** Aborts startup, which rejects with the signal's reason. Ignored once the node is up. */
  readonly signal?: AbortSignal | undefined;
}

/** Startup options supplied by the program that runs the node. */
export interface StartSurroundings extends StartHooks {
  /**
   * The `host:port` at which peers and clients reach this node.
   * @defaultValue none; the node is not listening, or its address is unknown
   */
  readonly reachedAt?: string | undefined;
  /** @defaultValue "configured" @internal */
  readonly listening?: Listening | undefined;
  /** @internal */
  readonly claim?: DirectoryClaim | undefined;
  /** @deprecated Ignored, because no other thread holds a copy of the data. @internal */
  readonly storeCopies?: number | undefined;
  /** Text about this node that every member records, such as its name and URLs. @internal */
  readonly profile?: string | undefined;
  /** Set if the certificate in the settings is only used to call other members. @internal */
  readonly tlsUse?: TlsUse | undefined;
  /** A quota for a store on disk. If `storeBytesMax` is set too, the smaller applies. @internal */
  readonly quotaBytes?: number | undefined;
}

export interface StartNodeSetup<Result> extends StartSurroundings {
  readonly storage: StorageEngine;
  readonly stateMachine: StateMachine<Result>;
  readonly settings: ResolvedSettings;
  /** The timestamp source, for a state machine whose commands carry the cluster time. */
  readonly stamps?: StampSource | undefined;
  /** @internal */
  readonly logTap?: LogTap | undefined;
  /** @internal */
  readonly damageReporter?: DamageReporter | undefined;
  /** Whether the state machine keeps its data in page files. @internal */
  readonly usesPages?: boolean | undefined;
  /** Whether no process of an older release shares the directory. @internal */
  readonly mayConvert?: (() => Promise<boolean>) | undefined;
  /** The clock of the node and its embedded clients. @internal */
  readonly clock?: Clock | undefined;
  /** Returns a command that this node logs before any write whenever it becomes the leader. */
  readonly openingCommand?: ((identity: NodeIdentity) => Uint8Array | undefined) | undefined;
  /** The store's quota, which is announced to the other members. */
  readonly room?: MemorySize | undefined;
  /** Whether authentication is enabled in the applied state. @defaultValue always disabled */
  readonly isAuthEnabled?: (() => boolean) | undefined;
  /**
   * Returns the instance id to join a cluster with. It must survive a crash during the join.
   * @defaultValue a new random id at each startup
   */
  readonly joinInstanceId?: (() => Promise<string>) | undefined;
  /** The data directory's absolute path. Lets an initial member that lost its data rejoin. */
  readonly directory?: string | undefined;
  /** A file system bound to `directory`. @defaultValue access by path */
  readonly fileSystem?: FileSystem | undefined;
}

/** A running node. Pass `peers` to its gRPC server so that other members can reach it. */
export interface StartedNode<Result> extends Member<Result, PeerTransport> {
  /** The TLS configuration and cluster secret for the node's connections. */
  readonly security: NodeSecurity;
  readonly diagnostics: Diagnostics;
  readonly lease: LeaseFeed;
}

/** Starts a node with the real clock and network, on any storage engine and state machine. */
export async function startNode<Result>(
  setup: StartNodeSetup<Result>,
): Promise<StartedNode<Result>> {
  const { settings, signal } = setup;
  const logger = setup.logger ?? silentLogger;
  signal?.throwIfAborted();
  if (settings.ports.grpcFraming === "library") {
    logger.warn(
      'grpc_framing = "library" has no effect: d-engine always uses its own gRPC stack. Remove the setting.',
    );
  }
  const security = await NodeSecurity.open(settings.security, logger, setup.tlsUse);
  try {
    return await startSecured(setup, security, logger);
  } catch (error) {
    security.close();
    throw error;
  }
}

async function startSecured<Result>(
  setup: StartNodeSetup<Result>,
  security: NodeSecurity,
  logger: Logger,
): Promise<StartedNode<Result>> {
  const { settings, onProgress, signal } = setup;
  // Nothing else keeps the process alive between attempts to join or to pull a snapshot.
  const storage = await new ProcessRef().during(openStorage(setup, security, logger));
  const { raft, driver: options, storage: files, ports } = settings;
  const sizes = messageSizes({ ...raft, ...options, ...files, ...ports });
  const { appendBytesMax, snapshotChunkBytes, peerQueueBytesMax } = sizes;
  const diagnostics = new Diagnostics(storage.identity);
  const lease = new LeaseFeed();
  const isTemporary = setup.claim?.onYield !== undefined;
  const outbound = outboundOptions(security);
  const member = await startMember({
    storage,
    stateMachine: setup.stateMachine,
    stamps: setup.stamps,
    openingCommand: () => setup.openingCommand?.(storage.identity),
    connect: (parts) =>
      new PeerTransport({
        ...parts,
        ...(isTemporary ? { ...outbound, dial: dialNowhere(outbound.dial) } : outbound),
        logger,
        nowMs: () => nodeClock.nowMs(),
        random: () => systemRandom.next(),
        electionTimeoutMs: raft.electionTimeoutMs,
        peerQueueBytesMax,
      }),
    clock: setup.clock ?? nodeClock,
    cpuMs: processCpuMs,
    random: systemRandom,
    crc32,
    raftOptions: { ...raft, appendBytesMax },
    options: { ...options, snapshotChunkBytes },
    limits: { ...settings.limits, ...files, ...ports },
    skipsMaintenance: isTemporary,
    greet: isTemporary ? undefined : greeter(joinTransport(security).connect),
    secret: security.secret,
    isAuthEnabled: setup.isAuthEnabled,
    room: setup.room,
    place: ownPlace(setup),
    addresses: givenAddresses(settings),
    foundWithout: settings.foundWithout,
    replaceAfterMs: settings.replaceAfterMs,
    logger,
    observer: diagnostics,
    logTap: setup.logTap,
    damageReporter: setup.damageReporter,
    mayConvert: setup.mayConvert,
    lease,
    onProgress,
    signal,
  });
  diagnostics.follow(member.driver);
  void member.driver.closed.then(() => security.close());
  return { ...member, security, diagnostics, lease };
}

function ownPlace<Result>({ reachedAt: address, settings, profile }: StartNodeSetup<Result>) {
  if (address === undefined) return undefined;
  return { address, zone: settings.zone, ...(profile === undefined ? {} : { profile }) };
}

/** Returns the addresses of the other members according to the settings. */
export function givenAddresses({
  nodeId: self,
  initialCluster,
  join,
}: ResolvedSettings): readonly GivenAddress[] {
  if (initialCluster === undefined) return (join?.endpoints ?? []).map((address) => ({ address }));
  const first = Object.entries(initialCluster).map(([id, address]) => {
    return { id: Number(id) as NodeId, address };
  });
  return first.filter(({ id }) => id !== self);
}

/** Opens the storage. If it is new, first bootstraps or joins a cluster. */
async function openStorage<Result>(
  setup: StartNodeSetup<Result>,
  security: NodeSecurity,
  logger: Logger,
): Promise<OpenedStorage> {
  const { settings, signal, onProgress } = setup;
  const { join } = settings;
  let isNew = false;
  let joined: Joined | undefined;
  const openOptions = {
    createIdentity: async () => {
      isNew = true;
      if (join === undefined) return bootstrapIdentity(settings);
      joined = await askToJoin(setup, join, security, logger);
      return joined.identity;
    },
    onNotice: (notice: string) => logger.warn(notice),
    usesPages: setup.usesPages,
    ...(setup.onProgress === undefined ? {} : { onProgress: setup.onProgress }),
  };
  const found = await setup.storage.open(openOptions);
  if (!isNew) await removeScratch(setup, logger);
  if (setup.claim?.onYield !== undefined) return found;
  const rejoined = await rejoinIfEmpty(setup, found, security, logger);
  const storage = rejoined === undefined ? found : await setup.storage.open(openOptions);
  // After a crash mid-join, we do not know whether the leader has a snapshot, so request one; the
  // leader creates it if needed.
  const known: Joined | undefined = rejoined ?? joined;
  const wanted = beginsEmpty(storage) && (known === undefined || known.hasSnapshot);
  if ((join === undefined && rejoined === undefined) || !wanted) return storage;
  const endpoints = [...(known === undefined ? [] : [known.leader]), ...(join?.endpoints ?? [])];
  const first = { storage, endpoints, crc32, logger, signal, ...outboundOptions(security) };
  let pulled = false;
  try {
    pulled = await pullFirstSnapshot({ ...first, state: setup.stateMachine.paged, onProgress });
  } catch (error) {
    await storage.close();
    throw error;
  }
  if (!pulled) return storage;
  await storage.close();
  return await setup.storage.open(openOptions);
}

/**
 * Lets an initial member whose log is empty rejoin its cluster. On success, closes the storage and
 * replaces its directory.
 */
async function rejoinIfEmpty<Result>(
  { settings, directory, fileSystem, usesPages, signal }: StartNodeSetup<Result>,
  storage: OpenedStorage,
  security: NodeSecurity,
  logger: Logger,
): Promise<Joined | undefined> {
  if (directory === undefined) return undefined;
  const { address } = settings;
  const mayReplace = settings.replaceAfterMs > 0;
  const addresses = givenAddresses(settings);
  const outbound = { ...outboundOptions(security), logger, signal };
  let rejoined: Joined | undefined;
  try {
    const known = { directory, fileSystem, address, addresses, mayReplace };
    rejoined = await rejoinInitialMember(storage, { ...known, ...outbound });
  } catch (error) {
    await storage.close();
    throw error;
  }
  if (rejoined === undefined) return undefined;
  await storage.close();
  await replaceEmptyDirectory({ directory, fileSystem, usesPages }, rejoined.identity, settings);
  return rejoined;
}

export async function askToJoin(
  {
    settings,
    joinInstanceId,
    signal,
  }: Pick<StartNodeSetup<unknown>, "settings" | "joinInstanceId" | "signal">,
  { endpoints, joinAs, timeoutMs }: JoinSettings,
  security: NodeSecurity,
  logger: Logger,
): Promise<Joined> {
  const { nodeId, address } = settings;
  const instanceId = await (joinInstanceId?.() ?? randomId());
  const hasLostDirectory = settings.replaceAfterMs > 0;
  const who = { nodeId, address, joinAs, instanceId, hasLostDirectory };
  const ports = { clock: nodeClock, logger, signal, ...joinTransport(security) };
  // Nothing else keeps the process alive between attempts.
  return await new ProcessRef().during(joinCluster({ ...who, endpoints, timeoutMs, ...ports }));
}

/** Returns the dialer and cluster secret for connections to other nodes. */
function outboundOptions(security: NodeSecurity) {
  const { secret, handshakeWarnings } = security;
  const dial = dialer(security);
  if (security.tlsFor() === undefined) return { dial, secret };
  return { dial: loggingHandshakes(dial, handshakeWarnings), secret, handshakeProblem };
}

/** Returns the connect function and cluster secret for a node that is not a member yet. */
export function joinTransport(security: NodeSecurity) {
  const { dial, secret } = outboundOptions(security);
  return { connect: (address: string) => dial(address, { kind: "join" }), secret };
}

function processCpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}
