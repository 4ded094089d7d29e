import { blockingWrites, fileThreads } from "../../../platform/threads/file-calls.ts";
import { busyFileRetries } from "../../../platform/windows/busy-files.ts";
import type { RoleKind } from "../../../raft/effects.ts";
import { outgoingConnectionErrors } from "../../../wire/rpc/http2/connection-errors.ts";
import { VERSION } from "../version.ts";
import { BACKUP_METRICS } from "./backup-metrics.ts";
import {
  byLabel,
  counter,
  gauge,
  type MetricRow,
  optional,
  perPeer,
  sizeSamples,
} from "./metric-row.ts";
import { PAGE_METRICS } from "./page-metrics.ts";

const ROLES: readonly RoleKind[] = ["learner", "follower", "preCandidate", "candidate", "leader"];

/** All counters and gauges of a node, in the order in which they are exported. */
export const METRICS: readonly MetricRow[] = [
  {
    name: "build_info",
    help: "always 1, labeled with the running version",
    kind: "gauge",
    label: "version",
    read: () => [{ value: 1, labels: { version: VERSION } }],
  },
  gauge("auth_enabled", "1 if authentication is enabled", ({ auth }) => (auth.enabled ? 1 : 0)),
  gauge(
    "cluster_secret_missing",
    "1 if the cluster has users and several members, but this node has no `cluster_secret`",
    ({ auth }) => (auth.enabled && auth.lacksClusterSecret ? 1 : 0),
  ),
  gauge(
    "diverged_members",
    "members whose log or state is known to differ from this node's",
    ({ integrity }) => integrity?.monitor.alarm?.members.length ?? 0,
  ),
  counter(
    "divergences_total",
    "times that a member was found to differ from this node",
    ({ integrity }) => integrity?.monitor.found ?? 0,
  ),
  counter(
    "state_checks_total",
    "times that this node has hashed its state to compare it with the other members",
    ({ integrity }) => integrity?.checks.finished ?? 0,
  ),
  gauge("limits_differing", "limits that differ between members; the log names them", (r) => {
    return r.differingLimits ?? 0;
  }),
  gauge(
    "certificate_end_timestamp_seconds",
    "certificate expiry time, in Unix seconds; +Inf without TLS",
    ({ security }) => security.certificateEndsMs / 1_000,
  ),
  counter(
    "certificates_refused_total",
    "certificate reloads rejected because the new files were unusable",
    ({ security }) => security.certificatesRefused,
  ),
  {
    name: "auth_attempts_total",
    help: "password logins by result; `limited` means rate-limited before the check",
    kind: "counter",
    label: "result",
    read: ({ auth }) => [
      { value: auth.authSucceeded, labels: { result: "right" } },
      { value: auth.authFailed, labels: { result: "wrong" } },
      { value: auth.authLimited, labels: { result: "limited" } },
    ],
  },
  {
    name: "role",
    help: "1 for the node's current role, 0 for the others",
    kind: "gauge",
    label: "role",
    read: ({ raft }) =>
      ROLES.map((role) => ({
        value: Number(raft.role === role),
        labels: { role },
      })),
  },
  gauge("term", "current Raft term; increases with each election", ({ raft }) => raft.term),
  gauge("leader_id", "id of the leader known to this node; 0 if none", (r) => r.raft.leaderId ?? 0),
  gauge("leader_ready", "1 if this node is the leader and ready to serve", (r) =>
    Number(r.raft.leaderReady),
  ),
  counter("role_changes_total", "role or term changes", ({ driver }) => driver.roleChanges),
  counter("leader_changes_total", "leaders seen, counted once per term", (r) => {
    return r.driver.leaderChanges;
  }),
  gauge("members", "number of cluster members", (r) => {
    return r.raft.configuration.members.length;
  }),
  gauge("voters", "number of voting members", (r) => {
    return r.raft.configuration.members.filter(({ status }) => status === "active").length;
  }),
  {
    name: "spare_voters",
    help: "voters that can fail without losing quorum; reported by the leader only",
    kind: "gauge",
    read: ({ raft: { spareVoters } }) => optional(spareVoters),
  },
  gauge(
    "log_last_index",
    "index of the last log entry, durable or not",
    ({ raft }) => raft.last.index,
  ),
  gauge(
    "log_durable_index",
    "index of the last log entry on disk",
    ({ raft }) => raft.durableIndex,
  ),
  gauge("commit_index", "index of the last committed entry", (r) => r.raft.commitIndex),
  gauge("applied_index", "index of the last applied entry", ({ store }) => store.lastApplied),
  perPeer("peer_match_index", "highest log index replicated to a peer", (p) => p.matchIndex),
  perPeer("peer_lag_entries", "log entries not yet replicated to a peer", (p, r) => {
    return Math.max(0, r.raft.last.index - p.matchIndex);
  }),
  perPeer("peer_silent_seconds", "time since a peer last responded", (p) => {
    return Math.round(p.silentMs) / 1_000;
  }),
  perPeer(
    "peer_inflight_bytes",
    "bytes sent to a peer and not yet acknowledged",
    (p) => p.inflightBytes,
  ),
  counter("proposals_total", "writes accepted", ({ driver }) => driver.proposals),
  byLabel("proposals_refused_total", "writes rejected with no effect", "reason", {
    rate_limited: "rateLimited",
    disk_full: "diskFull",
    log_full: "logFull",
    not_leader: "proposalsRefused",
    timeout: "proposalsExpired",
    overwritten: "proposalsOverwritten",
  }),
  counter("proposals_unknown_total", "writes that ended with OUTCOME_UNKNOWN", (r) => {
    return r.driver.proposalsUnknown;
  }),
  gauge("proposals_pending", "writes awaiting their outcome", (r) => r.driver.pendingProposals),
  gauge("proposals_pending_bytes", "total size of pending writes", (r) => {
    return r.driver.pendingProposalBytes;
  }),
  counter("gatherings_expired_total", "write batches that waited their full linger time", (r) => {
    return r.driver.gatheringsExpired ?? 0;
  }),
  byLabel("reads_total", "reads by consistency level served", "level", {
    eventual: "readsEventual",
    lease: "readsLease",
    linearizable: "readsLinearizable",
  }),
  counter("lease_fallbacks_total", "lease reads that found no valid lease", (r) => {
    return r.driver.leaseFallbacks;
  }),
  gauge(
    "reads_pending",
    "linearizable reads waiting to be served",
    ({ driver }) => driver.pendingReads,
  ),
  counter("entries_applied_total", "log entries applied", (r) => {
    return r.driver.entriesApplied;
  }),
  counter("log_batches_total", "batches written to the log", ({ driver }) => driver.batchesWritten),
  gauge("disk_wait_seconds", "age of the oldest unfinished disk write", (r) => {
    return r.diskWaitMs / 1_000;
  }),
  gauge("disk_full", "1 if the disk has no space for another log segment", (r) => {
    return r.hasRoom ? 0 : 1;
  }),
  counter("slow_writes_total", "log writes that took 100 ms or longer", (r) => {
    return r.driver.slowWrites;
  }),
  {
    name: "disk_free_bytes",
    help: "free space on the file system of the data directory",
    kind: "gauge",
    read: ({ diskSpace }) => optional(diskSpace?.freeBytes),
  },
  {
    name: "disk_size_bytes",
    help: "total size of the data directory's file system",
    kind: "gauge",
    read: ({ diskSpace }) => optional(diskSpace?.sizeBytes),
  },
  gauge("log_bytes", "size of the log on disk", ({ driver }) => driver.logBytes),
  {
    name: "log_segments_total",
    help: "log segments started; `made` counts new files, created when no old one could be reused",
    kind: "counter",
    label: "origin",
    read: ({ log }) => [
      { value: log.segmentsMade, labels: { origin: "made" } },
      { value: log.segmentsReused, labels: { origin: "reused" } },
    ],
  },
  gauge(
    "snapshot_bytes",
    "size of the saved state: the page files, or the latest snapshot",
    (r) => {
      return r.snapshotBytes;
    },
  ),
  gauge("snapshot_index", "last log index in the latest checkpoint or snapshot", (r) => {
    return r.driver.snapshotIndex;
  }),
  ...PAGE_METRICS,
  byLabel("snapshots_total", "snapshots by outcome", "outcome", {
    made: "snapshotsMade",
    failed: "snapshotsFailed",
    canceled: "snapshotsCanceled",
    sent: "snapshotsSent",
    installed: "snapshotsInstalled",
  }),
  counter("snapshot_made_bytes_total", "bytes of snapshots created", (r) => {
    return r.driver.snapshotBytesMade;
  }),
  counter("snapshot_sent_bytes_total", "bytes of snapshots sent", (r) => {
    return r.driver.snapshotBytesSent;
  }),
  counter(
    "log_purges_total",
    "times that old entries were purged from the log",
    ({ driver }) => driver.logPurges,
  ),
  gauge("revision", "current revision of the store", ({ store }) => store.revision),
  gauge("oldest_revision", "oldest revision that can be read", (r) => r.store.oldestRevision),
  gauge(
    "oldest_revision_age_seconds",
    "how far back the history reaches; at most the time since the node started",
    (r) => Math.round(r.historyAgeMs) / 1_000,
  ),
  gauge("keys", "keys in the store", ({ store }) => store.keys),
  gauge("store_bytes", "total size of all keys and values", ({ store }) => store.bytes),
  {
    name: "store_memory_bytes",
    help: "estimated size of the store in `total`, and the part that a store in memory has on the `heap`",
    kind: "gauge",
    label: "of",
    read: ({ room }) => sizeSamples(room?.used),
  },
  {
    name: "store_memory_max_bytes",
    help: "the lowest quota of any member, or else the size of a store that would fill the disk",
    kind: "gauge",
    label: "of",
    read: ({ room }) => sizeSamples(room?.max),
  },
  gauge("store_full", "1 if the store is full and rejects writes that add data", ({ room }) => {
    return Number(room?.level === "full");
  }),
  counter("store_full_refusals_total", "writes rejected because the store was full", (r) => {
    return r.room?.refused ?? 0;
  }),
  gauge(
    "job_reserve_used_ratio",
    "how much of the job reserve is in use while the store is full, from 0 to 1",
    ({ jobReserve }) => jobReserve?.used ?? 0,
  ),
  counter(
    "job_reserve_writes_total",
    "writes of workers that a full store accepted only without large results and errors",
    ({ jobReserve }) => jobReserve?.writes ?? 0,
  ),
  gauge(
    "leases",
    "active leases, including those of single keys with a TTL",
    ({ store }) => store.leases,
  ),
  counter(
    "lease_expiries_total",
    "commands that revoked expired leases",
    ({ driver }) => driver.expiries,
  ),
  counter(
    "expiry_waits_total",
    "calls that waited for expired keys to be found or removed",
    ({ driver }) => driver.expiryWaits ?? 0,
  ),
  counter(
    "lease_standby_renewals_total",
    "due leases that were kept because their process was busy, or waiting for a host",
    ({ standbyRenewals }) => standbyRenewals ?? 0,
  ),
  counter(
    "lease_deferred_renewals_total",
    "lease renewals that an idle node acknowledged without writing to the disk",
    ({ deferredRenewals }) => deferredRenewals ?? 0,
  ),
  gauge("workers_waiting", "workers that wait at this node for jobs", (r) => {
    return r.waitingWorkers?.size ?? 0;
  }),
  counter("workers_turned_away_total", "workers that could not wait, because 10,000 did", (r) => {
    return r.waitingWorkers?.turnedAway ?? 0;
  }),
  gauge("transactions_waiting", "transactions that wait at this node for their turn", (r) => {
    return r.waitingTransactions?.size ?? 0;
  }),
  counter("transactions_turned_away_total", "conflicting transactions that got no turn", (r) => {
    return r.waitingTransactions?.turnedAway ?? 0;
  }),
  gauge("channel_clients", "publishers and subscribers that this leader serves", (r) => {
    return r.channels?.links ?? 0;
  }),
  gauge("channel_subscriptions", "subscriptions to channels at this leader", (r) => {
    return r.channels?.subscriptions ?? 0;
  }),
  gauge("channel_buffered_bytes", "memory for messages that subscribers have yet to fetch", (r) => {
    return r.channels?.bufferedBytes ?? 0;
  }),
  counter("channel_messages_total", "messages published to channels", (r) => {
    return r.channels?.messages ?? 0;
  }),
  counter("channel_overflows_total", "subscribers that missed messages at a full buffer", (r) => {
    return r.channels?.overflows ?? 0;
  }),
  counter("channel_refusals_total", "clients and subscriptions refused at their limits", (r) => {
    return r.channels?.refusals ?? 0;
  }),
  gauge("watches", "open watches", ({ watch }) => watch.watches),
  gauge("watches_behind", "watches that are still catching up", (r) => r.watch.watchesBehind),
  counter(
    "watches_overflowed_total",
    "watches canceled because the client read too slowly",
    (r) => {
      return r.watch.watchesOverflowed;
    },
  ),
  counter("watches_refused_total", "watches rejected by the `watches_max` limit", (r) => {
    return r.watch.watchesRefused;
  }),
  gauge("watch_unread_bytes", "bytes of watch events not yet delivered", (r) => {
    return r.watch.watchUnreadBytes;
  }),
  gauge("answers_unread_bytes", "bytes of responses that clients have not read yet", (r) => {
    return r.ports.ended.unreadBytes?.() ?? 0;
  }),
  counter(
    "still_readers_ended_total",
    "calls of stalled clients aborted because too many responses were unread",
    ({ ports }) => ports.ended.stillReaders ?? 0,
  ),
  counter(
    "unread_requests_ended_total",
    "connections closed for sending more than the node was ready to read",
    ({ ports }) => ports.ended.unreadRequests ?? 0,
  ),
  gauge("requests_unfinished_bytes", "bytes of requests being received or served", (r) => {
    return r.ports.ended.requestBytes();
  }),
  counter(
    "requests_evicted_total",
    "calls aborted because unfinished requests used too much memory",
    ({ ports }) => ports.ended.requestsEvicted,
  ),
  counter(
    "busy_file_retries_total",
    "file operations retried on Windows because another program had the file open; for the whole thread",
    busyFileRetries,
  ),
  gauge(
    "file_threads",
    "threads that make the file calls of this process, at most 4",
    () => fileThreads.threads,
  ),
  gauge(
    "file_calls_waiting",
    "file calls that wait for one of those threads",
    () => fileThreads.waitingCalls,
  ),
  counter(
    "blocking_writes_total",
    "small log writes that this process made without those threads, because its disk was fast",
    () => blockingWrites.count,
  ),
  counter(
    "blocking_write_seconds_total",
    "time for which those writes blocked the event loop",
    () => blockingWrites.totalMs / 1000,
  ),
  counter(
    "connection_floods_total",
    "connections closed for a flood of resets, pings, streams or other frames",
    ({ ports }) => ports.ended.floods,
  ),
  {
    name: "connection_errors_total",
    help: "connections closed because of a bug in d-engine; outgoing ones count for the whole process",
    kind: "counter",
    label: "direction",
    read: ({ ports }) => [
      { value: ports.ended.connectionErrors, labels: { direction: "incoming" } },
      { value: outgoingConnectionErrors(), labels: { direction: "outgoing" } },
    ],
  },
  counter(
    "tls_handshake_failures_total",
    "incoming TLS handshakes that failed",
    ({ ports }) => ports.ended.tlsFailures,
  ),
  counter(
    "request_waits_total",
    "times that a client's requests were deferred to a later event-loop iteration",
    ({ ports }) => ports.ended.requestWaits ?? 0,
  ),
  counter(
    "peer_messages_sent_total",
    "messages sent to peers",
    ({ driver }) => driver.messagesSent,
  ),
  counter(
    "peer_messages_received_total",
    "messages received from peers",
    (r) => r.driver.messagesReceived,
  ),
  counter("peer_messages_malformed_total", "malformed messages received from peers", (r) => {
    return r.peers.malformedMessages;
  }),
  counter("peer_connections_lost_total", "lost connections to peers", (r) => {
    return r.peers.connectionsLost;
  }),
  counter("peers_refused_total", "peers rejected for a wrong identity or secret", (r) => {
    return r.peers.peersRefused;
  }),
  {
    name: "connections",
    help: "open connections",
    kind: "gauge",
    label: "port",
    read: ({ ports }) => [
      { value: ports.clients.open, labels: { port: "clients" } },
      { value: ports.operators.open, labels: { port: "operators" } },
      { value: ports.guests.open, labels: { port: "local" } },
    ],
  },
  {
    name: "connections_refused_total",
    help: "connections rejected, by the limit that was exceeded",
    kind: "counter",
    label: "limit",
    read: ({ ports: { clients, operators, guests } }) => [
      { value: clients.refused + guests.refused, labels: { limit: "connections_max" } },
      { value: clients.refusedOfAddress, labels: { limit: "connections_per_address_max" } },
      { value: operators.refused, labels: { limit: "admin_connections_max" } },
      { value: operators.refusedOfAddress, labels: { limit: "admin_connections_per_address_max" } },
    ],
  },
  {
    name: "limits_reached_total",
    help: "connections, calls and watches ended or held up, by limit",
    kind: "counter",
    label: "limit",
    read: ({ ports: { ended } }) => [
      { value: ended.handshakes, labels: { limit: "handshake_timeout_ms" } },
      { value: ended.pingFloods, labels: { limit: "idle_pings_max" } },
      { value: ended.slowRequests, labels: { limit: "slow_request_ms" } },
      { value: ended.slowReaders, labels: { limit: "slow_reader_ms" } },
      { value: ended.unreadAnswers, labels: { limit: "unsent_bytes_max" } },
      { value: ended.watchesRefused, labels: { limit: "watches_per_connection_max" } },
      { value: ended.connectionsFull ?? 0, labels: { limit: "calls_per_connection_max" } },
      { value: ended.callsRefused ?? 0, labels: { limit: "call_memory" } },
      { value: ended.streamsRefused ?? 0, labels: { limit: "open_streams" } },
    ],
  },
  counter("clock_jumps_total", "system clock jumps detected", (r) => {
    return r.driver.clockJumps;
  }),
  counter("event_loop_blocked_seconds_total", "total time the event loop was blocked", (r) => {
    return r.loopBlockedMs / 1_000;
  }),
  gauge("event_loop_longest_turn_seconds", "longest event-loop iteration so far", (r) => {
    return r.turns.longestMs / 1_000;
  }),
  counter("event_loop_long_turns_total", "event-loop iterations longer than 50 ms", (r) => {
    return r.turns.longTurns;
  }),
  ...BACKUP_METRICS,
  counter(
    "log_lines_dropped_total",
    "log lines dropped because the log output was not being read",
    (r) => {
      return r.logLinesDropped;
    },
  ),
];

/** Latency histograms, keyed by the reading they export. In seconds, per Prometheus convention. */
export const HISTOGRAMS = {
  write: {
    name: "write_duration_seconds",
    help: "write latency from call to response; slowest of each batch",
  },
  read: {
    name: "linearizable_read_duration_seconds",
    help: "linearizable read latency from call to response; slowest of each batch",
  },
  sync: {
    name: "sync_duration_seconds",
    help: "time to make a batch durable on disk",
  },
  commit: {
    name: "commit_duration_seconds",
    help: "time to replicate a write to a majority, measured on the leader",
  },
  apply: {
    name: "apply_duration_seconds",
    help: "time from committing an entry to applying it",
  },
} as const;
