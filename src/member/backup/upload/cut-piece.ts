import { createHash } from "node:crypto";
import type { Entry } from "../../../raft/entry.ts";
import { isSystemCommand } from "../../node/driver/membership/system-command.ts";
import type { LogPosition } from "../format/backup-name.ts";
import { PieceWriter } from "../format/piece-format.ts";
import type { BackedUpNode } from "./backed-up-node.ts";
import type { WriteMark } from "./write-times.ts";

/** A piece ends with the first entry that makes it this large. It then fits one S3 request. */
export const PIECE_BYTES_MAX = 4 * 2 ** 20;
/** Decoding this much blocks the event loop for about a millisecond. */
const sliceBytesMax = 256 * 1024;
/** Room for the entry that fills a piece, so that the piece need not be copied. */
const slackBytes = 16 * 1024;

export interface CutPiece {
  readonly body: Uint8Array;
  readonly to: LogPosition;
  /** The last mark that the piece reaches, if any. */
  readonly reached: WriteMark | undefined;
}

/**
 * Encodes the log after the entry `after`, up to the last of `marks` or until the piece is full.
 * Resolves to `undefined` if the log no longer has these entries.
 */
export async function cutPiece(
  node: Pick<BackedUpNode, "readLog" | "logBytesAfter" | "recoveredIndex" | "opening">,
  after: number,
  given: readonly WriteMark[],
  signal: AbortSignal,
): Promise<CutPiece | undefined> {
  const writer = new PieceWriter(
    after,
    Math.min(node.logBytesAfter(after), PIECE_BYTES_MAX) + slackBytes,
  );
  // The entries that a start has replayed get a single mark, whose time is that of the start.
  const replayed = given.filter((mark, at) => {
    const isAfterStart = (given[at - 1]?.index ?? after) >= node.recoveredIndex;
    // The last of those entries may have been applied together with the first of the new term.
    return (
      !isAfterStart &&
      (mark.index <= node.recoveredIndex || mark.revision <= node.opening().revision)
    );
  }).length;
  const marks = given.slice(Math.max(0, replayed - 1));
  if (replayed > 0) writer.markLate();
  const end = marks.at(-1)!.index + 1;
  let next = 0;
  for (let from = after + 1; ;) {
    signal.throwIfAborted();
    const entries = await node.readLog(from, end, sliceBytesMax);
    if (entries === undefined) return undefined;
    for (const entry of entries) {
      const { index, payload } = entry;
      if (payload.kind === "command" && !isSystemCommand(payload.command)) {
        writer.add(index, payload.command);
      }
      const mark = marks[next]!;
      const isMarked = index === mark.index;
      const isLast = index + 1 === end || writer.bytes >= PIECE_BYTES_MAX;
      if (isMarked || isLast) writer.mark(index, mark.atMs, isMarked ? mark.revision : undefined);
      if (isMarked) next++;
      if (isLast) return { body: writer.finish(), to: positionOf(entry), reached: marks[next - 1] };
    }
    from += entries.length;
  }
}

/** Resolves to the position of an applied entry, or to `undefined` if the log does not have it. */
export async function positionAt(
  node: Pick<BackedUpNode, "readLog" | "lastApplied">,
  index: number,
): Promise<LogPosition | undefined> {
  const entries = index > node.lastApplied() ? undefined : await node.readLog(index, index + 1, 1);
  return entries && positionOf(entries[0]!);
}

/** The tag of an entry that was no longer in the log. No log can be compared with it. */
export const UNKNOWN_TAG = "00000000";

/** Like `positionAt`, for a new series, which needs only the entries after `index`. */
export async function startAt(
  node: Pick<BackedUpNode, "readLog" | "lastApplied">,
  index: number,
): Promise<LogPosition | undefined> {
  const position = await positionAt(node, index);
  if (position !== undefined) return position;
  const hasRest = index === node.lastApplied() || (await positionAt(node, index + 1)) !== undefined;
  return hasRest ? { index, tag: UNKNOWN_TAG } : undefined;
}

function positionOf({ index, term, payload }: Entry): LogPosition {
  const hash = createHash("sha256").update(`${term} ${payload.kind} `);
  if (payload.kind === "command") hash.update(payload.command);
  return { index, tag: hash.digest("hex").slice(0, 8) };
}
