import { CodecError } from "./codec-error.ts";
import type { Draft } from "./draft.ts";
import type { RangeSelection, SortTarget } from "./kv-command.ts";
import type { Reader } from "./reader.ts";
import { uintFieldSize, varintSize } from "./wire-type.ts";
import type { Writer } from "./writer.ts";

/** Codec for `d_engine.kv.v1.RangeSelection`. */

/** Sort targets, indexed by their `RangeSelection.SortTarget` value. */
const sortTargets: readonly SortTarget[] = [
  "key",
  "version",
  "createRevision",
  "modRevision",
  "value",
];

/** The revision bounds and their wire tags. */
const bounds = [
  ["minModRevision", 0x50, "RangeSelection.min_mod_revision"],
  ["maxModRevision", 0x58, "RangeSelection.max_mod_revision"],
  ["minCreateRevision", 0x60, "RangeSelection.min_create_revision"],
  ["maxCreateRevision", 0x68, "RangeSelection.max_create_revision"],
] as const;

export function selectionSize(selection: RangeSelection): number {
  let size = uintFieldSize(targetNumber(selection));
  for (const [name] of bounds) {
    const revision = selection[name];
    if (revision !== undefined) size += 1 + varintSize(revision);
  }
  return size;
}

export function writeSelection(writer: Writer, selection: RangeSelection): void {
  writer.uint64Field(0x30, targetNumber(selection), "RangeSelection.sort_target");
  for (const [name, tag, field] of bounds) {
    const revision = selection[name];
    if (revision !== undefined) writer.presentUint64Field(tag, revision, field);
  }
}

function targetNumber({ sortTarget }: RangeSelection): number {
  const number = sortTargets.indexOf(sortTarget);
  if (number >= 0) return number;
  throw new CodecError("RangeSelection.sort_target", `unknown value ${JSON.stringify(sortTarget)}`);
}

/**
 * A selection with its sort target still numeric, since a newer client may send an unknown target.
 */
export type SelectionDraft = Draft<Omit<RangeSelection, "sortTarget">> & { sortTarget: number };

export function newSelection(): SelectionDraft {
  return { sortTarget: 0 };
}

export function readSelection(reader: Reader, selection: SelectionDraft): void {
  while (reader.hasMore()) {
    const tag = reader.tag("RangeSelection");
    const bound = bounds.find(([, known]) => known === tag);
    if (bound !== undefined) selection[bound[0]] = reader.uint64(bound[2]);
    else if (tag === 0x30) selection.sortTarget = reader.uint32("RangeSelection.sort_target");
    else reader.skipUnknown("RangeSelection", tag, isKnown(tag >>> 3));
  }
}

function isKnown(field: number): boolean {
  return field === 6 || (field >= 10 && field <= 13);
}

/**
 * Returns `undefined` for an unknown sort target. The whole selection is then ignored, and the
 * response says so.
 */
export function selectionOf(draft: SelectionDraft | undefined): RangeSelection | undefined {
  const sortTarget = draft && sortTargets[draft.sortTarget];
  return sortTarget === undefined ? undefined : { ...draft, sortTarget };
}
