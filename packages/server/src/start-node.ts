import { crc32 } from "node:zlib";
import {
  type Logger,
  type NodeId,
  type OpenedStorage,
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
import { type FileSystem, nodeClock } from "@d-engine/storage";
import type { DirectoryClaim } from "@d-engine/storage/internal";
import { bootstrapIdentity, randomId } from "./bootstrap/initial-cluster.js";
import { settingsThatDisagree } from "./bootstrap/stored-identity.js";
import { findFirstPlace } from "./join/first-place.js";
import { beginsEmpty, pullFirstSnapshot } from "./join/first-snapshot.js";
import { replaceEmptyDirectory } from "./join/replace-directory.js";
import { Diagnostics } from "./observability/diagnostics.js";
import type { JoinSettings, ResolvedSettings } from "./options.js";
import { PeerTransport } from "./peers/peer-transport.js";
import { ProcessRef } from "./process-ref.js";
import { loggingHandshakes } from "./security/handshake-log.js";
import { NodeSecurity } from "./security/node-security.js";
import { systemRandom } from "./system-random.js";
import { dialer, dialNowhere } from "./wire/dial.js";
import { messageSizes } from "./wire/message-sizes.js";

/** What a start may be given besides settings. */
export interface StartHooks {
  /** Where lines for people go. @defaultValue nowhere */
  readonly logger?: Logger | undefined;
  /** Told several times a second while a long log is read and replayed. */
  readonly onProgress?: ((progress: RecoveryProgress) => void) | undefined;
  /** Ends a start that is under way, which then rejects with its reason. No use afterwards. */
  readonly signal?: AbortSignal | undefined;
}

/** What the program around a node knows of it. */
export interface StartSurroundings extends StartHooks {
  /**
   * `host:port` at which other members and clients reach this node.
   * @defaultValue it cannot be called, or not at an address that is known
   */
  readonly reachedAt?: string | undefined;
  /** @internal */
  readonly claim?: DirectoryClaim | undefined;
  /**
   * How many threads of the process hold all data.
   * @internal
   */
  readonly storeCopies?: number | undefined;
}

export interface StartNodeSetup<Result> extends StartSurroundings {
  readonly storage: StorageEngine;
  readonly stateMachine: StateMachine<Result>;
  readonly settings: ResolvedSettings;
  /** Of a state machine whose commands are stamped (rule R15). */
  readonly stamps?: StampSource | undefined;
  /** What the store may take in memory, for the other members to know. */
  readonly room?: MemorySize | undefined;
  /** Whether the applied state requires users. @defaultValue the state machine has no users */
  readonly isAuthEnabled?: (() => boolean) | undefined;
  /**
   * The instance id of a directory that joins a cluster, the same after a crash on the way.
   * @defaultValue one that is drawn at each start
   */
  readonly joinInstanceId?: (() => Promise<string>) | undefined;
  /** Absolute path of the data directory, if there is one: a first member that lost its own can be given another. */
  readonly directory?: string | undefined;
  /** File access that is bound to that directory. @defaultValue access by path */
  readonly fileSystem?: FileSystem | undefined;
}

/** A running node, and the way its peers reach it: hand `peers` to the server of its port. */
export interface StartedNode<Result> extends Member<Result, PeerTransport> {
  /** What connections are made and taken with. */
  readonly security: NodeSecurity;
  readonly diagnostics: Diagnostics;
  readonly lease: LeaseFeed;
}

/** Starts a node on this process's clock and network, over any storage and state machine. */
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
  const security = await NodeSecurity.open(settings.security, logger);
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
  // Between two attempts to join, or to pull, nothing else keeps the process running.
  const storage = await new ProcessRef().during(openStorage(setup, security, logger));
  const { raft, driver: options, storage: files, ports } = settings;
  const sizes = messageSizes({ ...raft, ...options, ...files, ...ports });
  const { appendBytesMax, snapshotChunkBytes, commandBytesMax, peerQueueBytesMax } = sizes;
  const diagnostics = new Diagnostics(storage.identity);
  const lease = new LeaseFeed();
  const isTemporary = setup.claim?.onYield !== undefined;
  const ways = waysOut(security);
  const member = await startMember({
    storage,
    stateMachine: setup.stateMachine,
    stamps: setup.stamps,
    connect: (parts) =>
      new PeerTransport({
        ...parts,
        ...(isTemporary ? { ...ways, dial: dialNowhere(ways.dial) } : ways),
        logger,
        nowMs: () => nodeClock.nowMs(),
        random: () => systemRandom.next(),
        electionTimeoutMs: raft.electionTimeoutMs,
        peerQueueBytesMax,
      }),
    clock: nodeClock,
    cpuMs: processCpuMs,
    random: systemRandom,
    crc32,
    raftOptions: { ...raft, appendBytesMax },
    options: { ...options, snapshotChunkBytes },
    commandBytesMax,
    skipsMaintenance: isTemporary,
    greet: isTemporary ? undefined : greeter(waysToJoin(security).connect),
    secret: security.secret,
    isAuthEnabled: setup.isAuthEnabled,
    room: setup.room,
    place:
      setup.reachedAt === undefined ? undefined : { address: setup.reachedAt, zone: settings.zone },
    addresses: givenAddresses(settings),
    foundWithout: settings.foundWithout,
    replaceAfterMs: settings.replaceAfterMs,
    logger,
    observer: diagnostics,
    lease,
    onProgress,
    signal,
  });
  diagnostics.follow(member.driver);
  void member.driver.closed.then(() => security.close());
  return { ...member, security, diagnostics, lease };
}

