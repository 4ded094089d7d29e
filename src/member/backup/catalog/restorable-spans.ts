import { compareProgress, type Progress } from "../format/backup-name.ts";
import { endOf } from "./choose-backup.ts";
import type { StoredLine } from "./stored-line.ts";

export interface Point {
  readonly atMs: number;
  readonly revision: number;
}

/** Any point from `from` to `to` can be restored. */
export interface RestorableSpan {
  readonly clusterId: string;
  readonly line: string;
  readonly from: Point;
  readonly to: Point;
  /** Whether the target has later writes that no backup leads to. */
  readonly endsInGap: boolean;
}

/** Returns a store's spans, oldest first. It goes by names, and so does not see damage. */
export function restorableSpans(store: StoredLine): RestorableSpan[] {
  const spans: { from: Point; to: Point & Progress }[] = [];
  for (const backup of store.backups) {
    const [last, end] = [spans.at(-1), endOf(store, backup)];
    if (last === undefined || compareProgress(backup, last.to) > 0)
      spans.push({ from: backup, to: end });
    else if (compareProgress(end, last.to) >= 0) last.to = end;
  }
  return spans.map(({ from, to }, at) => {
    const next = spans[at + 1]?.from.revision ?? Number.POSITIVE_INFINITY;
    const endsInGap = store.pieces.some(
      ({ revision }) => revision > to.revision && revision < next,
    );
    return {
      clusterId: store.clusterId,
      line: store.id,
      from: pointOf(from),
      to: pointOf(to),
      endsInGap,
    };
  });
}

function pointOf({ atMs, revision }: Point): Point {
  return { atMs, revision };
}
