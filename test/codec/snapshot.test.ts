import { execFileSync, spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { isEngineError } from "../../src/base/errors.ts";
import type { LogId, NodeId } from "../../src/base/ids.ts";
import type { SnapshotRecord } from "../../src/raft/ports/state-machine.ts";
import { CodecError } from "../../src/wire/codec/codec-error.ts";
import { SnapshotDecoder } from "../../src/wire/codec/snapshot-decoder.ts";
import { encodeSnapshotMeta, type SnapshotMeta } from "../../src/wire/codec/snapshot-meta.ts";
import { encodeSnapshotRecords } from "../../src/wire/codec/snapshot-records.ts";
import { common, create, fromBinary, toBinary } from "../../src/wire/proto/index.ts";
import { repeats } from "../../tools/checks/thorough.ts";
import * as arbitrary from "./arbitraries.ts";
import { damaged, wildBytes } from "./wild-bytes.ts";

interface Snapshot {
  readonly meta: SnapshotMeta;
  readonly records: readonly SnapshotRecord[];
}

const logId = fc.record({ term: arbitrary.uint64, index: arbitrary.uint64 }) as fc.Arbitrary<LogId>;
const key = fc.oneof(
  fc.uint8Array({ minLength: 1, maxLength: 8 }),
  fc.uint8Array({ minLength: 126, maxLength: 130 }),
);
const snapshots: fc.Arbitrary<Snapshot> = fc.record({
  meta: fc.record({
    createdAtMs: arbitrary.uint64,
    authorId: arbitrary.nodeId,
    lastIncluded: logId,
  }),
  records: fc.array(fc.record({ key, value: arbitrary.bytes }), { maxLength: 12 }),
});

function encoded({ meta, records }: Snapshot): Uint8Array {
  return joined([encodeSnapshotMeta(meta), encodeSnapshotRecords(records)]);
}

function generated({ meta, records }: Snapshot): Uint8Array {
  const { authorId, createdAtMs, lastIncluded } = meta;
  const message = create(common.SnapshotSchema, {
    meta: {
      versionLow: 1n,
      createdAtLow: BigInt(createdAtMs),
      authorId,
      lastIncluded: { term: BigInt(lastIncluded.term), index: BigInt(lastIncluded.index) },
    },
    data: records.map(({ key, value }) => ({
      key: new Uint8Array(key),
      value: new Uint8Array(value),
    })),
  });
  return toBinary(common.SnapshotSchema, message);
}

function joined(parts: readonly Uint8Array[]): Uint8Array {
  return Uint8Array.from(parts.flatMap((part) => [...part]));
}

/** Splits `bytes` at the offsets in `cuts`, which may be arbitrary and may repeat. */
function pieces(bytes: Uint8Array, cuts: readonly number[]): Uint8Array[] {
  const ends = cuts.map((cut) => cut % (bytes.length + 1)).sort((a, b) => a - b);
  return [...ends, bytes.length].map((end, i) => bytes.slice(i === 0 ? 0 : ends[i - 1], end));
}

function decoded(parts: readonly Uint8Array[], decoder = new SnapshotDecoder()): Snapshot {
  const records: SnapshotRecord[] = [];
  for (const part of parts) {
    for (const { key, value } of decoder.push(part)) {
      records.push({ key: key.slice(), value: value.slice() });
    }
    // The caller may reuse its buffer after the push.
    part.fill(0xee);
  }
  return { meta: decoder.end(), records };
}

function thrownBy(call: () => unknown): unknown {
  try {
    call();
  } catch (error) {
    return error;
  }
  return undefined;
}

const meta: SnapshotMeta = {
  createdAtMs: 1_700_000_000_000,
  authorId: 3 as NodeId,
  lastIncluded: { term: 2, index: 300 } as LogId,
};
const sample: Snapshot = {
  meta,
  records: [
    { key: Uint8Array.of(0x20), value: Uint8Array.of(8, 7) },
    { key: Uint8Array.of(0x21, 0x61), value: new Uint8Array(200).fill(0x62) },
  ],
};

describe("a snapshot file", () => {
  it("matches the generated encoder and is readable by the generated decoder", async () => {
    await fc.assert(
      fc.property(snapshots, (snapshot) => {
        const bytes = encoded(snapshot);
        expect(bytes).toEqual(generated(snapshot));
        const message = fromBinary(common.SnapshotSchema, bytes);
        expect(message.data.map(({ key, value }) => ({ key, value }))).toEqual(snapshot.records);
      }),
    );
  });

  it("decodes when split at arbitrary offsets", async () => {
    await fc.assert(
      fc.property(snapshots, fc.array(fc.nat(), { maxLength: 30 }), (snapshot, cuts) => {
        expect(decoded(pieces(generated(snapshot), cuts))).toEqual(snapshot);
      }),
    );
  });

  it("decodes one byte at a time", () => {
    const bytes = encoded(sample);
    const all = Array.from(bytes, (_, i) => i);
    const decoder = new SnapshotDecoder();
    expect(decoded(pieces(bytes, all), decoder)).toEqual(sample);
    expect(decoder.bytes).toBe(bytes.length);
    expect(decoder.meta).toEqual(meta);
  });

  it("is readable by protoc", (context) => {
    const hasProtoc = spawnSync("protoc", ["--version"]).status === 0;
    context.skip(!hasProtoc, "protoc is not installed");
    const proto = fileURLToPath(new URL("../../packages/proto/proto", import.meta.url));
    const args = [`--proto_path=${proto}`, "--decode=d_engine.common.Snapshot", "common.proto"];
    const text = execFileSync("protoc", args, { input: encoded(sample), encoding: "utf8" });
    expect(text).toContain("version_low: 1\n");
    expect(text).toContain("created_at_low: 1700000000000\n");
    expect(text).toContain('key: "!a"\n');
  });
});

describe("SnapshotDecoder", () => {
  it("rejects a file truncated anywhere except between records", () => {
    const bytes = encoded(sample);
    const whole = [encodeSnapshotMeta(meta).length];
    for (const record of sample.records) {
      whole.push(whole.at(-1)! + encodeSnapshotRecords([record]).length);
    }
    for (let length = 0; length <= bytes.length; length++) {
      const error = thrownBy(() => decoded([bytes.slice(0, length)]));
      expect(error instanceof CodecError, `${length} bytes`).toBe(!whole.includes(length));
      if (error instanceof CodecError) expect(error.offset).toBe(length);
    }
  });

  const head = encodeSnapshotMeta(meta);
  const record = encodeSnapshotRecords(sample.records.slice(0, 1));
  const metaWith = (...fields: number[]) => Uint8Array.of(0x0a, fields.length, ...fields);
  it.each([
    { name: "missing metadata", bytes: record, field: "Snapshot.meta", offset: 0 },
    { name: "an empty file", bytes: new Uint8Array(0), field: "Snapshot.meta", offset: 0 },
    {
      name: "duplicate metadata",
      bytes: joined([head, record, head]),
      field: "Snapshot.meta",
      offset: head.length + record.length,
    },
    {
      name: "a record without a key",
      bytes: joined([head, Uint8Array.of(0x12, 2, 0x12, 0)]),
      field: "SnapshotEntry.key",
      offset: head.length + 4,
    },
    {
      name: "an empty record",
      bytes: joined([head, Uint8Array.of(0x12, 0)]),
      field: "SnapshotEntry.key",
      offset: head.length + 2,
    },
    {
      name: "a record that overruns its frame",
      bytes: joined([head, Uint8Array.of(0x12, 3, 0x0a, 9, 0x20)]),
      field: "SnapshotEntry.key",
      offset: head.length + 4,
    },
    {
      name: "metadata with the wrong wire type",
      bytes: Uint8Array.of(0x08, 1),
      field: "Snapshot field 1",
      offset: 0,
    },
    { name: "field 0", bytes: Uint8Array.of(0x02, 0), field: "Snapshot", offset: 0 },
    { name: "an end-group tag", bytes: Uint8Array.of(0x1c), field: "Snapshot", offset: 0 },
    {
      name: "an overlong length varint",
      bytes: Uint8Array.of(0x0a, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x01),
      field: "Snapshot",
      offset: 8,
    },
    {
      name: "oversized metadata",
      bytes: Uint8Array.of(0x0a, 0x81, 0x20),
      field: "Snapshot.meta",
      offset: 2,
    },
    {
      name: "a missing author",
      bytes: metaWith(0x10, 1, 0x32, 0),
      field: "SnapshotMeta.author_id",
      offset: 6,
    },
    {
      name: "a missing log position",
      bytes: metaWith(0x10, 1, 0x28, 1),
      field: "SnapshotMeta.last_included",
      offset: 6,
    },
    {
      name: "a creation time wider than 64 bits",
      bytes: metaWith(0x10, 1, 0x18, 1, 0x28, 1, 0x32, 0),
      field: "SnapshotMeta.created_at_high",
      offset: 10,
    },
  ])("rejects $name and reports the offset", ({ bytes, field, offset }) => {
    const error = thrownBy(() => decoded([bytes.slice()]));
    expect(error).toBeInstanceOf(CodecError);
    expect(error).toMatchObject({ field, offset });
    const bytewise = pieces(
      bytes,
      Array.from(bytes, (_, i) => i),
    );
    expect(thrownBy(() => decoded(bytewise))).toEqual(error);
  });

  it.each([
    { name: "a different format", bytes: metaWith(0x10, 2, 0x28, 1, 0x32, 0) },
    { name: "a missing format", bytes: metaWith(0x28, 1, 0x32, 0) },
    { name: "an unknown feature bit", bytes: metaWith(0x08, 4, 0x10, 1, 0x28, 1, 0x32, 0) },
    { name: "an unknown metadata field", bytes: metaWith(0x10, 1, 0x28, 1, 0x32, 0, 0x38, 1) },
    { name: "an unknown log position field", bytes: metaWith(0x10, 1, 0x28, 1, 0x32, 2, 0x18, 1) },
    { name: "an unknown record field", bytes: joined([head, Uint8Array.of(0x12, 2, 0x18, 1)]) },
    { name: "an unknown top-level field", bytes: joined([head, Uint8Array.of(0x1a, 0)]) },
    {
      name: "an unknown field with a two-byte tag",
      bytes: joined([head, Uint8Array.of(0x82, 0x01, 0)]),
    },
  ])("rejects $name with VERSION_MISMATCH", ({ bytes }) => {
    const error = thrownBy(() => decoded([bytes]));
    expect(isEngineError(error, "VERSION_MISMATCH"), String(error)).toBe(true);
  });

  it("rejects an oversized record before its body arrives", () => {
    const decoder = new SnapshotDecoder({ recordBytesMax: 1000 });
    decoder.push(head);
    expect(() => decoder.push(Uint8Array.of(0x12, 0xe9, 0x07))).toThrow(
      "exceeds the limit of 1000",
    );
    expect(() => decoder.push(record)).toThrow("exceeds the limit of 1000");
    expect(() => decoder.end()).toThrow("exceeds the limit of 1000");
  });

  it("does not allocate memory for a record's declared length before its bytes arrive", () => {
    const decoder = new SnapshotDecoder();
    decoder.push(head);
    // Declares 1 GiB but supplies only one byte.
    decoder.push(Uint8Array.of(0x12, 0x80, 0x80, 0x80, 0x80, 0x04, 0x0a));
    expect(() => decoder.end()).toThrow(CodecError);
  });

  it("decodes or cleanly rejects arbitrary bytes", async () => {
    const inputs = fc.oneof(
      wildBytes(common.SnapshotSchema),
      damaged(snapshots.map(encoded)),
      fc.uint8Array({ maxLength: 60 }),
    );
    let read = 0;
    await fc.assert(
      fc.property(inputs, fc.array(fc.nat(), { maxLength: 5 }), (bytes, cuts) => {
        const whole = outcome([bytes.slice()]);
        expect(outcome(pieces(bytes, cuts))).toEqual(whole);
        if ("value" in whole) {
          read++;
          // Accepted input must decode to the same value as with the generated code.
          const message = fromBinary(common.SnapshotSchema, bytes);
          const data = message.data.map(({ key, value }) => ({ key, value }));
          expect(whole.value.records).toEqual(data);
          expect(whole.value.meta.authorId).toBe(message.meta?.authorId);
        }
      }),
      { numRuns: repeats(3000) },
    );
    expect(read).toBeGreaterThan(repeats(30));
  });

  function outcome(parts: readonly Uint8Array[]): { value: Snapshot } | { refusal: string } {
    try {
      return { value: decoded(parts) };
    } catch (error) {
      if (error instanceof CodecError) return { refusal: error.message };
      if (isEngineError(error, "VERSION_MISMATCH")) return { refusal: error.message };
      throw error;
    }
  }
});

describe("encodeSnapshotMeta and encodeSnapshotRecords", () => {
  it.each([
    {
      name: "an empty key",
      call: () => encodeSnapshotRecords([{ ...sample.records[0]!, key: new Uint8Array(0) }]),
    },
    { name: "node 0", call: () => encodeSnapshotMeta({ ...meta, authorId: 0 as NodeId }) },
    {
      name: "a fractional creation time",
      call: () => encodeSnapshotMeta({ ...meta, createdAtMs: 0.5 }),
    },
  ])("reject $name", ({ call }) => {
    expect(call).toThrow(CodecError);
  });

  it("encode an empty record list as zero bytes", () => {
    expect(encodeSnapshotRecords([])).toEqual(new Uint8Array(0));
  });
});
