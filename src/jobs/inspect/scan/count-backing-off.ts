import { textOf } from "../../../base/text.ts";
import type { QueueStatus } from "../../api/inspection-types.ts";
import { isMarkedBackoff } from "../../core/delay-mark.ts";
import type { Span } from "../../store/queue-keys.ts";
import type { JobSource } from "./job-source.ts";

/**
 * Every status and every scrape pays for the count. Backoffs are short and so come first in an index,
 * which lets it stop after `plannedInRow` other jobs. Only keys without a mark need their `records`.
 */
const scanMax = { keys: 10_000, plannedInRow: 1_000, records: 250 };
const pageKeys = 250;

/** Counts the delayed jobs that back off, starting with those that are due first. */
export async function countBackingOff(
  source: JobSource<never>,
  delayed: number,
): Promise<Pick<QueueStatus, "isBackingOffPartial"> & { readonly backingOff: number }> {
  if (delayed === 0) return { backingOff: 0 };
  const parts = await Promise.all(source.delayed.map((span) => countIn(source, span)));
  const found = parts.reduce((sum, part) => sum + part.found, 0);
  // `delayed` is from an earlier revision, and callers subtract one from the other.
  const backingOff = Math.min(found, delayed);
  return parts.some(({ isPartial }) => isPartial)
    ? { backingOff, isBackingOffPartial: true }
    : { backingOff };
}

async function countIn(source: JobSource<never>, { start, end }: Span) {
  const unmarked: Uint8Array[] = [];
  let [found, keys, plannedInRow, more] = [0, 0, 0, true];
  let at: { readonly revision: number } | undefined;
  while (more && keys < scanMax.keys && plannedInRow < scanMax.plannedInRow) {
    const page = await source.range({ start, end }, { ...at, limit: pageKeys });
    for (const { key, value } of page.entries) {
      const isBackoff = isMarkedBackoff(String.fromCharCode(key.at(-1)!));
      if (isBackoff === undefined) unmarked.push(value);
      if (isBackoff) found += 1;
      plannedInRow = isBackoff ? 0 : plannedInRow + 1;
    }
    keys += page.entries.length;
    at = { revision: page.revision };
    more = page.more;
    if (more) start = `${textOf(page.entries.at(-1)!.key)}\u0000`;
  }
  const ids = unmarked.slice(0, scanMax.records).map((value) => source.idOfEntry(value));
  while (ids.length > 0) {
    const jobs = await source.records(ids.splice(0, source.recordsPerRead));
    found += jobs.filter((job) => job?.isBackingOff).length;
  }
  return { found, isPartial: more || unmarked.length > scanMax.records };
}
