import { isEngineError } from "../base/errors.ts";
import type { Driver } from "../member/node/driver/driver.ts";
import { membershipSource } from "../member/node/kv-node/membership-source.ts";
import { ProcessRef } from "../member/server/process-ref.ts";
import { keepWhileAwaited } from "./awaited-nodes.ts";
import type { EngineHandle } from "./engine-handle.ts";
import type { NodeView } from "./node-view.ts";

/** Returns the view of a node in this thread, whose pending calls then keep the process alive. */
export function driverView<Result>(driver: Driver<Result>): NodeView {
  keepWhileAwaited(driver, new ProcessRef());
  const { leader, readyLeader } = driver;
  return {
    get identity() {
      return driver.identity;
    },
    get state() {
      return driver.state;
    },
    get failure() {
      return driver.failure;
    },
    closed: driver.closed,
    leader,
    membership: membershipSource(driver),
    readiness: () => ({
      get current() {
        const { awaitsVote } = readyLeader;
        return { leader: leader.current, awaitsVote, waitsFor: driver.waitsFor };
      },
      get ended() {
        return readyLeader.ended;
      },
      subscribe: (listener) => readyLeader.subscribe(listener),
    }),
  };
}

const slowElectionMsMax = 30_000;

/**
 * Waits for a sole voter to elect itself, which takes one or two disk writes. A slow disk gets up
 * to 30 s for them. Does not throw if they take longer or the disk is full (local reads still
 * work), if `signal` aborts, or if the engine stops (`closed` reports why).
 */
export async function elected<Result>(
  engine: Pick<EngineHandle, "waitReady">,
  driver: Driver<Result>,
  signal: AbortSignal | undefined,
): Promise<void> {
  const { electionTimeoutMs: timeoutMs, condition, counters } = driver;
  for (let waitedMs = 0; waitedMs < slowElectionMsMax; waitedMs += timeoutMs) {
    const { batchesWritten } = counters;
    try {
      await engine.waitReady({ timeoutMs });
      return;
    } catch (error) {
      if (isEngineError(error, "CLOSED")) return;
      if (!isEngineError(error, "CLUSTER_UNAVAILABLE")) throw error;
    }
    const isUnderWay = driver.isWriting || counters.batchesWritten > batchesWritten;
    if (!isUnderWay || !condition.hasRoom || signal?.aborted) return;
  }
}
