import { LOG_ORIGIN, type LogIndex } from "../../../base/ids.ts";
import { dataCorruption, naming } from "../storage-errors.ts";
import { BatchAppender } from "./batch-appender.ts";
import { drawNonce, type LogContext } from "./log-context.ts";
import { findLogFiles } from "./log-files.ts";
import { LogMap } from "./log-map.ts";
import { PREPARE_NAME, segmentName } from "./segment-name.ts";
import { readBuffer, SegmentReader } from "./segment-reader.ts";
import { findLaterBatch } from "./segment-scan.ts";
import { firstSegmentBytes } from "./segment-sizes.ts";
import { zeroFill } from "./zero-fill.ts";

/**
 * Durably creates an empty log: one segment with its first batch. Safe to call again after a crash
 * at any point. Throws `DATA_CORRUPTION` rather than replace a log that has been written to.
 */
export async function createLog(context: LogContext): Promise<void> {
  const { directory, fileSystem } = context;
  const bytes = firstSegmentBytes(context);
  await naming("creating", directory, () => fileSystem.mkdir(directory));
  await refuseUsedLog(context);
  const temporary = `${directory}/${PREPARE_NAME}`;
  const path = `${directory}/${segmentName(1)}`;
  await naming("creating", path, async () => {
    await zeroFill(fileSystem, temporary, { bytes, batchBytes: 0 }, () => false);
    await fileSystem.rename(temporary, path);
    await fileSystem.syncDirectory(directory);
    const file = await fileSystem.open(path, { access: "readWrite", durable: true });
    try {
      const commitIndex = 0 as LogIndex;
      const position = {
        nextSequence: 1,
        hardState: undefined,
        commitIndex,
        newest: "roll",
      } as const;
      const appender = new BatchAppender(context, new LogMap(LOG_ORIGIN), position);
      const held = { ordinal: 1, path, file, bytes };
      await appender.begin(held, drawNonce(context));
    } finally {
      await file.close();
    }
  });
}

/**
 * An interrupted creation leaves at most one segment with one batch. Anything more means that the
 * log has been used.
 */
async function refuseUsedLog(context: LogContext): Promise<void> {
  const { directory, fileSystem } = context;
  const { segments, spares } = await findLogFiles(context, () => undefined);
  if (segments.length === 0 && spares.length === 0) return;
  const path = `${directory}/${segmentName(segments[0] ?? spares[0]!.ordinal)}`;
  if (segments.length > 1 || segments[0] !== 1) throw identityMissing(path, 0);
  const status = await naming("reading", path, () => fileSystem.stat(path));
  const bytes = status?.bytes ?? 0;
  const file = await naming("opening", path, () =>
    fileSystem.open(path, { access: "read", durable: false }),
  );
  try {
    const reader = new SegmentReader(path, file, () => bytes, readBuffer(bytes));
    const wanted = { nonce: undefined, sequence: 1 };
    const used = await findLaterBatch(reader, { from: 0, to: bytes }, wanted);
    if (used !== undefined) throw identityMissing(path, used.offset);
  } finally {
    await file.close();
  }
}

function identityMissing(path: string, offset: number): Error {
  return dataCorruption(path, offset, "it belongs to a log, but the directory's identity is lost");
}
