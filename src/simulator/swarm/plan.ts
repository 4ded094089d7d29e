import type { Consistency } from "../../client/api/client-types.ts";
import type { DriverOptions } from "../../member/node/driver/options.ts";
import type { CoordinationProfile } from "../coordination/profile.ts";
import type { NodeDiskProfile } from "../disk/node-disk.ts";
import type { NetworkProfile } from "../network/network-profile.ts";

/** A node id, or 0 for whichever node is the leader when the fault strikes. */
export type Target = number;

/** One injected fault. Times are in milliseconds of world time. */
export type Fault = { readonly atMs: number } & (
  | {
      readonly kind: "crash";
      readonly target: Target;
      readonly how: "process" | "power";
      readonly downMs: number;
      /** Delays the crash until this disk operation of a task, counting from 1. @internal */
      readonly during?: { readonly task: PageTask; readonly operation: number };
    }
  /** Crashes all nodes at the same moment. */
  | { readonly kind: "crashAll"; readonly how: "process" | "power"; readonly downMs: number }
  /**
   * Kills the node (or with `all`, every node) and restarts it at a new address. With `swaps`, the
   * nodes take each other's addresses.
   */
  | {
      readonly kind: "move";
      readonly target: Target;
      readonly all: boolean;
      readonly swaps: boolean;
      readonly downMs: number;
    }
  /** A graceful shutdown and restart. */
  | { readonly kind: "restart"; readonly target: Target; readonly downMs: number }
  | { readonly kind: "pause"; readonly target: Target; readonly durationMs: number }
  | {
      readonly kind: "partition";
      readonly shape: PartitionShape;
      readonly target: Target;
      /** The nodes on one side, for the shapes `halves` and `bridge`. */
      readonly side: readonly number[];
      readonly durationMs: number;
    }
  | {
      readonly kind: "loss" | "duplicates" | "strays" | "damage";
      readonly rate: number;
      readonly durationMs: number;
    }
  | {
      readonly kind: "slowLink";
      readonly from: number;
      readonly to: number;
      readonly factor: number;
      readonly durationMs: number;
    }
  | { readonly kind: "clockRate"; readonly target: Target; readonly rate: number }
  | { readonly kind: "wallJump"; readonly target: Target; readonly byMs: number }
  | {
      readonly kind: "slowDisk";
      readonly target: Target;
      readonly factor: number;
      readonly durationMs: number;
    }
  | {
      readonly kind: "diskFull";
      readonly target: Target;
      /** The remaining free space. */
      readonly roomBytes: number;
      readonly durationMs: number;
    }
  /** The next sync fails and stops the node, which restarts later. */
  | {
      readonly kind: "diskFailure";
      readonly target: Target;
      readonly downMs: number;
      /** Makes the next read of a page file fail instead. @internal */
      readonly operation?: "pageRead";
    }
  /**
   * Waits until a node has spent `events` events receiving a snapshot or leading a joint
   * configuration, and then stops it.
   */
  | {
      readonly kind: "ambush";
      readonly state: "receiving" | "joint";
      readonly events: number;
      readonly how: "process" | "power" | "stop";
      readonly downMs: number;
    }
  /** An attempted membership change. */
  | MemberFault
  /**
   * Copies a node's volume and restarts the node. After `afterMs`, the copy replaces the volume
   * (`setBack`) or runs as a clone on another machine (`twin`).
   */
  | {
      readonly kind: "setBack" | "twin";
      readonly target: Target;
      readonly afterMs: number;
      /** A node can tell that its `files` were copied, but not its whole `volume` (the default). */
      readonly level?: "files" | "volume";
      /** Whether the copy is made without stopping the node. @defaultValue false */
      readonly whileRunning?: boolean;
      /** Whether the copy is held back until it cannot lose writes. @defaultValue true */
      readonly awaitsWitnesses?: boolean;
      /**
       * Whether one other voter is down from the copy on, and is then the only node that the copy
       * meets for a while. @defaultValue false
       */
      readonly hidesWitnesses?: boolean;
    }
  /**
   * Deletes an initial member's data and restarts it with the same settings. With `any`, it does so
   * even if no majority of the directories remains.
   */
  | {
      readonly kind: "wipe";
      readonly target: Target;
      readonly among: "minority" | "any";
      readonly downMs: number;
    }
  /** An operator replaces a member, which may still be running. */
  | { readonly kind: "replace"; readonly target: Target }
  /** Kills the node, and temporarily routes its address to a node of another cluster. */
  | { readonly kind: "stranger"; readonly target: Target; readonly durationMs: number }
  /** Flips a bit in a stopped node's durable log. The node must then refuse to start. */
  | {
      readonly kind: "bitFlip";
      readonly target: Target;
      readonly downMs: number;
      /**
       * Flips several bits in the page files, or one in the root, instead. Without `downMs`, the
       * pages of a running node are damaged. The node must stop if it reads a flipped bit.
       * @internal
       */
      readonly file?: "pages" | "root";
    }
);

/** @internal */
export type PageTask = "checkpoint" | "cleaning" | "conversion";

