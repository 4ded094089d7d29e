import { isEngineError } from "../../../../src/base/errors.ts";
import type { NodeId } from "../../../../src/base/ids.ts";
import {
  decodePreVote,
  decodePreVoteResponse,
  decodeReadIndex,
  decodeReadIndexResponse,
  decodeRequestVote,
  decodeRequestVoteResponse,
  decodeTimeoutNow,
  encodePreVote,
  encodePreVoteResponse,
  encodeReadIndex,
  encodeReadIndexResponse,
  encodeRequestVote,
  encodeRequestVoteResponse,
  encodeTimeoutNow,
} from "../../../../src/member/server/peers/peer-codec.ts";
import { decodeChunk, encodeChunk } from "../../../../src/member/server/peers/snapshot-codec.ts";
import {
  type DescMessage,
  election,
  peer,
  storage,
  toBinary,
} from "../../../../src/wire/proto/index.ts";
import { randomMessage } from "../random-message.ts";
import { checkRoundTrip, type FuzzTarget } from "../target.ts";
import { isCodecRefusal } from "./codec.ts";

/**
 * Whether peer services map the error to INVALID_ARGUMENT: malformed bytes or out-of-range numbers.
 */
export function isPeerRefusal(error: unknown): boolean {
  if (isCodecRefusal(error) || error instanceof RangeError) return true;
  if (isEngineError(error, "INVALID_REQUEST")) return true;
  // The protobuf runtime throws plain `Error`s.
  return error instanceof Error && error.constructor === Error;
}

function frameTarget<T>(
  name: string,
  schema: DescMessage,
  decode: (bytes: Uint8Array) => T,
  encode?: (value: T) => Uint8Array,
): FuzzTarget {
  return {
    name: `peers/${name}`,
    samples: (random) => {
      const made = Array.from({ length: 400 }, () =>
        toBinary(schema, randomMessage(schema, random)),
      );
      return made.filter((bytes) => isTaken(() => decode(bytes))).slice(0, 40);
    },
    run: (bytes) => {
      const decoded = decode(bytes);
      if (encode !== undefined) checkRoundTrip(decoded, encode, decode);
    },
    isRefusal: isPeerRefusal,
  };
}

const two = 2 as NodeId;

function isTaken(read: () => unknown): boolean {
  try {
    read();
    return true;
  } catch {
    return false;
  }
}

/** Individual peer message decoders. */
export const peerTargets: readonly FuzzTarget[] = [
  frameTarget("request-vote", election.VoteRequestSchema, decodeRequestVote, (vote) =>
    encodeRequestVote(vote.from, vote.message),
  ),
  frameTarget(
    "vote-response",
    election.VoteResponseSchema,
    decodeRequestVoteResponse,
    encodeRequestVoteResponse,
  ),
  frameTarget("pre-vote", peer.PreVoteRequestSchema, decodePreVote, (vote) =>
    encodePreVote(vote.from, vote.message),
  ),
  frameTarget(
    "pre-vote-response",
    peer.PreVoteResponseSchema,
    decodePreVoteResponse,
    encodePreVoteResponse,
  ),
  frameTarget("timeout-now", peer.TimeoutNowRequestSchema, decodeTimeoutNow, (now) =>
    encodeTimeoutNow(now.from, now.message),
  ),
  frameTarget("read-index", peer.ReadIndexRequestSchema, decodeReadIndex, (read) =>
    encodeReadIndex(read.from, read.message),
  ),
  frameTarget(
    "read-index-response",
    peer.ReadIndexResponseSchema,
    decodeReadIndexResponse,
    encodeReadIndexResponse,
  ),
  {
    ...frameTarget("snapshot-chunk", storage.SnapshotChunkSchema, decodeChunk),
    samples: () => {
      const label = {
        lastIncluded: { term: 4, index: 5 },
        checksum: new Uint8Array(32).fill(7),
        bytes: 100,
      };
      const sender = { term: 5, leaderId: two, totalChunks: 2 };
      const chunk = { sequence: 0, crc32: 99, data: new Uint8Array(64).fill(1) };
      return [
        encodeChunk(sender as never, chunk, { label, chunkBytes: 64 } as never),
        encodeChunk(sender as never, { ...chunk, sequence: 1 }, undefined),
      ];
    },
  },
];
