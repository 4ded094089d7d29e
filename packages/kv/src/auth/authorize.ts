import type { Compare, KvQuery, TxnCommand, TxnOperation, WriteCommand } from "@d-engine/codec";
import { assertNever } from "@d-engine/core";
import type { LeaseTable } from "../leases/lease-table.js";
import { type KeyRange, lowestByte, spanRange } from "../prefix-range.js";
import type { SessionTable } from "../sessions/session-table.js";
import type { WriteRefusal } from "../write-outcome.js";
import type { Access } from "./access.js";
import { deniedKeys, deniedLease, deniedRoot } from "./denials.js";

/** The parts of the store that authorization depends on, besides the user. */
export interface LeaseOwnership {
  readonly leases: LeaseTable;
  readonly sessions: SessionTable;
}

/**
 * Returns why `access` does not allow a command, or `undefined` if it does. Both branches of a
 * transaction are checked; otherwise a compare could leak data that the user may not read.
 */
export function denialOf(
  store: LeaseOwnership,
  command: WriteCommand,
  access: Access,
): WriteRefusal | undefined {
  if (access.root) return undefined;
  switch (command.kind) {
    case "delete":
      return write(access, spanRange({ key: command.key, rangeEnd: undefined }));
    case "compareAndSwap": {
      const range = spanRange({ key: command.key, rangeEnd: undefined });
      return read(access, range) ?? write(access, range);
    }
    case "put":
    case "deleteRange":
    case "txn":
      return operation(store, command, access, new Set());
    case "leaseKeepAlive":
    case "leaseRevoke":
      return lease(store, store.leases.idOf(command.id, command.alias), access);
    case "compact":
      return deniedRoot(access, "compact the history");
    case "auth":
      if (command.change === "setPassword" && command.user === access.name) return undefined;
      return deniedRoot(access, "change users and roles");
    case "leaseGrant":
    // This command changes no data that a client can read.
    case "begin":
    // Clients cannot propose these (rule: validate-before-append).
    case "expire":
    case "time":
      return undefined;
    default:
      return assertNever(command);
  }
}

/** Like `denialOf`, for a query. Lease IDs are public, but their keys are not. */
export function queryDenialOf(
  { leases }: LeaseOwnership,
  query: KvQuery,
  access: Access,
): WriteRefusal | undefined {
  if (access.root) return undefined;
  switch (query.kind) {
    case "range":
      return read(access, spanRange(query));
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
  return read(access, range);
}

/** Authorizes one operation. `checked` avoids rechecking a lease, which visits all its keys. */
function operation(
  store: LeaseOwnership,
  one: TxnOperation,
  access: Access,
  checked: Set<number>,
): WriteRefusal | undefined {
  switch (one.kind) {
    case "put": {
      const denied = write(access, spanRange({ key: one.key, rangeEnd: undefined }));
      if (denied !== undefined) return denied;
      const bound = store.leases.idOf(one.lease ?? 0, one.leaseAlias);
      if (bound === 0 || checked.has(bound)) return undefined;
      checked.add(bound);
      return lease(store, bound, access);
    }
    case "deleteRange":
      return write(access, spanRange(one));
    case "range":
      return read(access, spanRange(one));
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
    first(compares, (compare: Compare) => read(access, spanRange(compare))) ??
    first(success, (one) => operation(store, one, access, checked)) ??
    first(failure, (one) => operation(store, one, access, checked))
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

function read(access: Access, range: KeyRange): WriteRefusal | undefined {
  return access.mayRead(range) ? undefined : deniedKeys(access, "read", range);
}

function write(access: Access, range: KeyRange): WriteRefusal | undefined {
  return access.mayWrite(range) ? undefined : deniedKeys(access, "write", range);
}

/** Using a lease requires write access to its keys, since it controls when they are deleted. */
function lease(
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
