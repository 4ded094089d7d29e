import { isEngineError } from "../../base/errors.ts";
import type { LeaseEntry, LeasesAnswer } from "../api-types.ts";
import type { Fields } from "../http/read-json.ts";
import type { Store } from "../store/store.ts";
import type { StoreContext } from "./call.ts";
import { integerOf } from "./fields.ts";

const pageLeases = 100;
/** Maximum number of keys listed per lease. */
const keysShown = 20;

/** Returns one page of leases in ID order, starting after the ID `after`. */
export async function listLeases(fields: Fields, { store }: StoreContext): Promise<LeasesAnswer> {
  const after = integerOf(fields, "after", { min: 0, max: Number.MAX_SAFE_INTEGER, usual: 0 });
  const { ids } = await store.query({ kind: "leaseList" });
  const page = ids
    .filter((id) => id > after)
    .sort((a, b) => a - b)
    .slice(0, pageLeases);
  const leases = await Promise.all(page.map((id) => leaseEntry(id, store)));
  return { leases: leases.filter((lease) => lease !== null), count: ids.length };
}

/** Returns `null` if the lease has ended. */
export async function leaseEntry(id: number, store: Store): Promise<LeaseEntry | null> {
  const found = await withKeys(id, store);
  const lease = found ?? (await store.query({ kind: "leaseTimeToLive", id, keys: false }));
  const { ttlMs, remainingMs, keys } = lease;
  if (ttlMs === 0) return null;
  const keyCount = found === undefined ? null : keys.length;
  return {
    id,
    ttlMs,
    remainingMs,
    keyCount,
    keys: keys.slice(0, keysShown).map((key) => key.toBase64()),
  };
}

/** Returns `undefined` unless the caller may read all of the lease's keys. */
async function withKeys(id: number, store: Store) {
  try {
    return await store.query({ kind: "leaseTimeToLive", id, keys: true });
  } catch (error) {
    if (isEngineError(error, "PERMISSION_DENIED")) return undefined;
    throw error;
  }
}
