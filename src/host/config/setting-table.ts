import type { EngineSettings } from "../../member/server/settings/options.ts";
import type { PortConfig } from "../node-port.ts";
import type { LogLevel } from "./log-levels.ts";

type Ports = { readonly [K in keyof PortConfig]-?: PortConfig[K] | undefined };

/** All node settings that a file, the environment or the command line can set. */
export interface ConfigValues extends Omit<EngineSettings, "address" | "nodeId">, Ports {
  readonly nodeId: number | "auto";
  readonly dataDir: string;
  /** Applies only to `d-engine start`; embedding programs pass their own logger. */
  readonly logLevel: LogLevel | undefined;
}

/** A setting's name, as used in the options of `EmbeddedEngine.start`. */
export type ConfigName = keyof ConfigValues;

/**
 * The description of every setting, by section. A setting's TOML key is its name in snake_case,
 * unless `OWN_KEYS` overrides it. Import only types here: every CLI command reads this table and
 * must not load the node.
 */
export const SECTIONS = {
  cluster: {
    nodeId:
      "this node's id in the cluster; auto (the default with a pattern) selects the member " +
      "of initial_cluster that matches this machine's host name or IP address; first start " +
      "only",
    listen:
      "address to listen on; defaults to this node's address in initial_cluster, or else " +
      "127.0.0.1:9081; with a pattern of host names, defaults to all interfaces",
    advertise:
      "address that clients and peers use to reach this node, if it differs from the listen address",
    initialCluster:
      "members of a new cluster, including this node. Give a list, id=host:port,... or a " +
      "pattern such as node-{1..3}:9081. A pattern also lets later nodes such as node-4 join. " +
      "After the first start, this is used only to find members that have moved",
    join: "addresses of members of the running cluster to join; first start only",
    joinAs:
      "whether a joining node becomes a voter after catching up or remains a read-only learner",
    joinTimeoutMs: "how long a node keeps trying to join the cluster",
    clusterToken:
      "distinguishes clusters that have the same initial members; must be the same on all " +
      "members; first start only",
    foundWithout: "ids of initial members that were lost before the cluster was bootstrapped",
    zone: "failure domain of this node, such as an availability zone; free text",
    verifyIntervalMs:
      "minimum time between two comparisons of the members' data. A comparison runs only after " +
      "writes, and the leader's setting applies. 0 turns off the comparisons and the daily " +
      "check of the page files",
    replaceAfterMs:
      "how long a member must be unreachable before it is replaced automatically. An empty node" +
      " with the same id may then replace it, or a standby learner may take over its vote. 0 " +
      "allows only manual replacement",
  },
  "raft.election": {
    electionTimeoutMs:
      "how long a follower waits without hearing from the leader before it starts an election. " +
      "Each wait is multiplied by a random factor from 1 to 2. A low value causes needless " +
      "elections, and a high value slows failover",
  },
  "raft.replication": {
    heartbeatIntervalMs:
      "interval between the leader's heartbeats; grows to at most a quarter of " +
      "election_timeout_ms while there are no writes",
    appendEntriesMax: "maximum number of log entries per append message to a follower",
    appendBytesMax:
      "maximum bytes of entries per append message; a single larger entry is sent alone",
    inflightMessagesMax: "maximum number of unacknowledged append messages per follower",
    inflightBytesMax: "maximum bytes of unacknowledged entries per follower",
    heldMessagesMax:
      "maximum number of messages queued while waiting for a slow disk; further messages are dropped",
  },
  "raft.read_consistency": {
    defaultConsistency: "consistency level for reads that do not specify one",
    allowClientOverride: "whether a read may override the default consistency level",
    leaseDurationMs:
      "how long the leader may serve lease reads after last hearing from a majority; derived " +
      "from the election timeout by default",
    clockDriftMax: "maximum clock drift between members, as a fraction",
    clockJumpMs: "size of a system clock jump that makes the leader drop its read lease",
    readRequestsMax: "maximum number of read requests that a follower has in flight to the leader",
  },
  "raft.batching": {
    proposalEntriesMax: "maximum number of writes appended to the log in one batch",
    proposalBytesMax:
      "maximum bytes appended to the log in one batch; a single larger write is appended alone",
    eagerEntries:
      "number of queued writes at which an idle leader appends them to the log at once, without" +
      " waiting for the end of the event-loop iteration. A busy leader holds back a smaller " +
      "batch until earlier writes commit, and then for at most the duration of one more commit",
    applySliceMs: "maximum time that applying entries may block the event loop",
  },
  "raft.backpressure": {
    pendingProposalsMax: "maximum number of pending writes",
    pendingProposalBytesMax: "maximum bytes of pending writes",
    uncommittedBytesMax: "maximum bytes of uncommitted writes on the leader",
    pendingReadsMax: "maximum number of pending reads",
    retryAfterMs: "retry delay that RATE_LIMITED errors suggest to callers",
  },
  "raft.snapshot": {
    snapshotEntries:
      "number of applied entries after which a node writes a checkpoint; adapts if not set",
    snapshotLogBytes:
      "bytes of applied entries after which a node writes a checkpoint; adapts if not set",
    snapshotsKept: "number of saved or received snapshots kept on disk; adapts if not set",
    snapshotChunkBytes: "size of the chunks in which a snapshot is sent",
    snapshotWindowChunks:
      "maximum number of snapshot chunks per message, and thus in memory per follower",
    snapshotTransfersMax: "maximum number of concurrent snapshot transfers; other followers wait",
    snapshotBytesPerSecond:
      "maximum snapshot bytes sent per second, across all followers; 0 means no limit",
  },
  "raft.log": {
    logTailBytes:
      "bytes of log retained from before the latest checkpoint, so that slow or restarted " +
      "followers can catch up; adapts if not set",
    logBytesMax:
      "maximum size of the log. At this size, the node deletes the log that it keeps for slow " +
      "followers. If that is not enough, it rejects writes until the next checkpoint. Adapts if" +
      " not set",
    logCacheBytes:
      "memory for caching entries that a member still needs; entries that do not fit are read from disk",
    segmentBytes:
      "size to which log files grow, which also limits the size of an entry; the log is purged in whole files",
    batchBytesMax:
      "maximum bytes per disk write to the log; a single larger entry is written alone",
    sealAfterMs:
      "idle time after which the last write to the log is marked as complete. A node without " +
      "peers treats the default of 20 as 1000",
    spareSegmentsMax: "maximum number of old log files kept for reuse; adapts if not set",
  },
  "raft.membership": {
    autoPromote: "whether learners are promoted to voters automatically once they have caught up",
    promotionLagMax:
      "maximum number of entries that a learner may lag and still count as caught up",
  },
  "raft.watch": {
    watchesMax: "maximum number of open watches; further watches are rejected with RATE_LIMITED",
    watchEventsMax:
      "maximum number of unread events per watch; a single revision may exceed it, with up to 64 MiB of previous values",
    watchBytesMax: "maximum bytes of unread events per watch; a single revision may exceed it",
    watchSliceEvents:
      "number of historical events replayed to a watch before yielding to other work",
    watchProgressMs: "how often an idle watch reports the revision that it has reached",
  },
  store: {
    keyBytesMax: "maximum key size",
    valueBytesMax:
      "maximum size of a value. If you raise it, request_bytes_max and segment_bytes must each " +
      "still hold two values and a key",
    keysMax: "maximum number of keys; the default is no limit in practice",
    storeBytesMax:
      "maximum size of the store, at which writes that add data fail with DISK_FULL. In a " +
      "cluster, the lowest value of any member applies. With 0, only the disk limits the store",
    cacheBytes:
      "memory for cached pages and values. If not set, it is 1/32 of the machine's or " +
      "container's memory, from 32 MiB to 256 MiB",
    txnOperationsMax:
      "maximum number of operations (both branches combined), and of comparisons, in a transaction",
    leasesMax: "maximum number of leases",
    historyEventsMax:
      "maximum number of past changes in the history. At this limit, the oldest quarter of the " +
      "history is deleted",
    historyBytesMax:
      "maximum memory for the history of past changes. At this limit, the oldest quarter of the" +
      " history is deleted",
    historyRetentionMs:
      "how long overwritten and deleted values are retained; 0 means no time limit",
  },
  backup: {
    backupTo:
      "directory or s3://bucket/prefix for continuous backup; give every process and member the" +
      " same value",
    backupLagMs:
      "how soon each write is uploaded to the backup target. The minimum is 1000. 0 turns " +
      "continuous backup off, so that only full backups are taken",
    backupIntervalMs:
      "time between full backups. An unchanged store is not saved again. If you do not set " +
      "this, a store over 16 MiB is saved once the new writes add up to half of its size, or " +
      "after a day",
    backupsKept:
      "number of the newest full backups to keep, together with the writes that followed them; " +
      "extra backups do not shorten the history below this many intervals; 0 keeps everything. " +
      "If you do not set this, backups expire after 24 intervals, except for the last three",
    backupDaysKept: "number of days for which the last backup of each day (UTC) is also kept",
    backupKey:
      "secret of at least 16 characters that encrypts everything in the backup target; best set" +
      " through the environment. In a list, the first secret encrypts, and all of them decrypt",
    backupEndpoint:
      "URL of an S3-compatible service, with {bucket} if the bucket belongs in the host name " +
      "rather than the path; defaults to AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL or Amazon S3",
    backupRegion: "region of the bucket; defaults to AWS_REGION, AWS_DEFAULT_REGION or us-east-1",
    backupSse: "server-side encryption that S3 is asked to apply to new objects: AES256 or aws:kms",
    backupSseKeyId: "id or ARN of the KMS key for aws:kms; by default, S3 chooses the key",
    restoreIfEmpty:
      "whether a single node restores the latest backup at its start, if its data directory is " +
      "empty or behind the backups",
  },
  etcd: {
    etcd: "whether the node also serves the etcd v3 API on its port; must be the same on all members",
    etcdTxnOpsMax:
      "maximum operations in each list of a transaction, like etcd's --max-txn-ops; if not set, " +
      "128, or txn_operations_max if that is set",
    etcdRequestBytesMax:
      "maximum size of a write, like etcd's --max-request-bytes; if not set, 1.5 MiB, or more if " +
      "value_bytes_max or request_bytes_max is raised",
  },
  tls: {
    tlsCert: "path to the node's certificate (PEM); if set, the port accepts only TLS",
    tlsKey: "path to the certificate's private key (PEM); both files are reloaded when they change",
    tlsCa:
      "path to the CA certificate that signs member and client certificates; defaults to the " +
      "CAs that Node.js trusts",
    tlsClientAuth: "whether every connection must present a certificate signed by the CA",
    tlsMinVersion: "minimum TLS version",
    clusterSecret:
      "shared secret of at least 16 characters that members use to authenticate each other; " +
      "best set through the environment",
  },
  limits: {
    connectionsMax:
      "maximum number of client and peer connections; further connections are closed immediately",
    connectionsPerAddressMax: "maximum number of client and peer connections from one IP address",
    adminConnectionsMax: "maximum number of connections to the admin port",
    adminConnectionsPerAddressMax:
      "maximum number of connections to the admin port from one IP address",
    callsPerConnectionMax:
      "maximum number of concurrent calls per connection; further calls queue in the client. If" +
      " the etcd API is on and this is not set, only memory limits the calls",
    watchesPerConnectionMax:
      "maximum number of watches per connection; further watches are rejected with RATE_LIMITED",
    requestBytesMax:
      "maximum size of a request from a client, which also limits the size of a write",
    answerBytesMax:
      "maximum bytes of keys and values in one response; 2 GiB for the etcd API if not set",
    unsentBytesMax:
      "maximum bytes of unread responses per connection; further calls fail with OUTCOME_UNKNOWN",
    headerBytesMax: "maximum bytes of headers per call, including tokens",
    handshakeTimeoutMs:
      "how long a new connection may take to complete the TLS and HTTP handshakes",
    connectionIdleMs: "how long a connection may stay open without calls",
    keepaliveIntervalMs: "interval between keepalive pings on a connection",
    keepaliveTimeoutMs:
      "how long to wait for the reply to a keepalive ping before closing the connection",
    idlePingsMax:
      "maximum number of pings per minute on an idle connection before it is closed " +
      "(too_many_pings)",
    slowRequestMs: "how long a request may take to arrive before the call is ended without effect",
    slowReaderMs:
      "how long a client may leave a response unread before its call is canceled; ten times " +
      "as long if it is reading other responses",
  },
  server: {
    dataDir: "data directory; created if it does not exist",
    adminListen: "HTTP address for health checks, metrics and the web console",
    console:
      "what the web console on the admin port offers. off disables it, status shows the " +
      "cluster's status, readOnly also shows keys, and full also allows changes",
    requestTimeoutMs: "timeout for calls that do not set their own",
    closeTimeoutMs: "how long a closing engine waits for running jobs, locks and calls to finish",
    logLevel:
      "minimum level of the JSON log lines that d-engine start writes to stderr; if not set, " +
      "it prints warnings and errors as plain text. Progress lines, such as ready, go to stdout, " +
      "as plain text unless you pass --json",
  },
} as const satisfies Readonly<Record<string, { readonly [K in ConfigName]?: string }>>;