export interface MemberFault {
  readonly kind: "members";
  readonly action: MemberAction;
  /** The node that receives the request. */
  readonly target: Target;
  /** Selects one of the nodes that are eligible for the action. */
  readonly choice: number;
  readonly status: "promotable" | "readOnly";
  /** The membership version that the caller passes: none, the current one, or a wrong one. */
  readonly version: "none" | "current" | "old";
  /** Whether the caller's timeout is likely too short for the change. */
  readonly isImpatient: boolean;
  /** Whether to send the request to the next leader as soon as it is elected. */
  readonly atElection: boolean;
  /** Whether a joining node starts from a copied snapshot. */
  readonly pulls: boolean;
}

/** `rejoin` adds a removed node back under its old id, with a new directory. */
export type MemberAction =
  "join" | "rejoin" | "remove" | "removeLeader" | "batchRemove" | "promote" | "batchPromote";

export type FaultKind = Fault["kind"];

/**
 * `isolate` cuts off the target. `halves` splits `side` from the rest, and `bridge` joins the two
 * only through the target. A `deaf` target can only send; a `mute` one can only receive.
 */
export type PartitionShape = "isolate" | "halves" | "deaf" | "mute" | "bridge";

export interface Workload {
  readonly clients: number;
  /** How many clients use the production remote client, over a simulated transport. */
  readonly routedClients: number;
  readonly keys: number;
  /** The mean delay between a client's operations. */
  readonly thinkMs: number;
  readonly timeoutMs: number;
  /** The padded size of each value. Above 500 bytes, a batch spans sectors and can tear. */
  readonly paddingBytes: number;
  readonly mix: Readonly<Record<"put" | "get" | "cas" | "delete", number>>;
  readonly consistency: Readonly<Record<Consistency, number>>;
}

/** How a run ends: fully healed, or with a healthy quorum and the rest permanently broken. */
export type Ending =
  | { readonly kind: "healAll" }
  | { readonly kind: "quorumOnly"; readonly broken: readonly BrokenNode[] };

export interface BrokenNode {
  readonly id: number;
  readonly how: "crashed" | "deaf" | "mute" | "isolated";
}

export type SnapshotProfile = Pick<
  DriverOptions,
  | "snapshotEntries"
  | "snapshotLogBytes"
  | "logTailBytes"
  | "logBytesMax"
  | "snapshotChunkBytes"
  | "snapshotWindowChunks"
  | "snapshotTransfersMax"
  | "snapshotBytesPerSecond"
>;

/** Members that start with different limits, and writes that only the larger limits allow. */
export interface MixedLimits {
  /** The probability that a node restarts or joins with small segments. */
  readonly smallChance: number;
  readonly largeWrites: readonly { readonly atMs: number; readonly bytes: number }[];
}

/** The sizes from which each start of a node picks. They default to those of production. @internal */
export interface PagesProfile {
  readonly pageBytes?: readonly number[];
  readonly inlineBytesMax?: readonly number[];
  readonly cachePages?: readonly number[];
  /** Raises a smaller cache to this size. */
  readonly cacheBytesMin?: number;
  /** Runs some starts as a release that knows only format 1, until the directory is converted. */
  readonly upgrade?: {
    /** The probability of the old release at a node's first start, and at each later one. */
    readonly firstOldChance: number;
    readonly laterOldChance: number;
  };
}

/** A cluster's nodes, network and disks. */
export interface ClusterPlan {
  readonly seed: number;
  readonly voters: number;
  readonly learners: number;
  /** Extra machines for nodes that join later. @defaultValue 0 */
  readonly spares?: number;
  readonly raft: {
    readonly electionTimeoutMs: number;
    readonly heartbeatIntervalMs: number;
    readonly appendEntriesMax: number;
    readonly inflightMessagesMax: number;
    readonly logCacheBytes: number;
    readonly autoPromote?: boolean;
    readonly promotionLagMax?: number;
  };
  readonly network: NetworkProfile;
  readonly disk: NodeDiskProfile;
  /** Snapshot settings. @defaultValue the production defaults */
  readonly snapshots?: SnapshotProfile;
  /**
   * How key-value nodes keep their pages.
   * @defaultValue as in production, or no pages if the cluster is given a state machine
   * @internal
   */
  readonly pages?: PagesProfile;
  /** The probability that a process stalls when it reads the clock. */
  readonly stallChance: number;
  /** Simulated milliseconds per step of work. @defaultValue 0.001 */
  readonly stepMs?: number;
  /**
   * The leader replaces a lost directory after this much silence. With 0, an operator does.
   * @defaultValue lost members are never replaced
   */
  readonly replaceAfterMs?: number;
  /** Crashes a leader this long after it has removed a silent voter. @defaultValue no crash */
  readonly replacerCrashMs?: number;
  /** @defaultValue all members have the same limits */
  readonly limits?: MixedLimits;
  /** The least time between two comparisons of the members' states. @defaultValue none */
  readonly verifyIntervalMs?: number;
  /** Whether addresses may lead to other clusters. If so, clients are given their cluster id. */
  readonly addressesMove?: boolean;
}

/** Everything that a run depends on. The same plan always gives the same run. */
export interface Plan extends ClusterPlan {
  readonly workload: Workload;
  /** The workload of transactions, watches and leases. @defaultValue none */
  readonly coordination?: CoordinationProfile;
  /** The duration of the fault phase. */
  readonly faultyMs: number;
  readonly faults: readonly Fault[];
  readonly ending: Ending;
}
