import type { BackupReport } from "../../../client/api/admin/cluster-admin.ts";
import type { RaftStatus } from "../../../raft/status.ts";
import type { RoomReading } from "../../../store/kv/room/memory-quota.ts";
import type { LogCounters } from "../../../store/storage/log/log-counters.ts";
import type { BackupCounters } from "../../backup/upload/backed-up-node.ts";
import type { NodeState } from "../../node/driver/lifecycle.ts";
import type { LatencyReadings } from "../../node/driver/metrics/latencies.ts";
import type { DriverMetrics } from "../../node/driver/metrics/metrics.ts";
import type { LocalNode } from "../../node/kv-node/local-node.ts";
import type { WatchMetrics } from "../../node/watch/watch-hub.ts";
import type { AuthMetrics } from "../auth/attempts.ts";
import type { DiskSpaceReading } from "../disk-space.ts";
import type { PeerTransportMetrics } from "../peers/peer-transport.ts";
import type { SecurityMetrics } from "../security/node-security.ts";
import type { StartedKvNode } from "../started-kv-node.ts";
import type { GateMetrics } from "../wire/connection-gate.ts";
import type { PortMetrics } from "../wire/port-metrics.ts";

/** A point-in-time view of a node's state and counters. Cheap to take. */
export interface NodeReading {
  readonly clusterId: string;
  readonly state: NodeState;
  readonly raft: RaftStatus;
  readonly driver: DriverMetrics;
  readonly log: Readonly<LogCounters>;
  readonly watch: WatchMetrics;
  readonly security: SecurityMetrics;
  readonly auth: AuthMetrics & { readonly enabled: boolean; readonly lacksClusterSecret: boolean };
  readonly ports: PortsReading;
  readonly peers: Readonly<PeerTransportMetrics>;
  readonly latencies: LatencyReadings;
  readonly diskWaitMs: number;
  readonly hasRoom: boolean;
  readonly loopBlockedMs: number;
  readonly turns: { readonly longestMs: number; readonly longTurns: number };
  readonly diskSpace: DiskSpaceReading | undefined;
  /** Size of the latest snapshot. */
  readonly snapshotBytes: number;
  readonly logLinesDropped: number;
  /** Age of the oldest readable revision. */
  readonly historyAgeMs: number;
  readonly store: StoreReading;
  readonly room: RoomReading | undefined;
  readonly jobReserve?: { readonly writes: number; readonly used: number } | undefined;
  readonly standbyRenewals?: number;
  readonly deferredRenewals?: number;
  readonly waitingWorkers?: { readonly size: number; readonly turnedAway: number };
  readonly waitingTransactions?: { readonly size: number; readonly turnedAway: number };
  readonly channels?:
    | Readonly<
        Record<
          "links" | "subscriptions" | "bufferedBytes" | "messages" | "overflows" | "refusals",
          number
        >
      >
    | undefined;
  /** The number of limits that differ between members. */
  readonly differingLimits?: number;
  /** Set if scheduled backups are on. */
  readonly backups?: BackupReport & Readonly<BackupCounters>;
  readonly integrity?: LocalNode["integrity"];
}

export interface PortsReading {
  readonly clients: GateMetrics;
  readonly operators: GateMetrics;
  readonly guests: GateMetrics;
  readonly ended: Readonly<PortMetrics>;
}

export interface StoreReading {
  readonly revision: number;
  readonly oldestRevision: number;
  readonly lastApplied: number;
  readonly keys: number;
  readonly bytes: number;
  readonly leases: number;
}

/** Takes a reading of a running key-value node. */
export function readNode(
  {
    node,
    attempts,
    peers,
    security,
    ports,
    logger,
    diskSpace,
    logCounters,
    backups,
  }: StartedKvNode,
  nowMs: number,
): NodeReading {
  const { driver, store } = node;
  const { revision, oldestRevision, lastApplied, keys, bytes, leaseCount: leases } = store;
  const lacksClusterSecret = peers.admission.guard?.lacksClusterSecret ?? false;
  return {
    clusterId: driver.identity.clusterId,
    state: driver.state,
    raft: driver.status(),
    driver: driver.metrics(),
    log: logCounters,
    watch: node.watchMetrics(),
    security: security.metrics(),
    auth: { enabled: store.auth.enabled, lacksClusterSecret, ...attempts.metrics() },
    ports: {
      clients: ports.clients.metrics(),
      operators: ports.operators.metrics(),
      guests: ports.guests.metrics(),
      ended: ports.metrics,
    },
    peers: peers.metrics,
    latencies: driver.latencies.readings(),
    diskWaitMs: driver.latencies.diskWaitMs(nowMs),
    hasRoom: driver.condition.hasRoom,
    loopBlockedMs: driver.condition.loopBlockedMs,
    turns: driver.condition.turns,
    diskSpace: diskSpace.read(),
    snapshotBytes: driver.savedBytes,
    logLinesDropped: logger.linesDropped ?? 0,
    historyAgeMs: node.historyAgeMs,
    room: store.room,
    jobReserve: store.jobReserve,
    standbyRenewals: node.standbyRenewals,
    deferredRenewals: node.deferred.count,
    waitingWorkers: { size: node.waiting.size, turnedAway: node.waiting.turnedAway },
    channels: node.channels?.hub.metrics(),
    waitingTransactions: { size: node.turns.size, turnedAway: node.turns.turnedAway },
    integrity: node.integrity,
    differingLimits: node.limitWarnings.length,
    ...(backups && { backups: { ...backups.report(), ...backups.counters } }),
    store: { revision, oldestRevision, lastApplied, keys, bytes, leases },
  };
}
