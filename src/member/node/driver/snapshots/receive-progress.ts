import type { Clock } from "../../../../base/ports/clock.ts";
import type { Logger } from "../../../../base/ports/logger.ts";
import type { SnapshotLabel } from "../../../../raft/message.ts";
import type { RecoveryProgress } from "../../../../raft/ports/storage-engine.ts";

export interface ReceiveProgressSetup {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly onProgress?: ((progress: RecoveryProgress) => void) | undefined;
}

const reportEveryMs = 250;
const logEveryMs = 10_000;

/** Returns a function that reports how much of a snapshot is done. A short transfer is silent. */
export function receiveProgress(
  { clock, logger, onProgress }: ReceiveProgressSetup,
  { bytes: total, lastIncluded }: SnapshotLabel,
): (step: "received" | "loaded", done: number) => void {
  let [reportedMs, loggedMs] = [clock.nowMs(), clock.nowMs()];
  return (step, done) => {
    const nowMs = clock.nowMs();
    if (nowMs - reportedMs < reportEveryMs) return;
    reportedMs = nowMs;
    const isReceiving = step === "received";
    onProgress?.({ phase: "snapshot", done, total, unit: "bytes", isReceiving });
    if (nowMs - loggedMs < logEveryMs) return;
    loggedMs = nowMs;
    const percent = Math.floor((100 * done) / total);
    logger.info(
      `snapshot up to entry ${lastIncluded.index}: ${step} ${percent}% of ${total} bytes`,
    );
  };
}
