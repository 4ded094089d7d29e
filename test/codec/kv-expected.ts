import type { DescMessage } from "@bufbuild/protobuf";
import { asChannelPayload } from "../../src/wire/codec/channel-query.ts";
import { keyToString } from "../../src/wire/codec/key-string.ts";
import type {
  AuthCommand,
  CommandResult,
  Compare,
  CompareResult,
  KvCommand,
  KvPair,
  KvQuery,
  KvQueryResult,
  RangeQuery,
  RangeResult,
  SelectiveRangeQuery,
  SortTarget,
  TxnCommand,
  TxnOperation,
  TxnOperationResult,
  TxnResult,
} from "../../src/wire/codec/kv-command.ts";
import type { PutCommand } from "../../src/wire/codec/put-command.ts";
import { fromBinary, type kvCommand as kv, kvCommand } from "../../src/wire/proto/index.ts";
import { fromGenerated } from "./exchange-model.ts";
import {
  authKinds,
  authRights,
  compareResults,
  compareTargets,
  sortTargets,
} from "./kv-generated.ts";
import { isWellFormed, oddities } from "./well-formed.ts";

/**
 * A reference model for the kv decoders, built on the generated code. Throws wherever they must
 * throw.
 */

export function expectedKvCommand(bytes: Uint8Array): KvCommand {
  const message = read(kvCommand.CommandSchema, bytes);
  const { unknownFields, unknownNumbers } = oddities(kvCommand.CommandSchema, bytes);
  if (unknownFields > 0 || unknownNumbers > 0) throw new Error("unknown field or enum value");
  const { operation } = fromBinary(kvCommand.CommandSchema, message);
  switch (operation.case) {
    case "txn":
      return expectedTxn(operation.value);
    case "put":
      return expectedPut(operation.value);
    case "deleteRange":
      return expectedDeleteRange(operation.value);
    case "leaseGrant": {
      const { id, ttlMs, session, alias, keysMax } = operation.value;
      return {
        ...{ kind: "leaseGrant", id: Number(id), ttlMs: Number(ttlMs), session },
        ...(alias !== 0n && { alias }),
        ...(keysMax !== 0n && { keysMax: Number(keysMax) }),
      };
    }
    case "leaseKeepAlive":
    case "leaseRevoke": {
      const { id, alias } = operation.value;
      return { kind: operation.case, id: Number(id), ...(alias !== 0n && { alias }) };
    }
    case "compact":
      return { kind: "compact", revision: Number(operation.value.revision) };
    case "expire": {
      const leases = operation.value.leases.map(({ id, deadlineMs }) => ({
        id: Number(id),
        deadlineMs: Number(deadlineMs),
      }));
      return { kind: "expire", leases };
    }
    case "time":
      return { kind: operation.case };
    case "begin": {
      const { fromRevision, toRevision } = operation.value;
      return {
        kind: "begin",
        ...(fromRevision > 0n && { fromRevision: Number(fromRevision) }),
        ...(toRevision > 0n && { toRevision: Number(toRevision) }),
      };
    }
    case "add": {
      const { key, increase, decrease, ttlMs, expiresAtMs } = operation.value;
      const amounts = { increase: Number(increase), decrease: Number(decrease) };
      return {
        kind: "add",
        key,
        ...amounts,
        ttlMs: Number(ttlMs),
        expiresAtMs: Number(expiresAtMs),
      };
    }
    case "auth":
      return expectedAuth(operation.value);
    case "exchange":
      return Object.assign(fromGenerated(operation.value), { kind: "exchange" });
    case undefined:
      throw new Error("no operation");
  }
}

function expectedAuth(message: kv.AuthChange): AuthCommand {
  const { user, role, key, rangeEnd, secret, token } = message;
  const [change] = namesOf(authKinds, message.kind);
  const [right] = namesOf(authRights, message.right);
  if (change === undefined || right === undefined) throw new Error("unknown kind or right");
  const names = { user: keyToString(user), role: keyToString(role), token: keyToString(token) };
  const etcd = message.etcd ? { etcd: true } : {};
  return { kind: "auth", change, ...names, key, rangeEnd, right, secret, ...etcd };
}

function namesOf<Name extends string>(numbers: Record<Name, number>, number: number): Name[] {
  return (Object.keys(numbers) as Name[]).filter((name) => numbers[name] === number);
}

export function expectedCommandResult(bytes: Uint8Array): CommandResult {
  const message = read(kvCommand.CommandResultSchema, bytes);
  if (oddities(kvCommand.CommandResultSchema, bytes).unknownNumbers > 0)
    throw new Error("unknown stop");
  const { result } = fromBinary(kvCommand.CommandResultSchema, message);
  switch (result.case) {
    case "txn":
      return { kind: "txn", ...expectedTxnResult(result.value) };
    case "lease":
      return { kind: "lease", id: Number(result.value.id), ttlMs: Number(result.value.ttlMs) };
    case "deleted":
      return { kind: "deleted", deleted: Number(result.value) };
    case "exchange":
      return Object.assign(fromGenerated(result.value), { kind: "exchange" });
    case undefined:
      throw new Error("no result");
  }
}

export function expectedKvQuery(bytes: Uint8Array): KvQuery {
  const message = read(kvCommand.QuerySchema, bytes);
  const { query, selection } = fromBinary(kvCommand.QuerySchema, message);
  switch (query.case) {
    case "channel":
      return asChannelPayload(query.value);
    case "range":
      return { ...expectedRange(query.value), ...expectedSelection(selection) };
    case "leaseTimeToLive":
      return { kind: "leaseTimeToLive", id: Number(query.value.id), keys: query.value.keys };
    case "leaseList":
      return { kind: "leaseList" };
    case undefined:
      throw new Error("no query");
  }
}

