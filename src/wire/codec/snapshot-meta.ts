import { LOG_ORIGIN, type LogId, type NodeId } from "../../base/ids.ts";
import { logIdFieldSize, readLogIdField, writeLogIdField } from "./log-id.ts";
import { Reader } from "./reader.ts";
import { newerVersion, refuseUnknownField } from "./unknown-field.ts";
import { delimitedSize, uintFieldSize } from "./wire-type.ts";
import { checkNodeId, checkUint64, Writer } from "./writer.ts";

/**
 * The header of a snapshot, `d_engine.common.SnapshotMeta`. Its 128-bit numbers are used as
 * follows:
 *
 * - `version_low` is the format version, currently 1. Readers reject any other.
 * - `version_high` has one bit for each feature that a reader needs to decode the records. None is
 *   defined yet, and readers reject unknown bits.
 * - `created_at_low` is the Unix time in milliseconds, or 0 if unknown. `created_at_high` is 0.
 */
export interface SnapshotMeta {
  /** Unix time in milliseconds, for display only; 0 if unknown. */
  readonly createdAtMs: number;
  /** The node that wrote the snapshot. */
  readonly authorId: NodeId;
  /** The last log entry included in the snapshot. */
  readonly lastIncluded: LogId;
}

/** The snapshot format version that this release reads and writes. */
export const SNAPSHOT_FORMAT = 1;

export const snapshotMetaTag = 0x0a;

const versionHighTag = 0x08;
const versionLowTag = 0x10;
const createdAtHighTag = 0x18;
const createdAtLowTag = 0x20;
const authorTag = 0x28;
const lastIncludedTag = 0x32;

/**
 * Encodes the header of a snapshot file, which precedes its records.
 *
 * @throws CodecError for an out-of-range number
 */
export function encodeSnapshotMeta(meta: SnapshotMeta): Uint8Array {
  checkUint64(meta.createdAtMs, "SnapshotMeta.created_at_low");
  checkNodeId(meta.authorId, "SnapshotMeta.author_id");
  const size =
    uintFieldSize(SNAPSHOT_FORMAT) +
    uintFieldSize(meta.createdAtMs) +
    uintFieldSize(meta.authorId) +
    logIdFieldSize(meta.lastIncluded);
  const writer = new Writer(new Uint8Array(delimitedSize(size)));
  writer.byte(snapshotMetaTag);
  writer.varint(size);
  writer.uint64Field(versionLowTag, SNAPSHOT_FORMAT, "SnapshotMeta.version_low");
  writer.uint64Field(createdAtLowTag, meta.createdAtMs, "SnapshotMeta.created_at_low");
  writer.nodeIdField(authorTag, meta.authorId, "SnapshotMeta.author_id");
  writeLogIdField(writer, lastIncludedTag, meta.lastIncluded, "SnapshotMeta.last_included");
  return writer.finish();
}

/** Decodes all of `bytes` as a `SnapshotMeta`. `origin` is their offset in the file. */
export function decodeSnapshotMeta(bytes: Uint8Array, origin: number): SnapshotMeta {
  const reader: Reader = new Reader(bytes, undefined, origin);
  let features = 0;
  let format = 0;
  let createdAtHigh = 0;
  let createdAtMs = 0;
  let authorId = 0;
  let lastIncluded: LogId | undefined;
  while (reader.hasMore()) {
    const tag = reader.tag(name);
    if (tag === versionHighTag) features = reader.uint64(`${name}.version_high`);
    else if (tag === versionLowTag) format = reader.uint64(`${name}.version_low`);
    else if (tag === createdAtHighTag) createdAtHigh = reader.uint64(`${name}.created_at_high`);
    else if (tag === createdAtLowTag) createdAtMs = reader.uint64(`${name}.created_at_low`);
    else if (tag === authorTag) authorId = reader.uint32(`${name}.author_id`);
    else if (tag === lastIncludedTag) {
      lastIncluded = readLogIdField(reader, lastIncluded ?? LOG_ORIGIN, `${name}.last_included`);
    } else refuseUnknownField(reader, name, tag, tag >>> 3 <= 6);
  }
  if (format !== SNAPSHOT_FORMAT) throw newerVersion(`the snapshot has format ${format}`);
  if (features !== 0) throw newerVersion(`the snapshot has features 0x${features.toString(16)}`);
  if (createdAtHigh !== 0) reader.fail(`${name}.created_at_high`, `${createdAtHigh}, not 0`);
  if (authorId === 0) reader.fail(`${name}.author_id`, "missing or 0: node ids start at 1");
  if (lastIncluded === undefined) reader.fail(`${name}.last_included`, "missing");
  return { createdAtMs, authorId: authorId as NodeId, lastIncluded };
}

const name = "SnapshotMeta";
