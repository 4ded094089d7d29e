import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { type LogIndex, nodeId, type Term } from "../../../base/ids.ts";
import { type Entry, entryBytes } from "../../../raft/entry.ts";
import type { AppendEntries } from "../../../raft/message.ts";
import { RAFT_BOUNDS } from "../../../raft/options.ts";
import { STORAGE_BOUNDS } from "../../../store/storage/storage-options.ts";
import { appendEntriesRequestSize } from "../../../wire/codec/append-entries-request.ts";
import { encodeChunk } from "../peers/snapshot-codec.ts";
import { DRIVER_RULES } from "../settings/setting-rules.ts";
import { messageSizes, REQUEST_OVERHEAD_BYTES } from "./message-sizes.ts";
import { PORT_DEFAULTS, PORT_RULES } from "./port-settings.ts";

const between = ({ min, max }: { readonly min: number; readonly max: number }) =>
  fc.integer({ min, max });
const ofRaft = ([min, max]: readonly [number, number, boolean]) => fc.integer({ min, max });

/** Generates valid settings, in which a request can hold at least a key and its framing. */
const settings = fc
  .record({
    requestBytesMax: between(PORT_RULES.requestBytesMax as never),
    segmentBytes: between(STORAGE_BOUNDS.segmentBytes as never),
    snapshotChunkBytes: between(DRIVER_RULES.snapshotChunkBytes as never),
    appendBytesMax: ofRaft(RAFT_BOUNDS.appendBytesMax),
    inflightBytesMax: ofRaft(RAFT_BOUNDS.inflightBytesMax),
  })
  .filter(({ requestBytesMax }) => requestBytesMax > REQUEST_OVERHEAD_BYTES);

/** Builds an entry with a fake command, since only its length matters. */
function entryOf(bytes: number): Entry {
  const command = { length: bytes } as Uint8Array;
  const index = Number.MAX_SAFE_INTEGER as LogIndex;
  return { index, term: index as number as Term, payload: { kind: "command", command } };
}

function appendOf(entries: readonly Entry[]): AppendEntries {
  const [{ index, term }] = [entryOf(0)];
  const prev = { index, term };
  const leaderId = nodeId(2 ** 32 - 1);
  return {
    kind: "appendEntries",
    term,
    leaderId,
    prev,
    entries,
    leaderCommit: index,
    round: index,
  };
}

describe("the derived message size limits", () => {
  it("fit the largest write in a request, and in a send queue that already holds a full window", async () => {
    await fc.assert(
      fc.property(settings, (given) => {
        const { commandBytesMax, peerQueueBytesMax } = messageSizes(given);
        const request = appendEntriesRequestSize(appendOf([entryOf(commandBytesMax)]));
        expect(request).toBeLessThanOrEqual(given.requestBytesMax);
        expect(given.inflightBytesMax + request).toBeLessThanOrEqual(peerQueueBytesMax);
      }),
    );
  });

  it("fit a full append of small entries in a request under any valid settings", async () => {
    await fc.assert(
      fc.property(settings, fc.integer({ min: 0, max: 300 }), (given, bytes) => {
        const { appendBytesMax } = messageSizes(given);
        const entry = entryOf(bytes);
        const count = Math.max(1, Math.floor(appendBytesMax / entryBytes(entry)));
        const request = appendOf(Array.from({ length: count }, () => entry));
        expect(appendEntriesRequestSize(request)).toBeLessThanOrEqual(given.requestBytesMax);
      }),
      { numRuns: 30 },
    );
  });

  it("fit a snapshot chunk in a request under any valid settings", async () => {
    await fc.assert(
      fc.property(settings, (given) => {
        const { snapshotChunkBytes: bytes } = messageSizes(given);
        const { index, term } = entryOf(0);
        const sender = { term, leaderId: nodeId(2 ** 32 - 1), totalChunks: 2 ** 32 - 1 };
        const label = { lastIncluded: { index, term }, checksum: new Uint8Array(32), bytes: index };
        const chunk = { sequence: 2 ** 32 - 1, crc32: 2 ** 32 - 1, data: new Uint8Array(bytes) };
        const frame = encodeChunk(sender, chunk, { label, chunkBytes: bytes });
        expect(frame.length).toBeLessThanOrEqual(given.requestBytesMax);
      }),
    );
  });

  it("keep the default append and chunk sizes under the default settings", () => {
    const mebibyte = 1024 * 1024;
    const defaults = { appendBytesMax: mebibyte, snapshotChunkBytes: mebibyte / 4 };
    const others = { segmentBytes: 64 * mebibyte, inflightBytesMax: 16 * mebibyte };
    expect(messageSizes({ ...PORT_DEFAULTS, ...others, ...defaults })).toEqual({
      ...defaults,
      commandBytesMax: 4 * mebibyte - REQUEST_OVERHEAD_BYTES,
      peerQueueBytesMax: 32 * mebibyte,
    });
  });
});