/** Where the settings of this start say that other members are. */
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

/** Opens the storage, made for a node that founds a cluster or joins one if it is new. */
async function openStorage<Result>(
  setup: StartNodeSetup<Result>,
  security: NodeSecurity,
  logger: Logger,
): Promise<OpenedStorage> {
  const { settings, signal } = setup;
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
    ...(setup.onProgress === undefined ? {} : { onProgress: setup.onProgress }),
  };
  const found = await setup.storage.open(openOptions);
  if (!isNew) {
    for (const line of settingsThatDisagree(settings, found.identity)) logger.warn(line);
  }
  if (setup.claim?.onYield !== undefined) return found;
  const place = await takeFirstPlace(setup, found, security, logger);
  const storage = place === undefined ? found : await setup.storage.open(openOptions);
  // After a crash on the way nobody says whether there is a snapshot; the leader makes one then.
  const known: Joined | undefined = place ?? joined;
  const wanted = beginsEmpty(storage) && (known === undefined || known.hasSnapshot);
  if ((join === undefined && place === undefined) || !wanted) return storage;
  const endpoints = [...(known === undefined ? [] : [known.leader]), ...(join?.endpoints ?? [])];
  const first = { storage, endpoints, crc32, logger, signal, ...waysOut(security) };
  let pulled = false;
  try {
    pulled = await pullFirstSnapshot(first);
  } catch (error) {
    await storage.close();
    throw error;
  }
  if (!pulled) return storage;
  await storage.close();
  return await setup.storage.open(openOptions);
}

/** Resolves to how the node was taken in, with the storage closed and its directory replaced. */
async function takeFirstPlace<Result>(
  { settings, directory, fileSystem, signal }: StartNodeSetup<Result>,
  storage: OpenedStorage,
  security: NodeSecurity,
  logger: Logger,
): Promise<Joined | undefined> {
  if (directory === undefined) return undefined;
  const { address } = settings;
  const mayReplace = settings.replaceAfterMs > 0;
  const addresses = givenAddresses(settings);
  const ways = { ...waysOut(security), logger, signal };
  let place: Joined | undefined;
  try {
    const known = { directory, fileSystem, address, addresses, mayReplace };
    place = await findFirstPlace(storage, { ...known, ...ways });
  } catch (error) {
    await storage.close();
    throw error;
  }
  if (place === undefined) return undefined;
  await storage.close();
  await replaceEmptyDirectory({ directory, fileSystem }, place.identity, settings);
  return place;
}

async function askToJoin<Result>(
  { settings, joinInstanceId, signal }: StartNodeSetup<Result>,
  { endpoints, joinAs, timeoutMs }: JoinSettings,
  security: NodeSecurity,
  logger: Logger,
): Promise<Joined> {
  const { nodeId, address } = settings;
  const instanceId = await (joinInstanceId?.() ?? randomId());
  const hasLostDirectory = settings.replaceAfterMs > 0;
  const who = { nodeId, address, joinAs, instanceId, hasLostDirectory };
  const ports = { clock: nodeClock, logger, signal, ...waysToJoin(security) };
  // Between two attempts there is nothing else that would keep the process alive.
  return await new ProcessRef().during(joinCluster({ ...who, endpoints, timeoutMs, ...ports }));
}

/** How this node reaches others, and what both sides prove to know. */
function waysOut(security: NodeSecurity) {
  const { secret, handshakeWarnings } = security;
  const dial = dialer(security);
  if (security.tlsFor() === undefined) return { dial, secret };
  return { dial: loggingHandshakes(dial, handshakeWarnings), secret };
}

/** The same for a node that is no member yet. */
export function waysToJoin(security: NodeSecurity) {
  const { dial, secret } = waysOut(security);
  return { connect: (address: string) => dial(address, { kind: "join" }), secret };
}

function processCpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}
