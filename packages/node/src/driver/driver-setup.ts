import type { Logger } from "@d-engine/core";
import {
  type Clock,
  type Entry,
  type NodeId,
  type OpenedStorage,
  RaftNode,
  type RaftOptions,
  type Random,
  type RecoveryProgress,
  type StateMachine,
  type Transport,
} from "@d-engine/core";
import type { StampSource } from "./cluster-time.js";
import type { BootstrapGate } from "./membership/bootstrap-gate.js";
import type { AnnouncedPlaces, PlaceRecords } from "./membership/member-places.js";
import type { DriverObserver } from "./observer.js";
import type { DriverOptions } from "./options.js";
import type { LeaseFeed } from "./reads/lease-feed.js";
import type { Recovered } from "./recovery/recovery.js";

/** What a node runs on. */
export interface DriverSetup<Result> {
  /** Owned by the driver from the call of `start` on, also when that fails. */
  readonly storage: OpenedStorage;
  readonly stateMachine: StateMachine<Result>;
  /** Of a state machine whose commands are stamped with the time of the cluster (rule R15). */
  readonly stamps?: StampSource | undefined;
  readonly transport: Transport;
  /** Where members are that have moved since they were added. @defaultValue none has */
  readonly places?: PlaceRecords | undefined;
  /** What members say of it before that is recorded. @defaultValue nothing */
  readonly announcedPlaces?: AnnouncedPlaces | undefined;
  /** @defaultValue nothing keeps the node from taking part */
  readonly takingPart?: BootstrapGate | undefined;
  /** Told of the entries that recovery has found behind what is applied, and of all that are appended. */
  readonly onLogged?: ((entries: readonly Entry[]) => void) | undefined;
  readonly clock: Clock;
  /** CPU time of the process in milliseconds: tells a turn that works from a process that is kept waiting. */
  readonly cpuMs?: (() => number) | undefined;
  readonly random: Random;
  /** CRC-32 as zlib has it, as an unsigned number. */
  readonly crc32: (data: Uint8Array) => number;
  readonly raftOptions: RaftOptions;
  readonly options: DriverOptions;
  /**
   * Bytes of the largest command that is taken in: what fits into a segment of the log, and into a
   * request to a follower.
   * @defaultValue no bound
   */
  readonly commandBytesMax?: number | undefined;
  /**
   * Whether the node leaves history, log and snapshots as they are, because it does not have the settings
   * of the store's owner. Leases still expire.
   * @defaultValue false
   */
  readonly skipsMaintenance?: boolean | undefined;
  /** Told of a follower whose log lacks what it had acknowledged. */
  readonly onLostLog?: ((peer: NodeId) => void) | undefined;
  /** Told every now and then while no leader is heard for long. */
  readonly onLeaderSilence?: (() => void) | undefined;
  readonly logger?: Logger | undefined;
  readonly observer?: DriverObserver | undefined;
  readonly lease?: LeaseFeed | undefined;
  readonly onProgress?: ((progress: RecoveryProgress) => void) | undefined;
  /** Ends a start that is still under way; `start` rejects with its reason. */
  readonly signal?: AbortSignal | undefined;
}

/** The core of a node, as it goes on from what recovery found. */
export function nodeOf<Result>(setup: DriverSetup<Result>, recovered: Recovered): RaftNode {
  const { storage, raftOptions: options, clock, random, places } = setup;
  return new RaftNode({
    ...recovered,
    id: storage.identity.nodeId,
    joinedAt: storage.identity.joinedAt,
    options,
    nowMs: clock.nowMs(),
    random,
    zoneOf: (id) => places?.placeOf(id)?.zone || undefined,
    movedTo: (id) => places?.placeOf(id)?.address,
    nonce: Math.floor(random.next() * Number.MAX_SAFE_INTEGER),
  });
}
