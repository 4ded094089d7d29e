import { LOG_ORIGIN, type LogIndex } from "../../../base/ids.ts";
import type { LogStore } from "../../../raft/ports/log-store.ts";
import type { LogContext } from "../log/log-context.ts";
import { LogReader } from "../log/log-reader.ts";
import { PendingWrites } from "../log/pending-writes.ts";
import { withTerm } from "../log/reconcile-snapshot.ts";
import { TermRuns } from "../log/term-runs.ts";
import type { ReadableState } from "./readable-state.ts";
import type { LogSurvey } from "./survey-log.ts";

/** The part of a log store that recovery uses. */
export type ReadOnlyLog = Required<Pick<LogStore, "recovered" | "read" | "locationOf">>;

/** Presents the entries of `state` as a log that has been purged up to the state's snapshot. */
export function stateLog(context: LogContext, log: LogSurvey, state: ReadableState): ReadOnlyLog {
  const base = state.snapshot?.lastIncluded ?? LOG_ORIGIN;
  const parts = state.parts.map((part) => {
    const pending = new PendingWrites(part.map.last.index);
    return { ...part, reader: new LogReader(context, part.map, pending) };
  });
  const partWith = (index: LogIndex) => parts.find(({ upTo }) => index <= upTo);
  return {
    recovered: {
      hardState: withTerm(
        log.stretches.flatMap((stretch) => stretch.hardState ?? []).at(-1),
        base.term,
      ),
      base,
      last: state.last,
      commitIndex: state.committed,
      termRuns: termsOf(state).toArray(),
    },
    read(from, to, bytesMax) {
      const { reader, upTo } = partWith(from)!;
      return reader.read(from, Math.min(to, upTo + 1) as LogIndex, bytesMax);
    },
    locationOf: (index) => partWith(index)?.map.locationOf(index),
  };
}

function termsOf({ snapshot, parts }: ReadableState): TermRuns {
  const terms = new TermRuns(snapshot?.lastIncluded);
  let next = (terms.base.index + 1) as LogIndex;
  for (const { map, upTo } of parts) {
    if (next > upTo) continue;
    terms.replaceFrom(next, map.terms.termAt(next));
    for (const { index, term } of map.terms.toArray()) {
      if (index > next && index <= upTo) terms.replaceFrom(index, term);
    }
    next = (upTo + 1) as LogIndex;
  }
  return terms;
}
