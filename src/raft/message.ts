import type { LogId, LogIndex, NodeId, Term } from "../base/ids.ts";
import type { Entry } from "./entry.ts";

/** A message and its recipient. The sender is the node whose effects contain it. */
export interface Envelope {
  readonly to: NodeId;
  readonly message: Message;
}

/** Any message between Raft nodes. The wire encodings are in the `codec` package. */
export type Message =
  | AppendEntries
  | AppendEntriesResponse
  | RequestVote
  | RequestVoteResponse
  | PreVote
  | PreVoteResponse
  | TimeoutNow
  | ReadIndex
  | ReadIndexResponse
  | InstallSnapshot
  | InstallSnapshotResponse;

/** Replicates entries, or acts as a heartbeat if it has none (paper §5.3, Figure 2). */
export interface AppendEntries {
  readonly kind: "appendEntries";
  readonly term: Term;
  readonly leaderId: NodeId;
  /** The entry just before `entries[0]`. At the start of the log it is an ordinary (0, 0). */
  readonly prev: LogId;
  /** Contiguous entries starting at `prev.index + 1`. */
  readonly entries: readonly Entry[];
  readonly leaderCommit: LogIndex;
  /** The leader's heartbeat round within its term. The response echoes it. */
  readonly round: number;
}

export interface AppendEntriesResponse {
  readonly kind: "appendEntriesResponse";
  /** The responder's term after handling the request. */
  readonly term: Term;
  /** The request's round, or `undefined` from another implementation that does not echo it. */
  readonly round: number | undefined;
  /** The responder's minimum election timeout in milliseconds, or 0 if unknown. */
  readonly minElectionTimeoutMs: number;
  /** Set if the responder has no disk space for another segment. Only drivers use this field. */
  readonly noRoom?: true;
  readonly result: AppendResult;
  /**
   * Set locally by the transport for the response to an out-of-band heartbeat. It shows that the
   * peer is following, but `result` says nothing about where its log ends.
   */
  readonly isPulse?: boolean | undefined;
}

export type AppendResult =
  /**
   * The log matches and is durable up to `lastMatch`, which never exceeds the request's last entry.
   */
  | { readonly kind: "success"; readonly lastMatch: LogId }
  /**
   * The log does not contain `prev`. `index` is where to probe next: the first index of the
   * conflicting `term`, or the last index + 1 if the log is too short.
   */
  | { readonly kind: "conflict"; readonly term: Term | undefined; readonly index: LogIndex }
  /** Rejected because the responder is in a later term (`response.term`). */
  | { readonly kind: "higherTerm" };

/** Requests a vote (paper §5.2). Sent only once the candidate's term and own vote are durable. */
export interface RequestVote {
  readonly kind: "requestVote";
  readonly term: Term;
  readonly lastLog: LogId;
  /** Set for a leadership transfer, which overrides the voter's leader stickiness. */
  readonly leadershipTransfer: boolean;
}

export interface RequestVoteResponse {
  readonly kind: "requestVoteResponse";
  /** The responder's term after handling the request. */
  readonly term: Term;
  readonly granted: boolean;
  readonly lastLog: LogId;
}

/** Asks whether the sender could win an election in `term`, but changes no term (thesis §9.6). */
export interface PreVote {
  readonly kind: "preVote";
  /** The term that the sender would campaign in: its current term plus one. */
  readonly term: Term;
  readonly lastLog: LogId;
}

export interface PreVoteResponse {
  readonly kind: "preVoteResponse";
  /**
   * The responder's current term. If it is higher, the pre-candidate adopts it before asking again.
   */
  readonly term: Term;
  /** The campaign term from the request. */
  readonly campaignTerm: Term;
  readonly granted: boolean;
}

/** Instructs the target of a leadership transfer to campaign immediately in `term + 1`. */
export interface TimeoutNow {
  readonly kind: "timeoutNow";
  readonly term: Term;
}

/**
 * Uniquely identifies a read-index request across restarts, using a startup nonce and a counter.
 */
export interface ReadIndexId {
  readonly nonce: number;
  readonly sequence: number;
}

/** A follower or learner asks the leader for an index that a linearizable read must wait for. */
export interface ReadIndex {
  readonly kind: "readIndex";
  readonly term: Term;
  readonly id: ReadIndexId;
}

export interface ReadIndexResponse {
  readonly kind: "readIndexResponse";
  readonly term: Term;
  readonly id: ReadIndexId;
  /** The read index, or `undefined` if the responder is not the leader or is overloaded. */
  readonly index: LogIndex | undefined;
}

/** Identifies a snapshot. The same last entry implies the same state, but not the same bytes. */
export interface SnapshotLabel {
  /** The last log entry included in the snapshot. */
  readonly lastIncluded: LogId;
  /** SHA-256 of the whole file, 32 bytes. */
  readonly checksum: Uint8Array;
  /** Size of the whole file in bytes. */
  readonly bytes: number;
}

/** One chunk of a snapshot file. All chunks except the last have the same size. */
export interface SnapshotChunk {
  /** The chunk's position in the file, starting at 0. */
  readonly sequence: number;
  /** CRC-32 of `data`. */
  readonly crc32: number;
  readonly data: Uint8Array;
}

/**
 * Sends part of a snapshot (paper §7). Each response names the next chunk needed, so an interrupted
 * transfer can resume. A request without chunks only asks for that position.
 */
export interface InstallSnapshot {
  readonly kind: "installSnapshot";
  readonly term: Term;
  readonly leaderId: NodeId;
  readonly label: SnapshotLabel;
  readonly totalChunks: number;
  /** Size in bytes of every chunk except the last. */
  readonly chunkBytes: number;
  /** Zero or more consecutive chunks. */
  readonly chunks: readonly SnapshotChunk[];
}

export interface InstallSnapshotResponse {
  readonly kind: "installSnapshotResponse";
  /** The responder's term after handling the request. */
  readonly term: Term;
  /** Identifies the snapshot that this response refers to. */
  readonly lastIncluded: LogId;
  /** The next chunk needed, or 0 to start over. Ignored if `installed` is true. */
  readonly nextChunk: number;
  /** Whether the responder durably holds everything up to `lastIncluded`. */
  readonly installed: boolean;
}
