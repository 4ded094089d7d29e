import type { LogIndex } from "../../base/ids.ts";
import type { RaftOptions } from "../options.ts";
import { InflightWindow } from "./inflight.ts";

/**
 * How a leader replicates to one peer.
 * - `probe`: the match point is unknown, so only one request is sent at a time.
 * - `replicate`: the logs match, so requests are pipelined and `nextIndex` runs ahead of responses.
 * - `snapshot`: the peer needs compacted entries. The core sends only heartbeats while the driver
 *   sends a snapshot.
 */
export type ReplicationState = "probe" | "replicate" | "snapshot";

/** A leader's replication state for one peer. It is discarded when leadership ends. */
export class Progress {
  state: ReplicationState = "probe";
  /** The peer's log is durable and matches ours up to this index. It never decreases. */
  matchIndex = 0 as LogIndex;
  /**
   * The round that was current when `matchIndex` last rose. A response to a later round must come
   * from a log at least that long.
   */
  matchedRound = 0;
  /** The next entry to send. Invariant: nextIndex > matchIndex. */
  nextIndex: LogIndex;
  /**
   * In `probe`, whether a request is outstanding. If it is lost, the next heartbeat probes the same
   * index and its response serves instead.
   */
  probeSent = false;
  /**
   * The round that was current when a rejection ended `replicate`. Responses up to this round may
   * be for requests sent before then, so they end the probe only if they raise the match index.
   */
  refusedRound = 0;
  /** Whether entries are being read from disk for this peer. Only one read runs at a time. */
  readingLog = false;
  /** After a failed snapshot transfer, the earliest time at which a response triggers a retry. */
  resendSnapshotMs: number | undefined;
  readonly inflight: InflightWindow;
  /**
   * The highest commit index sent to the peer, used to notify an idle follower of newer commits.
   */
  sentCommit = 0 as LogIndex;
  /** When the peer last responded in this term, for check-quorum. */
  heardMs: number;
  /** The latest round that the peer has acknowledged; initially 0. */
  ackedRound = 0;
  /** When `ackedRound` was sent. Leases count from this time. */
  ackedRoundSentMs = Number.NEGATIVE_INFINITY;
  /** The election timeout that the peer promised for `ackedRound`, or 0 if none. */
  promisedTimeoutMs = 0;
  /** Responses to rounds before this one came from a removed node with the same id. */
  readonly firstRound: number;

  constructor(nextIndex: LogIndex, nowMs: number, options: RaftOptions, firstRound = 0) {
    this.nextIndex = nextIndex;
    this.firstRound = firstRound;
    this.heardMs = nowMs;
    this.inflight = new InflightWindow(options.inflightMessagesMax, options.inflightBytesMax);
  }

  /** Whether another request with entries may be sent now. */
  get mayReplicate(): boolean {
    if (this.readingLog || this.state === "snapshot") return false;
    return this.state === "probe" ? !this.probeSent : !this.inflight.full;
  }

  /**
   * Raises the match index. A stale response changes nothing.
   * @param round - the round echoed by the response, if any
   */
  acknowledge(matchIndex: LogIndex, round?: number): void {
    const raises = matchIndex > this.matchIndex;
    if (raises) {
      this.matchIndex = matchIndex;
      if (this.nextIndex <= matchIndex) this.nextIndex = (matchIndex + 1) as LogIndex;
    }
    this.inflight.freeTo(this.matchIndex);
    if (this.state === "probe") {
      // After reordered requests cause a rejection, the other in-flight requests are acknowledged
      // before the peer has persisted any of them. If those responses reopened the window, each one
      // would resend the whole window at network speed until the disk caught up.
      if (!raises && round !== undefined && round <= this.refusedRound) return;
      this.state = "replicate";
    }
    this.probeSent = false;
  }

  /** Handles a rejection by probing from `nextIndex`. */
  refuse(nextIndex: LogIndex, round: number): void {
    if (this.state === "replicate") this.refusedRound = round;
    this.becomeProbe(nextIndex);
  }

  /** Returns to probing for the match point, starting at `nextIndex`. */
  becomeProbe(nextIndex: LogIndex): void {
    this.state = "probe";
    this.nextIndex = Math.max(nextIndex, this.matchIndex + 1) as LogIndex;
    this.probeSent = false;
    this.inflight.clear();
  }

  becomeSnapshot(): void {
    this.state = "snapshot";
    this.probeSent = false;
    this.resendSnapshotMs = undefined;
    this.inflight.clear();
  }
}
