import type { RoleKind } from "@d-engine/core";
import { outgoingConnectionErrors } from "@d-engine/rpc/http2";
import { VERSION } from "../version.js";
import {
  byLabel,
  counter,
  gauge,
  type MetricRow,
  ofPeers,
  optional,
  sizeSamples,
} from "./metric-row.js";

const ROLES: readonly RoleKind[] = ["learner", "follower", "preCandidate", "candidate", "leader"];

/** What an operator asks a node, in the order of the questions. */
export const METRICS: readonly MetricRow[] = [
  {
    name: "build_info",
    help: "1, labelled with the running version",
    kind: "gauge",
    label: "version",
    read: () => [{ value: 1, labels: { version: VERSION } }],
  },
  gauge("auth_enabled", "1 if clients need a user", ({ auth }) => (auth.enabled ? 1 : 0)),
  gauge(
    "cluster_secret_missing",
    "1 if the cluster has users and several members, but this node has no `cluster_secret`",
    ({ auth }) => (auth.enabled && auth.lacksClusterSecret ? 1 : 0),
  ),
  gauge(
    "certificate_end_timestamp_seconds",
    "when the certificate expires, in seconds since 1970; +Inf without TLS",
    ({ security }) => security.certificateEndsMs / 1_000,
  ),
  counter(
    "certificates_refused_total",
    "changed certificate files that could not be used",
    ({ security }) => security.certificatesRefused,
  ),
  {
    name: "auth_attempts_total",
    help: "password checks by result; `limited` ones were refused unchecked",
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
  gauge("term", "Raft term; each election adds one", ({ raft }) => raft.term),
  gauge("leader_id", "leader that this node knows; 0 if none", (r) => r.raft.leaderId ?? 0),
  gauge("leader_ready", "1 if this node leads and can serve", (r) => Number(r.raft.leaderReady)),
  counter("role_changes_total", "changes of role or term", ({ driver }) => driver.roleChanges),
  counter("leader_changes_total", "leaders seen, counted once per term", (r) => {
    return r.driver.leaderChanges;
  }),
  gauge("members", "members of the cluster", (r) => {
    return r.raft.configuration.members.length;
  }),
  gauge("voters", "members that vote", (r) => {
    return r.raft.configuration.members.filter(({ status }) => status === "active").length;
  }),
  {
    name: "spare_voters",
    help: "on the leader: voters that it can lose and still have a majority",
    kind: "gauge",
    read: ({ raft: { spareVoters } }) => optional(spareVoters),
  },
  gauge("log_last_index", "newest log entry, on disk or not yet", ({ raft }) => raft.last.index),
  gauge("log_durable_index", "newest log entry on disk", ({ raft }) => raft.durableIndex),
  gauge("commit_index", "newest committed entry", (r) => r.raft.commitIndex),
  gauge("applied_index", "newest applied entry", ({ store }) => store.lastApplied),
  ofPeers("peer_match_index", "newest entry that a peer has", (p) => p.matchIndex),
  ofPeers("peer_lag_entries", "entries that a peer still lacks", (p, r) => {
    return Math.max(0, r.raft.last.index - p.matchIndex);
  }),
  ofPeers("peer_silent_seconds", "time since a peer last answered", (p) => {
    return Math.round(p.silentMs) / 1_000;
  }),
  ofPeers(
    "peer_inflight_bytes",
    "bytes sent to a peer and not yet acknowledged",
    (p) => p.inflightBytes,
  ),
  counter("proposals_total", "writes accepted", ({ driver }) => driver.proposals),
  byLabel("proposals_refused_total", "writes refused without effect", "reason", {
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
  gauge(
    "proposals_pending",
    "writes that wait for their outcome",
    (r) => r.driver.pendingProposals,
  ),
  gauge("proposals_pending_bytes", "bytes of these writes", (r) => {
    return r.driver.pendingProposalBytes;
  }),
  counter("gatherings_expired_total", "batches of writes that waited in full for others", (r) => {
    return r.driver.gatheringsExpired ?? 0;
  }),
  byLabel("reads_total", "reads, by how they were served", "level", {
    eventual: "readsEventual",
    lease: "readsLease",
    linearizable: "readsLinearizable",
  }),
  counter("lease_fallbacks_total", "lease reads that found no valid lease", (r) => {
    return r.driver.leaseFallbacks;
  }),
  gauge("reads_pending", "linearizable reads that wait", ({ driver }) => driver.pendingReads),
  counter("entries_applied_total", "entries applied", (r) => {
    return r.driver.entriesApplied;
  }),
  counter("log_batches_total", "batches written to the log", ({ driver }) => driver.batchesWritten),
  gauge("disk_wait_seconds", "age of the oldest unfinished disk write", (r) => {
    return r.diskWaitMs / 1_000;
  }),
  gauge("disk_full", "1 if the disk has no room for another log segment", (r) => {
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
    help: "size of that file system",
    kind: "gauge",
    read: ({ diskSpace }) => optional(diskSpace?.sizeBytes),
  },
  gauge("log_bytes", "size of the log on disk", ({ driver }) => driver.logBytes),
  {
    name: "log_segments_total",
    help: "log files started; `made` ones had to be created, as no old one could be reused",
    kind: "counter",
    label: "origin",
    read: ({ log }) => [
      { value: log.segmentsMade, labels: { origin: "made" } },
      { value: log.segmentsReused, labels: { origin: "reused" } },
    ],
  },
  gauge("snapshot_bytes", "size of the newest snapshot; 0 if none", (r) => r.snapshotBytes),
  gauge("snapshot_index", "newest entry in the newest snapshot", (r) => {
    return r.driver.snapshotIndex;
  }),
  byLabel("snapshots_total", "snapshots by outcome", "outcome", {
    made: "snapshotsMade",
    failed: "snapshotsFailed",
    sent: "snapshotsSent",
    installed: "snapshotsInstalled",
  }),
  counter("snapshot_made_bytes_total", "bytes of snapshots made", (r) => {
    return r.driver.snapshotBytesMade;
  }),
  counter("snapshot_sent_bytes_total", "bytes of snapshots sent", (r) => {
    return r.driver.snapshotBytesSent;
  }),
  counter(
    "log_purges_total",
    "how often old entries were deleted from the log",
    ({ driver }) => driver.logPurges,
  ),
  gauge("revision", "current revision of the store", ({ store }) => store.revision),
  gauge("oldest_revision", "oldest revision that can be read", (r) => r.store.oldestRevision),
  gauge("keys", "keys in the store", ({ store }) => store.keys),
  gauge("store_bytes", "bytes of all keys and values", ({ store }) => store.bytes),
  {
    name: "store_memory_bytes",
    help: "estimated memory use of the store, on the `heap` and in `total`",
    kind: "gauge",
    label: "of",
    read: ({ room }) => sizeSamples(room?.used),
  },
  {
    name: "store_memory_max_bytes",
    help: "its limit, set by the member with the least room",
    kind: "gauge",
    label: "of",
    read: ({ room }) => sizeSamples(room?.max),
  },
  gauge("store_full", "1 if the store refuses to grow", ({ room }) => {
    return Number(room?.level === "full");
  }),
  counter("store_full_refusals_total", "writes refused because the store is full", (r) => {
    return r.room?.refused ?? 0;
  }),
  gauge("leases", "leases, including those of single keys with a TTL", ({ store }) => store.leases),
  counter(
    "lease_expiries_total",
    "commands that ended expired leases",
    ({ driver }) => driver.expiries,
  ),
  gauge("watches", "open watches", ({ watch }) => watch.watches),
  gauge("watches_behind", "watches that are still catching up", (r) => r.watch.watchesBehind),
  counter("watches_overflowed_total", "watches ended because their reader was too slow", (r) => {
    return r.watch.watchesOverflowed;
  }),
  counter("watches_refused_total", "watches refused at `watches_max`", (r) => {
    return r.watch.watchesRefused;
  }),
  gauge("watch_unread_bytes", "bytes of events that no watch has handed out yet", (r) => {
    return r.watch.watchUnreadBytes;
  }),
  gauge("answers_unread_bytes", "bytes of answers that clients have not read yet", (r) => {
    return r.ports.ended.unreadBytes?.() ?? 0;
  }),
  counter(
    "still_readers_ended_total",
    "calls ended because too many answers were unread and their client read nothing",
    ({ ports }) => ports.ended.stillReaders ?? 0,
  ),
  counter(
    "unread_requests_ended_total",
    "connections ended because they sent more than the node was ready to read",
    ({ ports }) => ports.ended.unreadRequests ?? 0,
  ),
  gauge("requests_unfinished_bytes", "bytes of requests that are arriving or being served", (r) => {
    return r.ports.ended.requestBytes();
  }),
  counter(
    "requests_evicted_total",
    "calls ended because unfinished requests took too much memory",
    ({ ports }) => ports.ended.requestsEvicted,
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
    "times that a client's requests were left for a later turn of the event loop",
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
  counter("peer_messages_malformed_total", "unreadable messages from peers", (r) => {
    return r.peers.malformedMessages;
  }),
  counter("peer_connections_lost_total", "lost connections to peers", (r) => {
    return r.peers.connectionsLost;
  }),
  counter("peers_refused_total", "peers refused for a wrong identity or secret", (r) => {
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
    help: "connections refused, by the setting that was exceeded",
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
    help: "connections, calls and watches ended, by the setting that was exceeded",
    kind: "counter",
    label: "limit",
    read: ({ ports: { ended } }) => [
      { value: ended.handshakes, labels: { limit: "handshake_timeout_ms" } },
      { value: ended.pingFloods, labels: { limit: "idle_pings_max" } },
      { value: ended.slowRequests, labels: { limit: "slow_request_ms" } },
      { value: ended.slowReaders, labels: { limit: "slow_reader_ms" } },
      { value: ended.unreadAnswers, labels: { limit: "unsent_bytes_max" } },
      { value: ended.watchesRefused, labels: { limit: "watches_per_connection_max" } },
    ],
  },
  counter("clock_jumps_total", "how often the system clock jumped", (r) => {
    return r.driver.clockJumps;
  }),
  counter(
    "event_loop_blocked_seconds_total",
    "time during which the event loop was blocked",
    (r) => {
      return r.loopBlockedMs / 1_000;
    },
  ),
  gauge("event_loop_longest_turn_seconds", "longest turn of the event loop so far", (r) => {
    return r.turns.longestMs / 1_000;
  }),
  counter("event_loop_long_turns_total", "event loop turns longer than 50 ms", (r) => {
    return r.turns.longTurns;
  }),
  counter("log_lines_dropped_total", "log lines dropped because nobody read them", (r) => {
    return r.logLinesDropped;
  }),
];

/** Histograms, by the name of the reading that they show. Seconds, as Prometheus wants them. */
export const HISTOGRAMS = {
  write: {
    name: "write_duration_seconds",
    help: "time from a write call to its answer; slowest of each batch",
  },
  read: {
    name: "linearizable_read_duration_seconds",
    help: "time from a linearizable read call to its answer; slowest of each batch",
  },
  sync: {
    name: "sync_duration_seconds",
    help: "time to make a batch durable on disk",
  },
  commit: {
    name: "commit_duration_seconds",
    help: "time until a majority has a write, on the leader",
  },
  apply: {
    name: "apply_duration_seconds",
    help: "time from the commit of an entry until it is applied",
  },
} as const;
