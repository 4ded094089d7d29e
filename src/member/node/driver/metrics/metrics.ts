/** Counters since the node started. They are plain numbers, so counting costs one addition. */
export class Counters {
  /** Inputs processed by the Raft core. */
  steps = 0;
  /** Commands accepted into the proposal queue. */
  proposals = 0;
  /** Commands and reads rejected with `RATE_LIMITED`. */
  rateLimited = 0;
  /** Commands rejected because the disk is full. */
  diskFull = 0;
  /** Commands rejected by the core, usually because this node is not the leader. */
  proposalsRefused = 0;
  /** Commands that the leader proposed to expire leases. */
  expiries = 0;
  /** Calls that had to wait for the removal of expired keys, or for a search for them. */
  expiryWaits = 0;
  /** Commands that the leader proposed only to record the cluster time. */
  timeEntries = 0;
  /** Commands that the leader proposed for automatic history compaction. */
  compactions = 0;
  /** Maintenance commands that were rejected, and those with an unknown outcome. */
  upkeepRefused = 0;
  upkeepUnknown = 0;
  /** Entries submitted to the log. */
  entriesAppended = 0;
  /** Batches submitted to the log. */
  batchesWritten = 0;
  /** Entries applied, excluding those replayed during recovery. */
  entriesApplied = 0;
  /** Reads served at each consistency level. */
  readsEventual = 0;
  readsLease = 0;
  readsLinearizable = 0;
  /** Lease reads that fell back to a linearizable read because there was no valid lease. */
  leaseFallbacks = 0;
  messagesSent = 0;
  messagesReceived = 0;
  roleChanges = 0;
  /** Number of terms in which this node has seen a ready leader. */
  leaderChanges = 0;
  /** Batches that took `SLOW_WRITE_MS` or longer to write. */
  slowWrites = 0;
  /** Times that the wall clock jumped relative to the monotonic clock. */
  clockJumps = 0;
  /** Failed attempts to read old entries from disk for a peer. */
  logReadFailures = 0;
  /** Number and total size of the local snapshots saved. */
  snapshotsMade = 0;
  snapshotBytesMade = 0;
  /** Failed snapshot attempts, usually due to a full disk. */
  snapshotsFailed = 0;
  /** Backups and transfers that were canceled because they took disk space or had stalled. */
  snapshotsCanceled = 0;
  /** Checkpoints that were saved and that failed, and the bytes written to page files. */
  checkpointsMade = 0;
  checkpointsFailed = 0;
  checkpointBytes = 0;
  /** Finished passes that moved the live pages out of sparse files. */
  pageCleanings = 0;
  /** Finished passes that checked all stored pages. */
  pageScrubs = 0;
  logPurges = 0;
  logPurgeFailures = 0;
  /** Log purges forced by `logBytesMax` that dropped the entries retained for slow followers. */
  logTailsDropped = 0;
  /**
   * Log purges forced by `logBytesMax` that dropped the entries retained for a snapshot transfer.
   */
  transferHoldsDropped = 0;
  /** Commands rejected because the log reached `logBytesMax`. */
  logFull = 0;
  /** Snapshots that were sent to a peer and installed there. */
  snapshotsSent = 0;
  snapshotSendFailures = 0;
  snapshotChunksSent = 0;
  snapshotBytesSent = 0;
  /** Probes asking a peer for its next snapshot chunk, sent at the start and after timeouts. */
  snapshotQuestions = 0;
  /** Snapshots received from other nodes and installed. */
  snapshotsInstalled = 0;
  snapshotChunksReceived = 0;
  /** Received chunks with a bad CRC. */
  snapshotChunksDamaged = 0;
  /** Fully received snapshots with a bad checksum. */
  snapshotReceiptsDamaged = 0;
  /** Incoming transfers that failed with a disk error, usually a full disk. */
  snapshotReceiptFailures = 0;
  snapshotMessagesMalformed = 0;
}

/** The counters together with the current gauge values. */
export type DriverMetrics = Readonly<Counters> & {
  /** The pages and large values that are known to be damaged. */
  readonly pagesDamaged?: number;
  /** Number of times that the apply loop yielded to the event loop. */
  readonly applySlices: number;
  /** Number of times that the read scheduler yielded to the event loop. */
  readonly readSlices?: number;
  /** Number of times that a busy leader proposed a batch because its linger time expired. */
  readonly gatheringsExpired?: number;
  readonly pendingProposals: number;
  readonly pendingProposalBytes: number;
  readonly pendingReads: number;
  /** Writes that timed out before they were proposed. */
  readonly proposalsExpired: number;
  /** Writes whose log entry was overwritten by another leader. */
  readonly proposalsOverwritten: number;
  /** Writes with an unknown outcome. */
  readonly proposalsUnknown: number;
  readonly heldMessages: number;
  readonly heldMessagesDropped: number;
  readonly logBytes: number;
  /** Snapshots currently being sent to peers. */
  readonly snapshotsSending: number;
  /** 1 while a snapshot is being received, otherwise 0. */
  readonly snapshotsReceiving: number;
  /** Last index included in the newest snapshot or checkpoint, or 0 if there is none. */
  readonly snapshotIndex: number;
  /** The size of the page files, and of the pages and values in them that are in use. */
  readonly pageFileBytes?: number;
  readonly pageLiveBytes?: number;
  /** The memory of cached pages and values, and of pages that wait for a checkpoint. */
  readonly pageCacheBytes?: number;
  readonly pageChangedBytes?: number;
  /** Pages and large values that were read because they were not cached. */
  readonly pageReads?: number;
};
