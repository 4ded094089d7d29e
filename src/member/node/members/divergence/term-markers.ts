import type { LogId, LogIndex, Term } from "../../../../base/ids.ts";
import type { Random } from "../../../../base/ports/random.ts";
import type { Entry } from "../../../../raft/entry.ts";
import type { StartRecords } from "../../../../raft/ports/storage-engine.ts";
import {
  decodeSystemCommand,
  encodeSystemCommand,
  isSystemCommand,
  type RaiseLevel,
} from "../../driver/membership/system-command.ts";
import { BASE_LEVEL } from "../../kv-node/feature-gate.ts";
import {
  formatMarkers,
  type LogSummary,
  MARKERS_MAX,
  parseMarkers,
  type TermMarker,
} from "./log-summary.ts";

/** A running node's log. */
export interface MarkedLog {
  readonly term: Term;
  readonly commitIndex: LogIndex;
  readonly lastIndex: LogIndex;
  /** Returns `undefined` for an entry that is purged or past the end. */
  termAt(index: LogIndex): Term | undefined;
}

/** Encodes the command that a leader logs right after its noop. It also records the base level. */
export function termMarkerCommand({ term }: LogId, random: Random): Uint8Array {
  const nonce = Math.floor(random.next() * 2 ** 32);
  return encodeSystemCommand({ kind: "raiseLevel", level: BASE_LEVEL, marker: { term, nonce } });
}

/**
 * Tracks the latest term markers in this node's log. Applied markers are also saved with the
 * directory's starts. They outlive the purged log that way.
 */
export class TermMarkers {
  readonly #records: StartRecords | undefined;
  #applied: readonly TermMarker[];
  /** Markers that were logged but not applied. Some may have been overwritten since. */
  #logged: readonly TermMarker[] = [];

  constructor(records: StartRecords | undefined, lastIndex: LogIndex) {
    this.#records = records;
    const saved = parseMarkers(String(records?.marks?.terms ?? "")) ?? [];
    // A copy of a running node's files may have a newer list than its log.
    this.#applied = saved.filter(({ index }) => index < lastIndex);
  }

  /** Takes note of appended entries. Returns whether they contain a marker. */
  logged(entries: readonly Entry[]): boolean {
    const before = this.#logged;
    for (const { index, payload } of entries) {
      if (payload.kind !== "command" || !isSystemCommand(payload.command)) continue;
      const command = decodeSystemCommand(payload.command);
      const marker = command.kind === "raiseLevel" ? markerOf(command, index) : undefined;
      if (marker !== undefined) this.#logged = latest([...this.#logged, marker]);
    }
    return this.#logged !== before;
  }

  applied(note: RaiseLevel, index: LogIndex): void {
    const marker = markerOf(note, index);
    if (marker !== undefined) this.#applied = latest([...this.#applied, marker]);
  }

  /** Takes from the leader the markers of entries that reached this node in a snapshot. */
  adopt({ committed, markers }: LogSummary, log: MarkedLog): void {
    const upTo = Math.min(committed.index, log.commitIndex);
    const skipped = markers.filter(({ index }) => index < upTo && log.termAt(index) === undefined);
    if (skipped.length > 0) this.#applied = latest([...skipped, ...this.#applied]);
  }

  /** Saves the applied markers if they have changed. */
  save(): void {
    const terms = formatMarkers(this.#applied);
    if (terms !== (this.#records?.marks?.terms ?? "")) void this.#records?.mark?.({ terms });
  }

  summary(log: MarkedLog): LogSummary {
    const { term, commitIndex: index, lastIndex } = log;
    const held = this.#logged.filter((marker) => log.termAt(next(marker.index)) === marker.term);
    const committed = { index, term: log.termAt(index) ?? (0 as Term) };
    return { term, committed, lastIndex, markers: latest([...held, ...this.#applied]) };
  }
}

function markerOf({ marker }: RaiseLevel, index: LogIndex): TermMarker | undefined {
  return marker && { ...marker, index: (index - 1) as LogIndex };
}

function next(index: LogIndex): LogIndex {
  return (index + 1) as LogIndex;
}

/** Keeps the last marker given for each of the latest terms. */
function latest(markers: readonly TermMarker[]): readonly TermMarker[] {
  const byTerm = new Map(markers.map((marker) => [marker.term, marker]));
  return [...byTerm.values()].sort((a, b) => a.term - b.term).slice(-MARKERS_MAX);
}
