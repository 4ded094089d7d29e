import type { NodeId } from "../../base/ids.ts";
import type { Clock } from "../../base/ports/clock.ts";
import { type Logger, silentLogger } from "../../base/ports/logger.ts";
import type { Random } from "../../base/ports/random.ts";
import type { StateMachine } from "../../raft/ports/state-machine.ts";
import type {
  NodeIdentity,
  OpenedStorage,
  StorageEngine,
} from "../../raft/ports/storage-engine.ts";
import type { MemorySize } from "../../store/kv/room/store-memory.ts";
import type { FileSystem } from "../../store/storage/file-system.ts";
import { nodeClock } from "../../store/storage/node/node-clock.ts";
import type { StampSource } from "../node/driver/cluster-time.ts";
import type { DamageReporter } from "../node/driver/driver-setup.ts";
import type { LogTap } from "../node/driver/log-tap.ts";
import { LeaseFeed } from "../node/driver/reads/lease-feed.ts";
import type { Joined } from "../node/joining/join-cluster.ts";
import { greeter } from "../node/members/greeter.ts";
import type { GivenAddress } from "../node/members/member-search.ts";
import { type Member, startMember } from "../node/members/start-member.ts";
import { bootstrapIdentity } from "./bootstrap/initial-cluster.ts";
import { askToJoin } from "./join/ask-to-join.ts";
import { beginsEmpty, pullFirstSnapshot } from "./join/first-snapshot.ts";
import { rejoinInitialMember } from "./join/rejoin-initial-member.ts";
import { replaceEmptyDirectory } from "./join/replace-directory.ts";
import { Diagnostics } from "./observability/diagnostics.ts";
import { PeerTransport } from "./peers/peer-transport.ts";
import { ProcessRef } from "./process-ref.ts";
import { removeScratch } from "./repair/remove-scratch.ts";
import { NodeSecurity } from "./security/node-security.ts";
import { joinTransport, outboundOptions } from "./security/outbound.ts";
import type { ResolvedSettings } from "./settings/options.ts";
import type { StartSurroundings } from "./settings/start-hooks.ts";
import { dialNowhere } from "./wire/dial.ts";
import { messageSizes } from "./wire/message-sizes.ts";

/** The `Random` implementation for production, backed by `Math.random`. */
const systemRandom: Random = Object.freeze({ next: () => Math.random() });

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
  const first = { storage, endpoints, logger, signal, ...outboundOptions(security) };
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

function processCpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}
