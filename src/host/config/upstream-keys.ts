import type { ConfigName } from "./setting-table.ts";

/** A key from the Rust implementation that is equivalent to one of our settings. */
export interface UpstreamKey {
  readonly name: ConfigName;
  /** Maps the Rust implementation's value names to ours, where they differ. */
  readonly values?: Readonly<Record<string, string>>;
  /** Appended to the error message for an invalid value. */
  readonly note?: string;
}

const unbounded = "0 (unlimited) is not supported";

/**
 * Keys from the Rust implementation that are accepted as aliases for differently named settings.
 */
export const UPSTREAM_KEYS: Readonly<Record<string, UpstreamKey>> = {
  "cluster.db_root_dir": { name: "dataDir" },
  "raft.election.election_timeout_min": { name: "electionTimeoutMs" },
  "raft.replication.rpc_append_entries_clock_in_ms": { name: "heartbeatIntervalMs" },
  "raft.replication.append_entries_max_entries_per_replication": { name: "appendEntriesMax" },
  "raft.read_consistency.default_policy": {
    name: "defaultConsistency",
    values: {
      LeaseRead: "lease",
      LinearizableRead: "linearizable",
      EventualConsistency: "eventual",
    },
  },
  "raft.snapshot.max_log_entries_before_snapshot": { name: "snapshotEntries" },
  "raft.snapshot.cleanup_retain_count": { name: "snapshotsKept" },
  "raft.snapshot.chunk_size": { name: "snapshotChunkBytes" },
  "raft.backpressure.max_pending_writes": { name: "pendingProposalsMax", note: unbounded },
  "raft.backpressure.max_pending_reads": { name: "pendingReadsMax", note: unbounded },
  "raft.learner_catchup_threshold": { name: "promotionLagMax" },
  "raft.watch.max_watcher_count": { name: "watchesMax" },
  "raft.watch.watcher_buffer_size": { name: "watchEventsMax" },
};

const automatic = "this engine tunes it automatically";
const pull = "followers fetch snapshots in chunks and resume after any interruption";

/**
 * Keys and sections from the Rust implementation that have no equivalent here, with advice for
 * each. They are rejected rather than ignored, because users would expect them to have an effect.
 */
export const UPSTREAM_REFUSED: Readonly<Record<string, string>> = {
  "cluster.log_dir": "log lines go to stderr; set server.log_level and redirect them",
  "raft.election.election_timeout_max":
    "set only raft.election.election_timeout_ms; each timeout is randomized to at most twice that value",
  "raft.election.rpc_peer_connectinon_monitor_interval_in_sec":
    "heartbeats and appends already monitor each connection",
  "raft.election.internal_rpc_client_request_id": "internal calls have no request id",
  "raft.replication.rpc_append_entries_in_batch_threshold":
    "writes are batched while the log is busy, up to raft.batching.proposal_entries_max",
  "raft.replication.rpc_append_entries_batch_process_delay_in_ms":
    "writes are batched while the log is busy, with no fixed delay",
  "raft.batching.max_batch_size": "set raft.batching.proposal_entries_max",
  "raft.batching.max_merge_entries": "set raft.replication.append_entries_max",
  "raft.membership.cluster_healthcheck_probe_service_name":
    "a node serves as soon as there is a majority, without probing others",
  "raft.membership.verify_leadership_persistent_timeout":
    "a leader steps down when it has not reached a majority for an election timeout",
  "raft.membership.zombie": "members are never removed automatically; use d-engine member remove",
  "raft.membership.promotion":
    "learners are never removed automatically; use d-engine member remove",
  "raft.membership.startup_quorum_timeout": "a node waits for a majority without a time limit",
  "raft.commit_handler": `${automatic}; raft.batching.apply_slice_ms limits how long it blocks the event loop`,
  "raft.state_machine": "leases and keys with a time to live always expire automatically",
  "raft.storage": "leases and keys with a time to live always expire automatically",
  "raft.snapshot.enable":
    "snapshots are always enabled, because the log would otherwise grow without limit",
  "raft.snapshot.snapshot_cool_down_since_last_check":
    "set raft.snapshot.snapshot_entries or snapshot_log_bytes",
  "raft.snapshot.snapshots_dir": "snapshots are stored in the data directory, server.data_dir",
  "raft.snapshot.snapshots_dir_prefix":
    "snapshots are stored in the data directory, server.data_dir",
  "raft.snapshot.retained_log_entries": "set a size in bytes with raft.log.log_tail_bytes",
  "raft.snapshot.max_bandwidth_mbps":
    "set bytes per second with raft.snapshot.snapshot_bytes_per_second",
  "raft.snapshot.sender_yield_every_n_chunks": automatic,
  "raft.snapshot.receiver_yield_every_n_chunks": automatic,
  "raft.snapshot.push_queue_size": pull,
  "raft.snapshot.cache_size": pull,
  "raft.snapshot.max_retries": pull,
  "raft.snapshot.transfer_timeout_in_sec": pull,
  "raft.snapshot.retry_interval_in_ms": pull,
  "raft.snapshot.snapshot_push_backoff_in_ms": pull,
  "raft.snapshot.snapshot_push_max_retry": pull,
  "raft.snapshot.push_timeout_in_ms": pull,
  "raft.snapshot.receive_chunk_timeout_in_sec": pull,
  "raft.persistence.strategy": "a write is always durable on a majority before it is acknowledged",
  "raft.persistence.flush_policy": "every write is synced to disk before it is acknowledged",
  "raft.persistence.max_buffered_entries": "set raft.backpressure.pending_proposals_max",
  "raft.persistence.shutdown_timeout_ms": "set server.close_timeout_ms",
  "raft.learner_check_throttle_ms": automatic,
  "raft.general_raft_timeout_duration_in_ms":
    "set server.request_timeout_ms, which applies to a client's whole call",
  "raft.snapshot_rpc_timeout_ms": pull,
  "raft.cmd_channel_capacity": "set raft.backpressure.pending_proposals_max",
  "raft.ordered_channel_capacity": "set raft.backpressure.pending_proposals_max",
  "raft.max_pending_append_responses": "set raft.replication.held_messages_max",
  "raft.read_actor": "set raft.backpressure.pending_reads_max",
  "raft.read_consistency.state_machine_sync_timeout_ms":
    "a read waits until it can be served or its own timeout expires",
  "raft.read_consistency.network_rtt_p99_ms": "leases are safe regardless of network latency",
  "raft.auto_join": "set cluster.join to let a node join",
  "raft.rpc_compression": "messages between nodes are not compressed",
  "raft.metrics": "metrics are always on",
  "raft.watch.event_queue_size": "there is no queue between writes and watches",
  "raft.watch.enable_metrics": "metrics are always on",
  "storage.unified_db": "the log and the store always share one data directory, server.data_dir",
  network: automatic,
  retry: automatic,
  monitoring: "metrics are always on; set server.admin_listen_address to read them",
};
