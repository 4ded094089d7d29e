import type { Entry, LogId, LogIndex } from "@d-engine/core";
import type { LogContext } from "../log/log-context.js";
import { LogReader } from "../log/log-reader.js";
import { PendingWrites } from "../log/pending-writes.js";
import type { LogPart } from "./readable-state.js";

/** Yields the entries after `position` in these log parts, in order, in chunks of about 1 MiB. */
export async function* entriesOf(
  context: LogContext,
  position: LogId,
  parts: readonly LogPart[],
): AsyncGenerator<readonly Entry[]> {
  let next = position.index + 1;
  for (const { map, upTo } of parts) {
    const reader = new LogReader(context, map, new PendingWrites(map.last.index));
    while (next <= upTo) {
      const piece = await reader.read(next as LogIndex, (upTo + 1) as LogIndex, pieceBytes);
      yield piece;
      next += piece.length;
    }
  }
}

const pieceBytes = 1024 * 1024;
