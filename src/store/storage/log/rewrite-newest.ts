import type { LogIndex } from "../../../base/ids.ts";
import { invariant } from "../../../base/invariant.ts";
import { SECTOR_BYTES } from "../format/log-format.ts";
import { dataCorruption, naming } from "../storage-errors.ts";
import { BatchAppender } from "./batch-appender.ts";
import type { LogContext } from "./log-context.ts";
import type { LogMap } from "./log-map.ts";
import type { RecoveredState } from "./recover-log.ts";

/**
 * Makes the tail of a recovered log durable and unambiguous before anything relies on it.
 *
 * The newest batch may exist only in the page cache, if its writer was killed before the sync or
 * the sync failed. So this rewrites the same bytes in place. It then appends a seal, which also
 * overwrites the header of any discarded batch.
 */
export async function rewriteNewest(
  context: LogContext,
  state: RecoveredState,
): Promise<{ readonly map: LogMap; readonly appender: BatchAppender }> {
  const { replay, newest } = state;
  const map = replay.map;
  invariant(map !== undefined, "the recovered log has no segments");
  const segment = map.current;
  const bytes = new Uint8Array(newest.bytes);
  await naming("rewriting", segment.path, async () => {
    const count = await segment.file.read(bytes, 0, bytes.length, newest.offset);
    if (count !== bytes.length) {
      throw dataCorruption(segment.path, newest.offset, `only ${count} bytes could be reread`);
    }
    await segment.file.write(bytes, 0, bytes.length, newest.offset);
  });
  const { hardState } = replay;
  const commitIndex = Math.min(replay.commitIndex, map.last.index) as LogIndex;
  const nextSequence = newest.sequence + 1;
  const position = { nextSequence, hardState, commitIndex, newest: newest.kind };
  const appender = new BatchAppender(context, map, position);
  const wantsSeal = newest.kind !== "roll" && (newest.kind !== "seal" || state.wasCut);
  if (wantsSeal && segment.hasRoomFor(SECTOR_BYTES)) await appender.seal(commitIndex);
  return { map, appender };
}
