import { EngineError } from "../../base/errors.ts";
import { LEASE_KEYS_MOST } from "../../store/kv/leases/bounds.ts";
import type {
  ForeignLease,
  ForeignRecord,
  ForeignState,
} from "../../store/kv/snapshot/foreign-state.ts";
import { keyToString } from "../../wire/codec/key-string.ts";
import { type KeyValue, KeyValueSchema, StoredLeaseSchema } from "../../wire/proto/etcd.ts";
import { type BoltReader, corrupt, type FileBytes } from "../bolt/bolt-reader.ts";
import { leaseNamed } from "../lease/lease-ids.ts";
import { decodeRecord, openEtcdFile } from "./etcd-buckets.ts";
import { readEtcdLogins, readEtcdUsers } from "./etcd-users.ts";

/** The contents of an etcd database file. */
export interface EtcdState extends ForeignState {
  /** The largest key and value sizes found. A node rejects writes that exceed its limits. */
  readonly keyBytesMax: number;
  readonly valueBytesMax: number;
}

/**
 * Reads an etcd snapshot, or the `member/snap/db` file of a stopped etcd. Returns the keys at the
 * latest revision, the leases, and the users. `withLogins` adds their passwords and tokens, and
 * whether authentication is on.
 *
 * @throws EngineError `DATA_CORRUPTION` if the file is damaged or was not written by etcd,
 *   `INVALID_REQUEST` if our store cannot represent its state
 */
export function readEtcdState(
  file: FileBytes,
  options?: { readonly withLogins?: boolean },
): EtcdState {
  const reader = openEtcdFile(file);
  const leases = readLeases(reader);
  const compacted = compactedAt(reader);
  const { records, newest } = readKeys(reader, leases, compacted);
  checkLeases(records, leases);
  let [keyBytesMax, valueBytesMax] = [0, 0];
  for (const [key, record] of records) {
    keyBytesMax = Math.max(keyBytesMax, key.length);
    valueBytesMax = Math.max(valueBytesMax, record.value.length);
  }
  return {
    revision: Math.max(newest, compacted, 1),
    ...{ records, leases: [...leases.values()], keyBytesMax, valueBytesMax },
    auth: options?.withLogins ? readEtcdLogins(reader) : readEtcdUsers(reader),
  };
}

/** Reads the latest version of each key. */
function readKeys(
  reader: BoltReader,
  leases: ReadonlyMap<bigint, ForeignLease>,
  compacted: number,
): { records: Map<string, ForeignRecord>; newest: number } {
  const records = new Map<string, ForeignRecord>();
  // Without that bucket, it is unknown where the history starts.
  const completeAfter = reader.bucketNames.includes("meta") ? Math.max(compacted, 1) : Infinity;
  let newest = 0;
  for (const { key: revision, value } of reader.entries("key")) {
    const next = Math.max(newest, completeAfter) + 1;
    newest = revisionOf(revision);
    // `etcdutl snapshot restore --bump-revision` writes a revision without a key.
    if (value.length === 0) continue;
    if (newest > next) throw corrupt(`lacks revision ${next}, which was not compacted`);
    const pair = decodeRecord(KeyValueSchema, value, `key at revision ${newest}`);
    const isDeleted = revision.length > deleteAt;
    if (!isPlausible(pair, isDeleted ? undefined : BigInt(newest))) {
      throw corrupt(`has a damaged key at revision ${newest}`);
    }
    const key = keyToString(pair.key);
    if (isDeleted) {
      records.delete(key);
      continue;
    }
    records.set(key, {
      // Copy the value so that it does not keep its whole page alive.
      value: Uint8Array.from(pair.value),
      createRevision: Number(pair.createRevision),
      modRevision: newest,
      version: Number(pair.version),
      // Like etcd, keep a key whose lease no longer exists.
      lease: leases.get(pair.lease)?.id ?? 0,
    });
  }
  return { records, newest };
}

/** Whether etcd can have written the record: at this revision, or else as a tombstone. */
function isPlausible(pair: KeyValue, revision: bigint | undefined): boolean {
  const { key, createRevision, modRevision, version, $unknown } = pair;
  if (key.length === 0 || $unknown !== undefined) return false;
  if (revision === undefined) return version === 0n;
  const isCreated = createRevision > 0n && createRevision <= revision;
  return modRevision === revision && isCreated && version > 0n && version <= largestNumber;
}

/** Reads the leases, keyed by etcd ID. An ID that is not a valid native ID becomes an alias. */
function readLeases(reader: BoltReader): ReadonlyMap<bigint, ForeignLease> {
  const leases = new Map<bigint, ForeignLease>();
  // Allocate IDs downward, as the store does for aliased leases.
  let free = highestId;
  for (const { key, value } of reader.entries("lease")) {
    const { ID: number, TTL: seconds } = decodeRecord(StoredLeaseSchema, value, "lease");
    const isIntact = key.length === 8 && key.readBigInt64BE(0) === number && seconds > 0n;
    if (!isIntact || number === 0n) throw corrupt("has a damaged lease");
    const { id, alias } = leaseNamed(number);
    const ttlMs = Math.min(Number(seconds) * 1_000, ttlMsMax);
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

/** An encoded revision is two 8-byte numbers with `_` between them, and `t` for a tombstone. */
const deleteAt = 17;
const revisionSyntax = /^.{8}_.{8}t?$/s;
const largestNumber = BigInt(Number.MAX_SAFE_INTEGER);

function revisionOf(bytes: Buffer): number {
  if (!revisionSyntax.test(bytes.toString("latin1"))) throw corrupt("has a damaged revision");
  const revision = bytes.readBigUInt64BE(0);
  if (revision <= largestNumber) return Number(revision);
  throw corrupt(`has revision ${revision}, which is damaged or too large for d-engine`);
}
