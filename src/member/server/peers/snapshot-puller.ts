import { EngineError, isEngineError } from "../../../base/errors.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { Logger } from "../../../base/ports/logger.ts";
import { Backoff } from "../../../base/timing/backoff.ts";
import { sleep } from "../../../base/timing/sleep.ts";
import { LEADER_TRAILER, parseLeaderTrailer } from "../../../client/protocol/wire-errors.ts";
import type { SnapshotLabel } from "../../../raft/message.ts";
import type { SnapshotStore } from "../../../raft/ports/snapshot-store.ts";
import { nodeClock } from "../../../store/storage/node/node-clock.ts";
import { CALL_STATUS } from "../../../wire/rpc/call-status.ts";
import type { ReceivedHeaders } from "../../../wire/rpc/call-types.ts";
import type { PeerIdentity } from "../../node/members/handshake.ts";
import type { PeerProof } from "../../node/members/peer-proof.ts";
import { type Dial, dialer } from "../wire/dial.ts";
import { type PullProgress, PullRefused, pullOnce } from "./snapshot-pull.ts";

export interface PullSnapshotOptions {
  /** `host:port` of the leader or of members that know the leader, tried in rotation on failure. */
  readonly endpoints: readonly [string, ...string[]];
  /** @defaultValue plaintext gRPC */
  readonly dial?: Dial;
  /** The identity of the node that pulls the snapshot. */
  readonly identity: PeerIdentity;
  /** The cluster secret, if any. This node and the leader must both prove that they know it. */
  readonly secret?: PeerProof | undefined;
  readonly snapshots: SnapshotStore;
  readonly logger: Logger;
  readonly signal?: AbortSignal | undefined;
  /** @defaultValue the system clock */
  readonly clock?: Clock;
  /** Called after each chunk. An `EngineError` that it throws ends the download. @internal */
  readonly onChunk?: (progress: PullProgress) => void;
  /** Returns a random number in [0, 1). */
  readonly random?: () => number;
}

/** Maximum consecutive attempts without progress. */
const attemptsMax = 8;
const backoffFirstMs = 100;
const backoffMaxMs = 5_000;
const reportEveryMs = 1_000;

/**
 * Downloads the leader's latest snapshot into an empty node's store before the node starts.
 * Otherwise the leader would have to send the whole log, or send a snapshot while the cluster waits
 * for this node. Interrupted downloads resume. Resolves to the stored snapshot's label, or
 * `undefined` if the cluster has no snapshots.
 *
 * @throws EngineError `CLUSTER_UNAVAILABLE` after repeated attempts without progress,
 *   `INVALID_REQUEST` if the leader rejects this node, `DISK_FULL`, `STORAGE_IO_ERROR`
 */
export async function pullSnapshot(
  options: PullSnapshotOptions,
): Promise<SnapshotLabel | undefined> {
  const { logger, signal, clock = nodeClock, random = Math.random, dial = dialer() } = options;
  const backoff = new Backoff({ firstMs: backoffFirstMs, maxMs: backoffMaxMs }, random);
  const report = reporter(logger, clock);
  const { endpoints } = options;
  let [endpoint] = endpoints;
  let attempts = 0;
  let furthest = 0;
  for (;;) {
    signal?.throwIfAborted();
    try {
      return await pullOnce({
        ...options,
        dial,
        endpoint,
        onProgress: (progress) => {
          if (progress.bytes > furthest) attempts = 0;
          furthest = Math.max(furthest, progress.bytes);
          options.onChunk?.(progress);
          report(progress);
        },
      });
    } catch (error) {
      signal?.throwIfAborted();
      const next = classifyFailure(error, endpoint);
      if (next.kind === "none") return undefined;
      if (next.kind === "fatal") throw next.error;
      attempts++;
      if (attempts >= attemptsMax) {
        const message = `${next.reason} (${attempts} attempts in a row); check the leader's log`;
        throw new EngineError("CLUSTER_UNAVAILABLE", message, { cause: error });
      }
      endpoint = next.endpoint ?? endpoints[attempts % endpoints.length] ?? endpoint;
      logger.warn(`snapshot download was interrupted; resuming: ${next.reason}`);
      await sleep(clock, backoff.nextMs(), { signal, ref: false });
    }
  }
}

type RetryDecision =
  | { readonly kind: "none" }
  | { readonly kind: "fatal"; readonly error: unknown }
  | { readonly kind: "again"; readonly reason: string; readonly endpoint?: string };

/** Decides whether and where to retry after a failed attempt. */
function classifyFailure(error: unknown, endpoint: string): RetryDecision {
  if (isEngineError(error)) {
    // The data was corrupted in transit or on the leader, so download it again.
    if (error.code === "DATA_CORRUPTION") return { kind: "again", reason: error.message };
    return { kind: "fatal", error };
  }
  if (!(error instanceof PullRefused)) {
    return { kind: "again", reason: `${endpoint}: ${String(error)}` };
  }
  const { code, details, metadata } = error.end;
  const reason = `${endpoint}: ${details}`;
  switch (code) {
    case CALL_STATUS.NOT_FOUND:
    case CALL_STATUS.UNIMPLEMENTED:
      return { kind: "none" };
    case CALL_STATUS.PERMISSION_DENIED:
    case CALL_STATUS.INVALID_ARGUMENT:
      return {
        kind: "fatal",
        error: new EngineError("INVALID_REQUEST", reason, { cause: error }),
      };
    case CALL_STATUS.FAILED_PRECONDITION: {
      const leader = leaderOf(metadata);
      return leader === undefined
        ? { kind: "again", reason }
        : { kind: "again", reason, endpoint: leader };
    }
    default:
      return { kind: "again", reason };
  }
}

function leaderOf(trailers: ReceivedHeaders): string | undefined {
  const [text] = trailers.get(LEADER_TRAILER);
  const leader = text === undefined ? undefined : parseLeaderTrailer(text.toString());
  return leader === undefined || leader.address === "" ? undefined : leader.address;
}

function reporter(logger: Logger, clock: Clock): (progress: PullProgress) => void {
  let saidMs = Number.NEGATIVE_INFINITY;
  return ({ label, bytes }) => {
    const done = bytes >= label.bytes;
    if (!done && clock.nowMs() - saidMs < reportEveryMs) return;
    saidMs = clock.nowMs();
    const percent = Math.floor((bytes / label.bytes) * 100);
    const { index } = label.lastIncluded;
    // Released example programs match the start of this line.
    logger.info(`pulled ${percent} % of the snapshot at index ${index} (${label.bytes} bytes)`);
  };
}
