import { keyToString } from "@d-engine/codec";
import { EngineError } from "@d-engine/core";
import {
  type ForeignLease,
  type ForeignRecord,
  type ForeignState,
  LEASE_KEYS_MOST,
} from "@d-engine/kv";
import { fromBinary } from "@d-engine/proto";
import { KeyValueSchema, StoredLeaseSchema } from "@d-engine/proto/etcd";
import { BoltReader, corrupt, type FileBytes } from "../bolt/bolt-reader.js";
import { leaseNamed } from "../lease/lease-ids.js";
import { readEtcdUsers } from "./etcd-users.js";

/** The contents of an etcd database file. */
export interface EtcdState extends ForeignState {
  /** The largest key and value sizes found. A node rejects writes that exceed its limits. */
  readonly keyBytesMax: number;
  readonly valueBytesMax: number;
}

/**
 * Reads an etcd snapshot, or the `member/snap/db` file of a stopped etcd. Returns the keys at the
 * latest revision, the leases, and the users without their passwords.
 *
 * @throws EngineError `DATA_CORRUPTION` if the file was not written by etcd, `INVALID_REQUEST` if
 *   our store cannot represent its state
 */
export function readEtcdState(file: FileBytes): EtcdState {
  const reader = new BoltReader(file);
  const leases = readLeases(reader);
  const { records, newest } = readKeys(reader, leases);
  checkLeases(records, leases);
  let [keyBytesMax, valueBytesMax] = [0, 0];
  for (const [key, record] of records) {
    keyBytesMax = Math.max(keyBytesMax, key.length);
    valueBytesMax = Math.max(valueBytesMax, record.value.length);
  }
  return {
    revision: Math.max(newest, compactedAt(reader), 1),
    ...{ records, leases: [...leases.values()], keyBytesMax, valueBytesMax },
    auth: readEtcdUsers(reader),
  };
}

/** Reads the latest version of each key. */
function readKeys(
  reader: BoltReader,
  leases: ReadonlyMap<bigint, ForeignLease>,
): { records: Map<string, ForeignRecord>; newest: number } {
  const records = new Map<string, ForeignRecord>();
  let newest = 0;
  for (const { key: revision, value } of reader.entries("key")) {
    const pair = fromBinary(KeyValueSchema, value);
    const key = keyToString(pair.key);
    newest = revisionOf(revision);
    if (revision.length > deleteAt) {
      records.delete(key);
      continue;
    }
    records.set(key, {
      // Copy the value so that it does not keep its whole page alive.
      value: Uint8Array.from(pair.value),
      createRevision: numberOf(pair.createRevision),
      modRevision: numberOf(pair.modRevision),
      version: numberOf(pair.version),
      // Like etcd, keep a key whose lease no longer exists.
      lease: leases.get(pair.lease)?.id ?? 0,
    });
  }
  return { records, newest };
}

/** Reads the leases, keyed by etcd ID. An ID that is not a valid native ID becomes an alias. */
function readLeases(reader: BoltReader): ReadonlyMap<bigint, ForeignLease> {
  const leases = new Map<bigint, ForeignLease>();
  // Allocate IDs downward, as the store does for aliased leases.
  let free = highestId;
  for (const { value } of reader.entries("lease")) {
    const { ID: number, TTL: seconds } = fromBinary(StoredLeaseSchema, value);
    const { id, alias } = leaseNamed(number);
    const ttlMs = Math.min(Math.max(1, Number(seconds)) * 1_000, ttlMsMax);
    const lease = alias === undefined ? { id } : { id: free--, alias };
    leases.set(number, { ...lease, ttlMs, keysMax: LEASE_KEYS_MOST });
  }
  return leases;
}

const highestId = 2 ** 52 - 1;
/** Maximum TTL: ten years, the same as for newly granted leases. */
const ttlMsMax = 10 * 365 * 24 * 3_600_000;

function checkLeases(
  records: ReadonlyMap<string, ForeignRecord>,
  leases: ReadonlyMap<bigint, ForeignLease>,
): void {
  const keys = new Map<number, number>();
  for (const { lease } of records.values()) keys.set(lease, (keys.get(lease) ?? 0) + 1);
  for (const [number, { id }] of leases) {
    const count = keys.get(id) ?? 0;
    if (count <= LEASE_KEYS_MOST) continue;
    const message = `etcd lease ${number.toString(16)} has ${count} keys, but d-engine allows at most ${LEASE_KEYS_MOST}`;
    const way = "move some of them to another lease in etcd and try again";
    throw new EngineError("INVALID_REQUEST", `${message}: ${way}`);
  }
}

/** Returns the compaction revision, which may be higher than that of every remaining key. */
function compactedAt(reader: BoltReader): number {
  const marks = [...reader.entries("meta")].filter(({ key }) =>
    /^(?:scheduled|finished)CompactRev$/.test(key.toString("latin1")),
  );
  return Math.max(0, ...marks.map(({ value }) => revisionOf(value)));
}

/** An encoded revision has 17 bytes, plus one for a tombstone. */
const deleteAt = 17;

function revisionOf(bytes: Buffer): number {
  if (bytes.length < deleteAt) throw corrupt("has a key without a revision");
  return numberOf(bytes.readBigUInt64BE(0));
}

function numberOf(value: bigint): number {
  const number = Number(value);
  if (number >= 0 && Number.isSafeInteger(number)) return number;
  throw new EngineError(
    "INVALID_REQUEST",
    `etcd contains a number that is too large for d-engine: ${value}`,
  );
}
