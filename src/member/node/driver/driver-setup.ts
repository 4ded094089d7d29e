import type { LogId, NodeId } from "../../../base/ids.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { Logger } from "../../../base/ports/logger.ts";
import type { Random } from "../../../base/ports/random.ts";
import type { Entry } from "../../../raft/entry.ts";
import type { RaftOptions } from "../../../raft/options.ts";
import type { StateMachine } from "../../../raft/ports/state-machine.ts";
import type { OpenedStorage, RecoveryProgress } from "../../../raft/ports/storage-engine.ts";
import type { Transport } from "../../../raft/ports/transport.ts";
import { RaftNode } from "../../../raft/raft-node.ts";
import type { StampSource } from "./cluster-time.ts";
import type { LogTap } from "./log-tap.ts";
import type { AlarmState } from "./membership/alarm-log.ts";
import type { BootstrapGate } from "./membership/bootstrap-gate.ts";
import type { AnnouncedPlaces, PlaceRecords } from "./membership/member-addresses.ts";
import { NO_RESERVED_IDS, promotionOf, type ReservedIds } from "./membership/reserved-ids.ts";
import type { DriverObserver } from "./observer.ts";
import type { ResolvedDriverOptions } from "./options.ts";
import type { LeaseFeed } from "./reads/lease-feed.ts";
import type { Recovered } from "./recovery/recovery.ts";
import type { CommandLimit } from "./writes/command-size.ts";

/** How the program around a node reports damage. @internal */
export interface DamageReporter {
  /** The command line that inspects this node's directory. */
  readonly repairCommand: string;
  /** Called for the first finding, and at each start while there is damage. */
  found(report: string): void;
  /** Called when damage stops the node, before it releases the directory. */
  stopping(report: string): void;
}

/** The dependencies and settings of a driver. */
export interface DriverSetup<Result> {
  /** Owned by the driver once `start` is called, even if `start` fails. */
  readonly storage: OpenedStorage;
  readonly stateMachine: StateMachine<Result>;
  /** Set if the state machine's commands carry cluster-time timestamps. */
  readonly stamps?: StampSource | undefined;
  readonly transport: Transport;
  /**
   * Recorded addresses of members whose address changed after they were added. @defaultValue none
   */
  readonly places?: PlaceRecords | undefined;
  /** The node IDs that the cluster has handed out. @defaultValue none */
  readonly reservations?: ReservedIds | undefined;
  /** The alarms that operators have raised. @defaultValue none @internal */
  readonly alarms?: AlarmState | undefined;
  /** Addresses that members have announced but that are not recorded yet. @defaultValue none */
  readonly announcedPlaces?: AnnouncedPlaces | undefined;
  /** @defaultValue the node participates in the cluster immediately */
  readonly takingPart?: BootstrapGate | undefined;
  /** Called with the unapplied entries found by recovery, and with every appended entry. */
  readonly onLogged?: ((entries: readonly Entry[]) => void) | undefined;
  /** Returns a command for a new leader to log right after its noop. @defaultValue none */
  readonly firstCommandOf?: ((noop: LogId) => Uint8Array | undefined) | undefined;
  /**
   * Returns a command for the state machine that a new leader logs before any proposal. The state
   * machine may lag behind the log, so the command must be harmless if repeated.
   * @defaultValue none
   */
  readonly openingCommand?: (() => Uint8Array | undefined) | undefined;
  readonly clock: Clock;
  /** Process CPU time in milliseconds, to distinguish a busy event loop from a starved process. */
  readonly cpuMs?: (() => number) | undefined;
  readonly random: Random;
  readonly raftOptions: RaftOptions;
  readonly options: ResolvedDriverOptions;
  /**
   * Maximum command size in bytes. A command must fit in a log segment and in one request to a
   * follower.
   * @defaultValue unlimited
   */
  readonly commandBytesMax?: number | undefined;
  /** Returns a further limit that follows the members' settings. @internal */
  readonly commandLimit?: (() => CommandLimit) | undefined;
  /**
   * Disables history compaction, log purging and snapshots. Use it for a node that is started
   * without the settings of the application that owns the store. Leases still expire.
   * @defaultValue false
   */
  readonly skipsMaintenance?: boolean | undefined;
  /** Called when a follower's log is missing entries that it had acknowledged. */
  readonly onLostLog?: ((peer: NodeId) => void) | undefined;
  /** Called periodically during a long period without contact from a leader. */
  readonly onLeaderSilence?: (() => void) | undefined;
  readonly logger?: Logger | undefined;
  readonly observer?: DriverObserver | undefined;
  readonly lease?: LeaseFeed | undefined;
  /** @internal */
  readonly logTap?: LogTap | undefined;
  /** @internal */
  readonly damageReporter?: DamageReporter | undefined;
  readonly onProgress?: ((progress: RecoveryProgress) => void) | undefined;
  /** Aborts startup. `start` rejects with the abort reason. */
  readonly signal?: AbortSignal | undefined;
}

/** Creates the Raft core from the recovered state. */
export function nodeOf<Result>(setup: DriverSetup<Result>, recovered: Recovered): RaftNode {
  const {
    storage,
    raftOptions: options,
    clock,
    random,
    places,
    reservations = NO_RESERVED_IDS,
  } = setup;
  return new RaftNode({
    ...recovered,
    id: storage.identity.nodeId,
    joinedAt: storage.identity.joinedAt,
    options,
    nowMs: clock.nowMs(),
    random,
    zoneOf: (id) => places?.placeOf(id)?.zone || undefined,
    movedTo: (id) => places?.placeOf(id)?.address,
    promotionOf: (id) => promotionOf(reservations, id),
    firstCommandOf: setup.firstCommandOf,
    openingCommand: setup.openingCommand,
    nonce: Math.floor(random.next() * Number.MAX_SAFE_INTEGER),
  });
}
