import type { LogId, LogIndex, Term } from "../../../../base/ids.ts";

/** Identifies the leader that wrote a term's entries. `index` is the position of its noop. */
export interface TermMarker extends LogId {
  /** Chosen randomly by that leader. */
  readonly nonce: number;
}

/** The facts about a log that reveal whether it belongs to the same history as another one. */
export interface LogSummary {
  /** The node's current term. */
  readonly term: Term;
  readonly committed: LogId;
  readonly lastIndex: LogIndex;
  /** The markers of the log's latest terms, committed or not, oldest first. */
  readonly markers: readonly TermMarker[];
}

/** The number of markers in a summary, which every handshake carries. */
export const MARKERS_MAX = 16;

/**
 * Returns the first term in which two logs are known to differ, or `undefined` if both can be part
 * of one history. Raft rules out such a difference, unless a member has forgotten a vote or an
 * acknowledgment (rule: divergence).
 */
export function conflictingTerm(a: LogSummary, b: LogSummary): Term | undefined {
  for (const { term, index, nonce } of a.markers) {
    const other = b.markers.find((marker) => marker.term === term);
    if (other !== undefined && (other.nonce !== nonce || other.index !== index)) return term;
  }
  return (
    contradiction(committedPoints(a), bindingPoints(b, a)) ??
    contradiction(committedPoints(b), bindingPoints(a, b))
  );
}

/**
 * Whether a leader's summary is recent enough to reveal a conflict with `own`, when that leader
 * sends entries in `term`. The summary that it sent as a candidate is, unless a conflict seems likely.
 */
export function coversTerm(leader: LogSummary, term: Term, own: LogSummary): boolean {
  const hasMarker = ({ markers }: LogSummary) => markers.some((marker) => marker.term === term);
  if (leader.term < term) return false;
  if (hasMarker(leader)) return true;
  const noop = { term, index: (leader.lastIndex + 1) as LogIndex };
  const conflict = contradiction(committedPoints(own), [...leader.markers, noop]);
  return !hasMarker(own) && conflict === undefined;
}

/**
 * Returns the positions in `log` that must fit what `other` has committed. Uncommitted ones count
 * if they come from a leader of `other`'s term or later, as such a leader has every committed entry.
 */
function bindingPoints(log: LogSummary, other: LogSummary): readonly LogId[] {
  const isNewer = log.markers.some(({ term }) => term >= other.term);
  return isNewer ? [...log.markers, log.committed] : committedPoints(log);
}

/** Returns the lower term of the first two positions that cannot be in the same log. */
function contradiction(points: readonly LogId[], others: readonly LogId[]): Term | undefined {
  for (const point of points) {
    const other = others.find((each) => isOutOfOrder(point, each) || isOutOfOrder(each, point));
    if (other !== undefined) return Math.min(point.term, other.term) as Term;
  }
  return undefined;
}

function committedPoints({ committed, markers }: LogSummary): readonly LogId[] {
  return [...markers.filter(({ index }) => index <= committed.index), committed];
}

/** Terms never decrease along a log. */
function isOutOfOrder(first: LogId, second: LogId): boolean {
  return first.index <= second.index && first.term > second.term;
}

/** Formats `commitTerm.commitIndex/lastIndex@term`, then ` term.index.nonce` for each marker. */
export function formatSummary({ term, committed, lastIndex, markers }: LogSummary): string {
  const position = `${committed.term}.${committed.index}/${lastIndex}@${term}`;
  return `${position} ${formatMarkers(markers)}`.trimEnd();
}

/** Returns `undefined` if the text is invalid or absent. */
export function parseSummary(text: unknown): LogSummary | undefined {
  const match = /^(\d{1,16})\.(\d{1,16})\/(\d{1,16})@(\d{1,16})(?: (.+))?$/.exec(String(text));
  const markers = match === null ? undefined : parseMarkers(match[5] ?? "");
  if (match === null || markers === undefined) return undefined;
  const lastIndex = Number(match[3]) as LogIndex;
  return { term: Number(match[4]) as Term, committed: logIdOf(match), lastIndex, markers };
}

export function formatMarkers(markers: readonly TermMarker[]): string {
  return markers.map(({ term, index, nonce }) => `${term}.${index}.${nonce}`).join(" ");
}

/** Returns `undefined` if the text is invalid. */
export function parseMarkers(text: string): readonly TermMarker[] | undefined {
  const markers: TermMarker[] = [];
  for (const word of text === "" ? [] : text.split(" ", MARKERS_MAX)) {
    const match = /^(\d{1,16})\.(\d{1,16})\.(\d{1,10})$/.exec(word);
    if (match === null) return undefined;
    markers.push({ ...logIdOf(match), nonce: Number(match[3]) });
  }
  return markers;
}

function logIdOf(match: RegExpExecArray): LogId {
  return { term: Number(match[1]) as Term, index: Number(match[2]) as LogIndex };
}
