import { realTime } from "../../base/timing/real-time.ts";
import { type AuthState, ROOT_ROLE } from "../../store/kv/auth/auth-state.ts";
import type { KvView } from "../../store/kv/kv-view.ts";
import { type KvRecord, recordValue } from "../../store/kv/records/record.ts";
import { stringToKey } from "../../wire/codec/key-string.ts";
import { Writer } from "../../wire/codec/writer.ts";
import { StoredRoleSchema, StoredUserSchema } from "../../wire/proto/etcd.ts";
import { create, toBinary } from "../../wire/proto/index.ts";
import { permissionsOf, textsOf } from "../auth/read-users.ts";
import { BoltFile, type Bucket } from "../bolt/bolt-file.ts";
import { type LeafElement, leafElement } from "../bolt/pages.ts";
import {
  beginNested,
  bigSize,
  leaseSize,
  type NamedLease,
  nestedSize,
  numberSize,
  writeBig,
  writeLease,
  writeNumber,
} from "../wire/key-values.ts";
import { LeaseNumbers } from "./lease-numbers.ts";
import { loginsBucket } from "./logins-bucket.ts";
import { OrderOfWrites } from "./order-of-writes.ts";

/**
 * Incrementally plans an etcd database file for a state: all keys with their metadata, the leases,
 * and the users, whose passwords only d-engine can read. History is not included.
 */
export function* planEtcdFile(
  view: KvView,
  wallMs = realTime.wallMs(),
): Generator<undefined, BoltFile, undefined> {
  const order = yield* OrderOfWrites.plan(view);
  const leases = yield* LeaseNumbers.plan(view.state.leases);
  return yield* BoltFile.plan([
    ...["alarm", "auth"].map(emptyBucket),
    { name: "authRoles", elements: () => roleElements(view.state.auth) },
    { name: "authUsers", elements: () => userElements(view.state.auth) },
    emptyBucket("cluster"),
    ...loginsBucket(view.state.auth),
    { name: "key", elements: () => keyElements(order, leases) },
    { name: "lease", elements: () => leaseElements(leases, wallMs) },
    ...["members", "members_removed"].map(emptyBucket),
    { name: "meta", elements: () => metaElements(view.revision) },
  ]);
}

function emptyBucket(name: string): Bucket {
  return { name, elements: () => [] };
}

function* keyElements(order: OrderOfWrites, leases: LeaseNumbers): Generator<LeafElement> {
  const element = new KeyElement();
  for (const [key, record] of order.records()) {
    element.take(key, record, leases.aliasOf(record.lease));
    yield element;
  }
}

/** A key as etcd stores it: a `KeyValue` under its mod revision. Reused for all keys. */
class KeyElement implements LeafElement {
  readonly keyBytes = revisionKeyBytes;
  valueBytes = 0;
  #key = "";
  #record: KvRecord | undefined;
  #lease: NamedLease = { lease: 0 };
  #revision = 0;
  #subRevision = 0;

  take(key: string, record: KvRecord, leaseAlias: bigint | undefined): void {
    this.#subRevision = record.modRevision === this.#revision ? this.#subRevision + 1 : 0;
    this.#revision = record.modRevision;
    this.#key = key;
    this.#record = record;
    this.#lease = leaseAlias === undefined ? record : { lease: record.lease, leaseAlias };
    this.valueBytes = keyValueSize(key, record) + leaseSize(this.#lease);
  }

  write(writer: Writer): void {
    writer.raw(revisionBytes(this.#revision, this.#subRevision));
    writeKeyValue(writer, this.#key, this.#record!);
    writeLease(writer, this.#lease);
  }
}

/** Includes the implicit leases of puts with an expiry, so that those keys expire in etcd too. */
function* leaseElements(leases: LeaseNumbers, wallMs: number): Generator<LeafElement | undefined> {
  for (const numbered of leases.inOrder()) {
    if (numbered === undefined) {
      yield;
      continue;
    }
    const { number, lease } = numbered;
    const ttlMs = lease.wallClock ? Math.max(1, lease.deadlineMs - wallMs) : lease.ttlMs;
    const seconds = Math.ceil(ttlMs / 1_000);
    const writer = new Writer(new Uint8Array(1 + bigSize(number) + numberSize(seconds)));
    writer.byte(0x08);
    writeBig(writer, number);
    writeNumber(writer, 0x10, seconds);
    yield leafElement(longBytes(number), writer.finish());
  }
}

/**
 * Builds the metadata entries that make etcd start at `revision` with no history, rather than at
 * the newest key's revision.
 */
function metaElements(revision: number): readonly LeafElement[] {
  return [
    leafElement(Buffer.from("consistent_index"), longBytes(1n)),
    leafElement(Buffer.from("finishedCompactRev"), revisionBytes(revision, 0)),
    leafElement(Buffer.from("scheduledCompactRev"), revisionBytes(revision, 0)),
  ];
}

const revisionKeyBytes = 17;

/** Encodes a revision and the sub-revision within it. */
function revisionBytes(revision: number, place: number): Uint8Array {
  const bytes = Buffer.alloc(revisionKeyBytes);
  bytes.writeUInt32BE(Math.floor(revision / 2 ** 32), 0);
  bytes.writeUInt32BE(revision % 2 ** 32, 4);
  bytes.writeUInt8(0x5f, 8);
  bytes.writeUInt32BE(place, 13);
  return bytes;
}

function longBytes(value: bigint): Uint8Array {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(value);
  return bytes;
}

function keyValueSize(key: string, record: KvRecord): number {
  const valueBytes = record.to - record.from;
  return (
    nestedSize(key.length) +
    numberSize(record.createRevision) +
    numberSize(record.modRevision) +
    numberSize(record.version) +
    (valueBytes === 0 ? 0 : nestedSize(valueBytes))
  );
}

/** Encodes a `KeyValue` up to its lease, which is cheaper than building a pair first. */
function writeKeyValue(writer: Writer, key: string, record: KvRecord): void {
  beginNested(writer, 0x0a, key.length);
  for (let i = 0; i < key.length; i++) writer.byte(key.charCodeAt(i));
  writeNumber(writer, 0x10, record.createRevision);
  writeNumber(writer, 0x18, record.modRevision);
  writeNumber(writer, 0x20, record.version);
  if (record.to > record.from) {
    beginNested(writer, 0x2a, record.to - record.from);
    writer.raw(recordValue(record));
  }
}

/**
 * Yields the users in etcd's format. Passwords are omitted because etcd hashes them differently.
 */
function* userElements({ users }: AuthState): Generator<LeafElement> {
  for (const key of [...users.keys()].sort()) {
    const [name = ""] = textsOf([key]);
    const user = create(StoredUserSchema, { name, roles: textsOf(users.get(key)!.roles) });
    yield leafElement(stringToKey(key), toBinary(StoredUserSchema, user));
  }
}

/** Always includes the root role, without which authentication could not be enabled. */
function* roleElements({ roles, users }: AuthState): Generator<LeafElement> {
  if (roles.size + users.size === 0) return;
  for (const key of [...new Set([...roles.keys(), ROOT_ROLE])].sort()) {
    const [name = ""] = textsOf([key]);
    const keyPermission = permissionsOf(roles.get(key) ?? { name: key, permissions: [] });
    const role = create(StoredRoleSchema, { name, keyPermission });
    yield leafElement(stringToKey(key), toBinary(StoredRoleSchema, role));
  }
}