/** TOML keys that differ from the setting's name, mostly to match the Rust implementation. */
export const OWN_KEYS: { readonly [K in ConfigName]?: string } = {
  listen: "listen_address",
  advertise: "advertise_address",
  adminListen: "admin_listen_address",
  etcd: "enabled",
  etcdTxnOpsMax: "txn_ops_max",
  etcdRequestBytesMax: "request_bytes_max",
  backupTo: "to",
  backupLagMs: "lag_ms",
  backupIntervalMs: "interval_ms",
  backupsKept: "kept",
  backupDaysKept: "days_kept",
  backupKey: "key",
  backupEndpoint: "endpoint",
  backupRegion: "region",
  backupSse: "sse",
  backupSseKeyId: "sse_key_id",
  tlsCert: "cert",
  tlsKey: "key",
  tlsCa: "ca",
  tlsClientAuth: "client_auth",
  tlsMinVersion: "min_version",
};

/** Settings that `config print` masks. */
export const SECRETS: ReadonlySet<ConfigName> = new Set([
  "clusterToken",
  "clusterSecret",
  "backupKey",
]);

/** `electionTimeoutMs` → `election_timeout_ms` */
export function snakeCase(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
}

/** `electionTimeoutMs` → `--election-timeout-ms` */
export function flagOf(name: ConfigName): string {
  return `--${snakeCase(name).replaceAll("_", "-")}`;
}

/** Lists every setting in table order, with its section and description. */
export function tableRows(): { name: ConfigName; section: string; description: string }[] {
  return Object.entries(SECTIONS).flatMap(([section, settings]) =>
    Object.entries(settings).map(([name, description]) => ({
      name: name as ConfigName,
      section,
      description: description as string,
    })),
  );
}
