import type { Clock } from "../../../base/ports/clock.ts";
import type { Logger } from "../../../base/ports/logger.ts";
import { parseName } from "../../backup/format/backup-name.ts";
import type { BackupTarget } from "../../backup/targets/backup-target.ts";

/** How many bytes one step of a restore has handled. */
export interface RestoreProgress {
  readonly step: string;
  readonly done: number;
  /** An estimate. */
  readonly total?: number | undefined;
}

export type OnRestoreProgress = (progress: RestoreProgress) => void;

export const RESTORE_STEPS = {
  backup: "reading the backup",
  pieces: "replaying the later writes",
  directory: "writing the data directory",
  check: "checking the restored data",
} as const;

const logEveryMs = 10_000;

/** Yields `pieces`, and calls `onBytes` with their total size so far. */
export async function* counting(
  pieces: AsyncIterable<Uint8Array>,
  onBytes: (done: number) => void,
): AsyncGenerator<Uint8Array, void> {
  let done = 0;
  for await (const piece of pieces) {
    done += piece.length;
    onBytes(done);
    yield piece;
  }
}

/** Yields the snapshot that a data directory is being made from, and reports that step. */
export function reportedAsWritten(
  snapshot: AsyncIterable<Uint8Array>,
  total: number,
  report: OnRestoreProgress | undefined,
): AsyncIterable<Uint8Array> {
  return counting(snapshot, (done) => report?.({ step: RESTORE_STEPS.directory, done, total }));
}

/** Returns a target that reports what is read from it. */
export function reportingTarget(target: BackupTarget, report: OnRestoreProgress): BackupTarget {
  const sizes = new Map<string, number>();
  let pieceBytes = 0;
  return {
    describe: (name) => target.describe(name),
    write: (...args) => target.write(...args),
    remove: (name) => target.remove(name),
    removeUnfinished: (isOurs) => target.removeUnfinished(isOurs),
    async list(after) {
      const entries = await target.list(after);
      for (const { name, bytes } of entries) sizes.set(name, bytes);
      return entries;
    },
    read(name) {
      const total = sizes.get(name);
      if (parseName(name)?.kind === "backup") {
        return counting(target.read(name), (done) =>
          report({ step: RESTORE_STEPS.backup, done, total }),
        );
      }
      report({ step: RESTORE_STEPS.pieces, done: pieceBytes });
      pieceBytes += total ?? 0;
      return target.read(name);
    },
  };
}

/** Logs a line every ten seconds. */
export function loggedProgress(
  logger: Pick<Logger, "info">,
  clock: Pick<Clock, "nowMs">,
): OnRestoreProgress {
  let loggedMs = clock.nowMs();
  return ({ step, done, total = 0 }) => {
    if (clock.nowMs() - loggedMs < logEveryMs) return;
    loggedMs = clock.nowMs();
    logger.info(`restoring, ${step}: ${done}${done < total ? ` of ${total}` : ""} bytes`);
  };
}
