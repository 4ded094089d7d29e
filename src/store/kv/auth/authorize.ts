import { assertNever } from "../../../base/invariant.ts";
import type { Compare, KvQuery, TxnCommand, TxnOperation } from "../../../wire/codec/kv-command.ts";
import type { LeaseTable } from "../leases/lease-table.ts";
import { type KeyRange, lowestByte, spanRange } from "../prefix-range.ts";
import type { SessionTable } from "../sessions/session-table.ts";
import type { WriteRefusal } from "../write-outcome.ts";
import type { Access } from "./access.ts";
import { deniedKeys, deniedLease } from "./denials.ts";

/** The parts of the store that authorization depends on, besides the user. */
export interface LeaseOwnership {
  readonly leases: LeaseTable;
  readonly sessions: SessionTable;
}

/** Returns why `access` does not allow a query, if so. Lease IDs are public, but not their keys. */
export function queryDenialOf(
  { leases }: LeaseOwnership,
  query: KvQuery,
  access: Access,
): WriteRefusal | undefined {
  if (access.root) return undefined;
  switch (query.kind) {
    case "range":
      return readDenialOf(access, spanRange(query));
    case "leaseTimeToLive": {
      const mayRead = (key: string) => access.mayRead({ from: key, to: key + lowestByte });
      if (!query.keys || leases.everyKey(query.id, mayRead)) return undefined;
      return deniedLease(access, query.id);
    }
    case "leaseList":
      return undefined;
    default:
      return assertNever(query);
  }
}

/** Returns why `access` does not allow reading a range, or `undefined` if it does. */
export function readDenialOf(access: Access, range: KeyRange): WriteRefusal | undefined {
  return access.mayRead(range) ? undefined : deniedKeys(access, "read", range);
}

/** Like `readDenialOf`, for writing. */
export function writeDenialOf(access: Access, range: KeyRange): WriteRefusal | undefined {
  return access.mayWrite(range) ? undefined : deniedKeys(access, "write", range);
}

/**
 * Authorizes one operation. Both branches of a transaction are checked; otherwise a compare could
 * leak data that the user may not read. `checked` avoids rechecking a lease, which visits all its keys.
 */
export function operationDenialOf(
  one: TxnOperation,
  store: LeaseOwnership,
  access: Access,
  checked = new Set<number>(),
): WriteRefusal | undefined {
  switch (one.kind) {
    case "put": {
      const denied = writeDenialOf(access, spanRange({ key: one.key, rangeEnd: undefined }));
      if (denied !== undefined) return denied;
      const bound = store.leases.idOf(one.lease ?? 0, one.leaseAlias);
      if (bound === 0 || checked.has(bound)) return undefined;
      checked.add(bound);
      return leaseDenialOf(store, bound, access);
    }
    case "deleteRange":
      return writeDenialOf(access, spanRange(one));
    case "range":
      return readDenialOf(access, spanRange(one));
    case "txn":
      return txn(store, one, access, checked);
    default:
      return assertNever(one);
  }
}

function txn(
  store: LeaseOwnership,
  { compares, success, failure }: TxnCommand,
  access: Access,
  checked: Set<number>,
): WriteRefusal | undefined {
  return (
    first(compares, (compare: Compare) => readDenialOf(access, spanRange(compare))) ??
    first(success, (one) => operationDenialOf(one, store, access, checked)) ??
    first(failure, (one) => operationDenialOf(one, store, access, checked))
  );
}

function first<T>(
  items: readonly T[],
  denial: (item: T) => WriteRefusal | undefined,
): WriteRefusal | undefined {
  for (const item of items) {
    const denied = denial(item);
    if (denied !== undefined) return denied;
  }
  return undefined;
}

/** Using a lease requires write access to its keys, since it controls when they are deleted. */
export function leaseDenialOf(
  { leases, sessions }: LeaseOwnership,
  id: number,
  access: Access,
): WriteRefusal | undefined {
  const session = sessions.get(id);
  if (session !== undefined && session.owner !== access.name) return deniedLease(access, id);
  return leases.everyKey(id, (key) => access.mayWrite({ from: key, to: key + lowestByte }))
    ? undefined
    : deniedLease(access, id);
}
