import { type LogId, logIndex, type NodeId, nodeId, type Term, term } from "../../../base/ids.ts";
import type {
  InstallSnapshot,
  InstallSnapshotResponse,
  SnapshotChunk,
  SnapshotLabel,
} from "../../../raft/message.ts";
import { create, fromBinary, storage, toBinary } from "../../../wire/proto/index.ts";
import { snapshotMetadata } from "../../node/members/snapshot-metadata.ts";
import { decodeRequest } from "../../node/streams/decode-request.ts";

/** A decoded `SnapshotChunk`. Numbers are range-checked, but sizes are not validated yet. */
export interface ChunkFrame {
  readonly term: Term;
  readonly leaderId: NodeId;
  readonly totalChunks: number;
  /** Present in the first message of a call. */
  readonly metadata: ChunkMetadata | undefined;
  readonly chunk: SnapshotChunk;
}

export interface ChunkMetadata {
  readonly label: SnapshotLabel;
  readonly chunkBytes: number;
}

/** The fields that are repeated in every message of a call. */
export type ChunkSender = Pick<ChunkFrame, "term" | "leaderId" | "totalChunks">;

const checksumBytes = 32;

/** Encodes chunks lazily, as they are sent. A message without chunks becomes one empty chunk. */
export function* encodeInstallSnapshot(message: InstallSnapshot): Generator<Uint8Array, undefined> {
  const { label, chunkBytes } = message;
  const chunks = message.chunks.length > 0 ? message.chunks : [noChunk];
  let metadata: ChunkMetadata | undefined = { label, chunkBytes };
  for (const chunk of chunks) {
    yield encodeChunk(message, chunk, metadata);
    metadata = undefined;
  }
  return undefined;
}

const noChunk: SnapshotChunk = { sequence: 0, crc32: 0, data: new Uint8Array(0) };

export function encodeChunk(
  sender: ChunkSender,
  { sequence, crc32, data }: SnapshotChunk,
  metadata: ChunkMetadata | undefined,
): Uint8Array {
  const checksum = new Uint8Array(4);
  new DataView(checksum.buffer).setUint32(0, crc32);
  const frame = create(storage.SnapshotChunkSchema, {
    leaderTerm: BigInt(sender.term),
    leaderId: sender.leaderId,
    seq: sequence,
    totalChunks: sender.totalChunks,
    chunkChecksum: checksum,
    data,
  });
  if (metadata !== undefined)
    frame.metadata = snapshotMetadata(metadata.label, metadata.chunkBytes);
  return toBinary(storage.SnapshotChunkSchema, frame);
}

/** Never throws an `EngineError`, which would prevent the download from being retried. */
function readChunk(bytes: Uint8Array): storage.SnapshotChunk {
  try {
    return decodeRequest(storage.SnapshotChunkSchema, bytes);
  } catch (cause) {
    throw new RangeError((cause as Error).message, { cause });
  }
}

/** @throws RangeError if the bytes are not a valid chunk */
export function decodeChunk(bytes: Uint8Array): ChunkFrame {
  const frame = readChunk(bytes);
  const { metadata, chunkChecksum: sum } = frame;
  if (sum.length !== 4) throw new RangeError(`chunk_checksum has ${sum.length} bytes, expected 4`);
  const crc32 = new DataView(sum.buffer, sum.byteOffset, sum.byteLength).getUint32(0);
  return {
    term: term(Number(frame.leaderTerm)),
    leaderId: nodeId(frame.leaderId),
    totalChunks: frame.totalChunks,
    metadata: metadata === undefined ? undefined : checkedMetadata(metadata),
    chunk: { sequence: frame.seq, crc32, data: frame.data },
  };
}

export function encodeSnapshotResponse(answer: InstallSnapshotResponse): Uint8Array {
  const response = create(storage.SnapshotResponseSchema, {
    term: BigInt(answer.term),
    success: answer.installed,
    nextChunk: answer.nextChunk,
  });
  return toBinary(storage.SnapshotResponseSchema, response);
}

/** The wire format omits which snapshot a response is for, so the caller passes `lastIncluded`. */
export function decodeSnapshotResponse(
  bytes: Uint8Array,
  lastIncluded: LogId,
): InstallSnapshotResponse {
  const response = fromBinary(storage.SnapshotResponseSchema, bytes);
  return {
    kind: "installSnapshotResponse",
    term: term(Number(response.term)),
    lastIncluded,
    nextChunk: response.nextChunk,
    installed: response.success,
  };
}

export function chunkCount(bytes: number, chunkBytes: number): number {
  return Math.ceil(bytes / chunkBytes);
}

/** Returns the expected size of chunk number `sequence`. */
export function chunkSize({ label, chunkBytes }: ChunkMetadata, sequence: number): number {
  return Math.max(0, Math.min(chunkBytes, label.bytes - sequence * chunkBytes));
}

/** Returns a tag that tells apart the InstallSnapshot calls from one peer. */
export function snapshotTag({ term, index }: LogId): string {
  return `${term}:${index}`;
}

function checkedMetadata(metadata: storage.SnapshotMetadata): ChunkMetadata {
  const { lastIncluded, checksum, bytes, chunkBytes } = metadata;
  if (lastIncluded === undefined) throw new RangeError("snapshot metadata has no last_included");
  if (checksum.length !== checksumBytes) {
    throw new RangeError(
      `snapshot checksum has ${checksum.length} bytes, expected ${checksumBytes}`,
    );
  }
  const size = Number(bytes);
  if (!Number.isSafeInteger(size) || size < 1 || chunkBytes < 1) {
    throw new RangeError(
      `invalid snapshot size of ${bytes} bytes or chunk size of ${chunkBytes} bytes`,
    );
  }
  const at = { term: term(Number(lastIncluded.term)), index: logIndex(Number(lastIncluded.index)) };
  return { label: { lastIncluded: at, checksum, bytes: size }, chunkBytes };
}
