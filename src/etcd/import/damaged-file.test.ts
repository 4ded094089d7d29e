// @group long
import { expect, it } from "vitest";
import { isEngineError } from "../../base/errors.ts";
import { runToCompletion } from "../../store/kv/parts.ts";
import { KeyValueSchema, StoredLeaseSchema } from "../../wire/proto/etcd.ts";
import { create, toBinary } from "../../wire/proto/index.ts";
import { BoltFile } from "../bolt/bolt-file.ts";
import { PAGE_BYTES, PAGE_KIND } from "../bolt/format.ts";
import { leafElement } from "../bolt/pages.ts";
import { readEtcdState } from "./etcd-state.ts";

type Entry = readonly [key: Uint8Array, value: Uint8Array];

function fileOf(buckets: Readonly<Record<string, readonly Entry[]>>): Buffer {
  const planned = Object.entries(buckets).map(([name, entries]) => ({
    name,
    elements: () => entries.map(([key, value]) => leafElement(key, value)).values(),
  }));
  const pieces = runToCompletion(BoltFile.plan(planned)).pieces();
  return Buffer.concat(Array.from(pieces, (piece) => Buffer.from(piece)));
}

function read(bytes: Buffer) {
  return readEtcdState({
    size: bytes.length,
    read: (at, length) => {
      if (length > bytes.length + PAGE_BYTES) throw new Error(`asked for ${length} bytes`);
      return bytes.subarray(at, at + length);
    },
  });
}

const revisionKey = (revision: number): Buffer =>
  Buffer.from([0, 0, 0, 0, 0, 0, 0, revision, 0x5f, 0, 0, 0, 0, 0, 0, 0, 0]);

const keys = [2, 3, 4, 5, 6, 7].map((revision): Entry => {
  const numbers = { createRevision: 2n, modRevision: BigInt(revision), version: 1n, lease: 9n };
  const pair = { key: Uint8Array.of(revision * 16), value: Buffer.alloc(1_500, "v"), ...numbers };
  return [revisionKey(revision), toBinary(KeyValueSchema, create(KeyValueSchema, pair))];
});
const lease = toBinary(StoredLeaseSchema, create(StoredLeaseSchema, { ID: 9n, TTL: 60n }));
const good = fileOf({
  key: keys,
  lease: [[Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 9), lease]],
  meta: [],
});

it("refuses a file with a flipped bit anywhere, or still finds every key and lease", () => {
  let refused = 0;
  for (let at = 0; at < good.length; at++) {
    // Skip the values and the padding, which have no structure.
    if (at % PAGE_BYTES > 200 && good.subarray(at - 20, at + 2).every((b) => b === good[at]))
      continue;
    for (const bit of [0x01, 0x02, 0x80]) {
      good[at]! ^= bit;
      try {
        const { records, leases, revision } = read(good);
        expect([records.size, leases.length, revision], `byte ${at}`).toEqual([6, 1, 7]);
      } catch (error) {
        if (!isEngineError(error, "DATA_CORRUPTION")) throw error;
        refused += 1;
      } finally {
        good[at]! ^= bit;
      }
    }
  }
  expect(refused).toBeGreaterThan(1_000);
});

function withCycle(): Buffer {
  const bytes = Buffer.from(good);
  let page = 0;
  while (bytes.readUInt16LE(page * PAGE_BYTES + 8) !== PAGE_KIND.branch) page += 1;
  bytes.writeBigUInt64LE(BigInt(page), page * PAGE_BYTES + 24);
  return bytes;
}

it.each([
  ["is empty", Buffer.alloc(0), "not an etcd database: it has no valid meta page"],
  ["belongs to another program", fileOf({ logs: keys }), 'it has no bucket "key"'],
  ["has other keys", fileOf({ key: [[lease, lease]] }), "has a damaged revision"],
  ["is truncated", good.subarray(0, -PAGE_BYTES), "was truncated: it has"],
  ["has one meta page", Buffer.from(good).fill(0, 4_096, 8_192), "has a damaged meta page"],
  ["has a gap", fileOf({ key: keys.slice(1), meta: [] }), "lacks revision 2"],
  ["has a cycle", withCycle(), "has a cycle in its pages"],
])("refuses a file that %s", (_, bytes, message) => {
  expect(() => read(bytes)).toThrow(message);
});

it("takes the revision that etcdutl has bumped, without inventing a key", () => {
  const { records, revision } = read(
    fileOf({ key: [...keys, [revisionKey(99), Buffer.alloc(0)]] }),
  );
  expect([records.size, revision]).toEqual([6, 99]);
});
