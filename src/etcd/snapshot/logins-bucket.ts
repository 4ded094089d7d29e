import { AuthState } from "../../store/kv/auth/auth-state.ts";
import { foreignStateRecords } from "../../store/kv/snapshot/foreign-state.ts";
import { KvSnapshotReader } from "../../store/kv/snapshot/store-reader.ts";
import type { Bucket } from "../bolt/bolt-file.ts";
import { type BoltReader, corrupt } from "../bolt/bolt-reader.ts";
import { leafElement } from "../bolt/pages.ts";

/**
 * A bucket that etcd ignores, with the snapshot records of a store that has users but no keys.
 * etcd's own buckets cannot hold our passwords: it could not check them, and would lock everyone out.
 */
export const LOGINS_BUCKET = "d-engine";

/** Returns the bucket, unless there has never been a user. It omits the key that signs logins. */
export function loginsBucket(given: AuthState): readonly Bucket[] {
  if (given.revision === 0) return [];
  const auth = new AuthState({ ...given, tokenKey: new Uint8Array(0) });
  const records = [...foreignStateRecords({ revision: 1, records: new Map(), leases: [], auth })];
  const elements = () => records.map(({ key, value }) => leafElement(key, value));
  return [{ name: LOGINS_BUCKET, elements }];
}

/** @throws EngineError `DATA_CORRUPTION`, or `VERSION_MISMATCH` for records of a newer version */
export function readLoginsBucket(file: BoltReader): AuthState {
  const reader = new KvSnapshotReader();
  for (const record of file.entries(LOGINS_BUCKET)) {
    const part = reader.read(record);
    if (part.kind === "end") return part.auth;
  }
  throw corrupt("has an incomplete list of users");
}
