import type { EngineSettings } from "@d-engine/server";
import type { LogLevel } from "../cli/log-levels.js";
import type { PortConfig } from "../node-port.js";

type Ports = { readonly [K in keyof PortConfig]-?: PortConfig[K] | undefined };

/** Everything that a file, the environment or a command line can set about a node. */
export interface ConfigValues extends Omit<EngineSettings, "address" | "nodeId">, Ports {
  readonly nodeId: number | "auto";
  readonly dataDir: string;
  /** For nodes that are started from the command line; programs bring their own logger. */
  readonly logLevel: LogLevel | undefined;
}

/** The name of a setting among the options of `EmbeddedEngine.start`. */
export type ConfigName = keyof ConfigValues;

/**
 * Every setting with its section and what it means. Its key there is its name in snake_case, but
 * for those of `OWN_KEYS`. Types only are imported here: the command line reads this table whatever
 * the command, and must not load a node for it.
 */
export const SECTIONS = {
  cluster: {
    nodeId:
      "id of this node in its cluster; auto, the default with a pattern, is the member of " +
      "initial_cluster with this machine's host name or IP address; first start only",
    listen:
      "address to listen on; by default the one in initial_cluster, or 127.0.0.1:9081; with a " +
      "pattern of host names, all interfaces",
    advertise: "address at which clients and peers reach the node, if it is another one",
    initialCluster:
      "all first members of a new cluster, including this node, as a list, as " +
      "id=host:port,... or as a pattern such as node-{1..3}:9081, with which later nodes, such as " +
      "node-4, join; later it only helps to find members that have moved",
    join: "members of the running cluster that this node should join; first start only",
    joinAs: "whether a joining node becomes a voter once it has caught up, or never votes",
    joinTimeoutMs: "how long a joining node keeps trying to be admitted",
    clusterToken:
      "distinguishes clusters with the same first members; the same on all members, first start " +
      "only",
    foundWithout: "ids of first members that were lost before the cluster existed",
    zone: "what fails together with this node, such as an availability zone; free text",
    replaceAfterMs:
      "silence of a member after which an empty directory under its id may take its place, and a " +
      "waiting learner its vote; 0: only by hand",
  },
  "raft.election": {
    electionTimeoutMs:
      "silence of the leader, times a random factor from 1 to 2, after which another node tries " +
      "to take over; too low causes needless elections, too high slows failover",
  },
  "raft.replication": {
    heartbeatIntervalMs:
      "time between two heartbeats of the leader; up to a quarter of `election_timeout_ms` while " +
      "nothing is written",
    appendEntriesMax: "maximum number of log entries in one message to a follower",
    appendBytesMax:
      "maximum bytes of entries in such a message; a single larger entry is sent alone",
    inflightMessagesMax:
      "maximum number of these messages that a follower has not acknowledged yet",
    inflightBytesMax: "maximum bytes of entries that a follower has not acknowledged yet",
    heldMessagesMax: "maximum number of messages held back for a slow disk; newer ones are dropped",
  },
  "raft.read_consistency": {
    defaultConsistency: "consistency of reads that do not choose one",
    allowClientOverride: "whether reads may choose another consistency",
    leaseDurationMs:
      "how long the leader may answer lease reads after it last reached a majority; by default " +
      "derived from the election timeout",
    clockDriftMax: "how much faster one member's clock may run than another's, as a fraction",
    clockJumpMs: "jump of the system clock after which the leader gives up its read lease",
    readRequestsMax:
      "maximum number of read requests to the leader that a follower has open at once",
  },
  "raft.batching": {
    proposalEntriesMax: "maximum number of writes handed to the log together",
    proposalBytesMax: "maximum bytes handed to the log together; a single larger write goes alone",
    eagerEntries:
      "number of gathered writes that an idle log takes at once, instead of at the end of the " +
      "event loop's turn; a busy leader holds a smaller number back until earlier writes are " +
      "committed, and then for up to one commit time more",
    applySliceMs: "longest time that applying entries may block the event loop",
  },
  "raft.backpressure": {
    pendingProposalsMax: "maximum number of waiting writes",
    pendingProposalBytesMax: "maximum bytes of waiting writes",
    uncommittedBytesMax: "maximum bytes of writes that the leader has not committed yet",
    pendingReadsMax: "maximum number of waiting reads",
    retryAfterMs: "how long RATE_LIMITED tells callers to wait",
  },
  "raft.snapshot": {
    snapshotEntries: "number of applied entries after which a node takes a snapshot",
    snapshotLogBytes: "bytes of applied entries after which a node takes a snapshot",
    snapshotsKept: "number of snapshots kept on disk",
    snapshotChunkBytes: "size of the pieces in which a snapshot is sent",
    snapshotWindowChunks:
      "maximum number of pieces in one message, and so in memory for each follower",
    snapshotTransfersMax: "maximum number of snapshots sent at the same time; other followers wait",
    snapshotBytesPerSecond:
      "maximum bytes of snapshots sent per second to all followers; 0: no limit",
  },
  "raft.log": {
    logTailBytes:
      "size of the log kept from before the newest snapshot, for followers that are slow or " +
      "were away",
    logBytesMax:
      "size of the log at which that part is deleted, too; if this is not enough, writes are " +
      "refused until the next snapshot",
    logCacheBytes:
      "memory for entries that a member still lacks; beyond it they are read from the disk",
    segmentBytes:
      "size of each log file, and of the largest entry; old files are deleted as a whole",
    batchBytesMax: "maximum bytes in one write to the log; a single larger entry goes alone",
    sealAfterMs: "idle time after which the last write to the log is marked as complete",
    spareSegmentsMax: "number of old log files kept for reuse",
  },
  "raft.membership": {
    autoPromote: "whether learners that have caught up become voters by themselves",
    promotionLagMax: "number of entries that a learner may lack and still count as caught up",
  },
  "raft.watch": {
    watchesMax: "maximum number of open watches; more are refused with RATE_LIMITED",
    watchEventsMax: "maximum number of unread events of a watch; with more, it is canceled",
    watchBytesMax: "maximum unread bytes of a watch; with more, it is canceled",
    watchSliceEvents: "number of old events read for a watch before other work gets its turn",
    watchProgressMs: "how often an idle watch reports up to which revision nothing was missed",
  },
  store: {
    keyBytesMax: "maximum length of a key",
    valueBytesMax:
      "maximum length of a value, up to 536805376; two values and a key must fit into " +
      "request_bytes_max and segment_bytes",
    keysMax: "maximum number of keys",
    storeBytesMax:
      "memory that the store may use, which limits the whole cluster; 0: what heap and memory " +
      "allow",
    txnOperationsMax:
      "maximum number of operations in both branches of a transaction, and of comparisons",
    leasesMax: "maximum number of leases",
    historyEventsMax: "number of old events at which the oldest quarter is compacted",
    historyBytesMax: "memory for old events at which the oldest quarter is compacted",
    historyRetentionMs: "how long overwritten and deleted values are kept; 0: no time limit",
  },
  etcd: {
    etcd: "whether the port also speaks the API of etcd v3; the same on all members",
  },
  tls: {
    tlsCert: "file with the node's certificate (PEM); with it, the port accepts TLS only",
    tlsKey: "file with its key (PEM); both files are read again when they change",
    tlsCa: "file with the CA that signs the certificates of members and clients",
    tlsClientAuth: "whether everybody who connects needs a certificate from this CA",
    tlsMinVersion: "oldest TLS version accepted",
    clusterSecret:
      "secret of at least 16 characters with which members recognize each other; best set in " +
      "the environment",
  },
  limits: {
    connectionsMax: "maximum number of connections from clients and peers; more are closed at once",
    connectionsPerAddressMax: "the same for a single address",
    adminConnectionsMax: "maximum number of connections to the operators' port",
    adminConnectionsPerAddressMax: "the same for a single address, at the operators' port",
    callsPerConnectionMax: "maximum number of open calls on a connection; more wait at the client",
    watchesPerConnectionMax:
      "maximum number of watches on a connection; more are refused with RATE_LIMITED",
    requestBytesMax: "largest request from clients and peers, the same on all members",
    answerBytesMax: "maximum bytes of keys and values in one answer",
    unsentBytesMax:
      "maximum bytes of unread answers on a connection; further calls fail with OUTCOME_UNKNOWN",
    headerBytesMax: "maximum bytes of headers, including tokens, in one call",
    handshakeTimeoutMs: "how long a new connection may take for TLS and the start of HTTP",
    connectionIdleMs: "how long a connection may stay open without calls",
    keepaliveIntervalMs: "how often the node checks that the other end of a connection is alive",
    keepaliveTimeoutMs: "how long the other end may take to answer; then the connection is closed",
    idlePingsMax:
      "maximum number of pings per minute on a connection without calls; with more, it is " +
      "closed (too_many_pings)",
    slowRequestMs: "how long a request may take to arrive; then the call ends without effect",
    slowReaderMs:
      "how long a client may read nothing of an answer before its call is canceled; ten times " +
      "as long while it reads others",
    grpcFraming: "deprecated and without effect; library logs a warning",
  },
  server: {
    dataDir: "directory for the data; created if it is missing",
    adminListen: "address for health checks, metrics and the console, over HTTP",
    console:
      "what the console shows: nothing, the status, also keys (readOnly), or also buttons for " +
      "changes (full)",
    requestTimeoutMs: "how long a call may take if it does not set a timeout",
    closeTimeoutMs: "how long a closing node lets accepted work finish",
    logLevel: "write JSON log lines from this level on to stderr (d-engine start only)",
  },
} as const satisfies Readonly<Record<string, { readonly [K in ConfigName]?: string }>>;

/** Keys that are not their setting's name, because d-engine for Rust calls them so. */
export const OWN_KEYS: { readonly [K in ConfigName]?: string } = {
  listen: "listen_address",
  advertise: "advertise_address",
  adminListen: "admin_listen_address",
  etcd: "enabled",
  tlsCert: "cert",
  tlsKey: "key",
  tlsCa: "ca",
  tlsClientAuth: "client_auth",
  tlsMinVersion: "min_version",
};

/** What `config print` does not show. */
export const SECRETS: ReadonlySet<ConfigName> = new Set(["clusterToken", "clusterSecret"]);

/** `electionTimeoutMs` → `election_timeout_ms` */
export function snakeCase(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
}

/** `electionTimeoutMs` → `--election-timeout-ms` */
export function flagOf(name: ConfigName): string {
  return `--${snakeCase(name).replaceAll("_", "-")}`;
}

/** Every setting in the order of the table, with its section and meaning. */
export function tableRows(): { name: ConfigName; section: string; description: string }[] {
  return Object.entries(SECTIONS).flatMap(([section, settings]) =>
    Object.entries(settings).map(([name, description]) => ({
      name: name as ConfigName,
      section,
      description: description as string,
    })),
  );
}