export function expectedKvQueryResult(bytes: Uint8Array): KvQueryResult {
  const message = read(kvCommand.QueryResultSchema, bytes);
  const { result, selected } = fromBinary(kvCommand.QueryResultSchema, message);
  switch (result.case) {
    case "channel":
      return asChannelPayload(result.value);
    case "range":
      return { kind: "range", ...expectedRangeResult(result.value), ...(selected && { selected }) };
    case "lease": {
      const { id, ttlMs, remainingMs, keys } = result.value;
      const numbers = { id: Number(id), ttlMs: Number(ttlMs), remainingMs: Number(remainingMs) };
      return { kind: "lease", ...numbers, keys };
    }
    case "leases":
      return { kind: "leases", ids: result.value.ids.map(Number) };
    case undefined:
      throw new Error("no result");
  }
}

function read(schema: DescMessage, bytes: Uint8Array): Uint8Array {
  if (!isWellFormed(schema, bytes)) throw new Error("malformed");
  // Also counts fields that a later oneof member replaces, which the generated code discards.
  if (oddities(schema, bytes).emptyOneofs > 0) throw new Error("oneof has no known member");
  return bytes;
}

function expectedTxn(txn: kv.Txn): TxnCommand {
  return {
    kind: "txn",
    compares: txn.compares.map(expectedCompare),
    success: txn.success.map(expectedOperation),
    failure: txn.failure.map(expectedOperation),
    ...(txn.unlimited !== undefined && { unlimited: txn.unlimited }),
  };
}

function expectedDeleteRange({ key, rangeEnd, unlimited }: kv.DeleteRange) {
  return {
    kind: "deleteRange",
    key,
    rangeEnd,
    ...(unlimited !== undefined && { unlimited }),
  } as const;
}

function expectedCompare(compare: kv.Compare): Compare {
  const { key, rangeEnd, number, value, alias } = compare;
  const target = nameOf<Compare["target"]>(compareTargets, compare.target);
  const result = nameOf<CompareResult>(compareResults, compare.result);
  const others = alias === undefined ? {} : { alias };
  return { target, result, key, rangeEnd, number: Number(number), value, ...others };
}

function nameOf<Name extends string>(numbers: Readonly<Record<Name, number>>, number: number) {
  const name = (Object.keys(numbers) as Name[]).find((known) => numbers[known] === number);
  if (name === undefined) throw new Error("unknown enum value");
  return name;
}

function expectedOperation({ operation }: kv.TxnOperation): TxnOperation {
  switch (operation.case) {
    case "put":
      return expectedPut(operation.value);
    case "deleteRange":
      return expectedDeleteRange(operation.value);
    case "range":
      return expectedRange(operation.value);
    case "txn":
      return expectedTxn(operation.value);
    case undefined:
      throw new Error("no operation");
  }
}

function expectedPut({ key, value, lease, ttlMs, ...others }: kv.Put): PutCommand {
  const { keepLease, keepValue, leaseAlias, expiresAtMs } = others;
  const put: PutCommand = { kind: "put", key, value, lease: Number(lease), ttlMs: Number(ttlMs) };
  return {
    ...{ ...put, ...(keepLease && { keepLease }), ...(keepValue && { keepValue }) },
    ...(leaseAlias !== 0n && { leaseAlias }),
    ...(expiresAtMs !== 0n && { expiresAtMs: Number(expiresAtMs) }),
  };
}

function expectedRange(range: kv.Range): RangeQuery {
  const { key, rangeEnd, keysOnly, countOnly, descending } = range;
  const limit = Number(range.limit);
  const revision = Number(range.revision);
  return { kind: "range", key, rangeEnd, limit, revision, keysOnly, countOnly, descending };
}

/** Returns no selection if the sort target is unknown. */
function expectedSelection(
  selection: kv.RangeSelection | undefined,
): Pick<SelectiveRangeQuery, "selection"> {
  if (selection === undefined) return {};
  const [sortTarget] = namesOf<SortTarget>(sortTargets, selection.sortTarget);
  if (sortTarget === undefined) return {};
  const revisions = [
    "minModRevision",
    "maxModRevision",
    "minCreateRevision",
    "maxCreateRevision",
  ] as const;
  const bounds = revisions
    .filter((name) => selection[name] !== undefined)
    .map((name) => [name, Number(selection[name])]);
  return { selection: { sortTarget, ...Object.fromEntries(bounds) } };
}

function expectedTxnResult({ succeeded, results, retryNow }: kv.TxnResult): TxnResult {
  return {
    succeeded,
    results: results.map(expectedOperationResult),
    ...(retryNow && { retryNow }),
  };
}

function expectedOperationResult({ result }: kv.TxnOperationResult): TxnOperationResult {
  switch (result.case) {
    case "put":
      return { kind: "put" };
    case "deleted":
      return { kind: "deleted", deleted: Number(result.value) };
    case "range":
      return { kind: "range", ...expectedRangeResult(result.value) };
    case "txn":
      return { kind: "txn", ...expectedTxnResult(result.value) };
    case undefined:
      throw new Error("no result");
  }
}

function expectedRangeResult({ entries, count, more, revision }: kv.RangeResult): RangeResult {
  const pairs = entries.map(expectedPair);
  return { entries: pairs, count: Number(count), more, revision: Number(revision) };
}

function expectedPair({ key, value, ...numbers }: kv.KeyValue): KvPair {
  return {
    key,
    value,
    createRevision: Number(numbers.createRevision),
    modRevision: Number(numbers.modRevision),
    version: Number(numbers.version),
    lease: Number(numbers.lease),
  };
}
