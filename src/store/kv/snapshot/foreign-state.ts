import type { SnapshotRecord } from "../../../raft/ports/state-machine.ts";
import { stringToKey } from "../../../wire/codec/key-string.ts";
import { Writer } from "../../../wire/codec/writer.ts";
import { authSnapshotRecords } from "../auth/auth-snapshot.ts";
import type { AuthState } from "../auth/auth-state.ts";
import type { LeaseOptions } from "../leases/lease.ts";
import { encodeLease, encodeLeaseState } from "../leases/lease-codec.ts";
import { LEASE_NAMESPACE } from "../leases/lease-snapshot.ts";
import { numberedKey } from "../leases/numbered-key.ts";
import type { KvRecord } from "../records/record.ts";
import { KV_NAMESPACE } from "./namespaces.ts";
import {
  encodeStoreEnd,
  encodeStoreState,
  storedRecordSize,
  withoutHistory,
  writeStoredRecord,
} from "./store-codec.ts";

/** A key imported from another store, with its original revisions and version. */
export interface ForeignRecord extends Omit<KvRecord, "memory" | "from" | "to"> {
  readonly value: Uint8Array;
}

/** A lease imported from another store. */
export interface ForeignLease extends LeaseOptions {
  /** From 1 to 2^52 - 1. */
  readonly id: number;
  readonly ttlMs: number;
}

/** The state, without history, of another store that numbers revisions the same way. */
export interface ForeignState {
  readonly revision: number;
  /** Keyed by strings with one character per byte. */
  readonly records: ReadonlyMap<string, ForeignRecord>;
  /** Must include every lease that a record refers to. */
  readonly leases: readonly ForeignLease[];
  readonly auth: AuthState;
}

/**
 * Converts an imported state to snapshot records, so that this store can continue where the source
 * store left off. Leases restart with their full TTL.
 */
export function* foreignStateRecords(state: ForeignState): Generator<SnapshotRecord, void> {
  const { revision, records, leases, auth } = state;
  const head = encodeStoreState({ revision, ...withoutHistory(revision) });
  yield { key: Uint8Array.of(KV_NAMESPACE.state), value: head };
  for (const key of [...records.keys()].sort()) {
    const { value, ...numbers } = records.get(key) as ForeignRecord;
    const from = value.byteOffset;
    const record = { ...numbers, memory: value.buffer, from, to: from + value.length };
    const writer = new Writer(new Uint8Array(storedRecordSize(record)));
    writeStoredRecord(writer, record);
    yield { key: stringToKey(`${keyPrefix}${key}`), value: writer.finish() };
  }
  if (leases.length > 0) {
    const value = encodeLeaseState({ nowMs: 1, ownLeases: 0 });
    yield { key: numberedKey(LEASE_NAMESPACE.leaseState), value };
  }
  for (const { id, ...lease } of [...leases].sort((a, b) => a.id - b.id)) {
    const value = encodeLease({ ...lease, deadlineMs: 1 + lease.ttlMs, session: false });
    yield { key: numberedKey(LEASE_NAMESPACE.lease, id), value };
  }
  yield* authSnapshotRecords(auth);
  yield { key: Uint8Array.of(KV_NAMESPACE.end), value: encodeStoreEnd(records.size) };
}

const keyPrefix = String.fromCharCode(KV_NAMESPACE.record);
