import * as fc from "fast-check";
import { authChangeKinds } from "../../src/wire/codec/auth-change.ts";
import { asDetail } from "../../src/wire/codec/exchange.ts";
import type {
  AuthCommand,
  CommandResult,
  Compare,
  Identity,
  KvCommand,
  KvPair,
  KvQuery,
  KvQueryResult,
  RangeQuery,
  RangeSelection,
  SessionMark,
  TxnCommand,
  TxnOperation,
  TxnOperationResult,
} from "../../src/wire/codec/kv-command.ts";
import { bytes, uint64 } from "./arbitraries.ts";
import { exchange, exchangeResult } from "./exchange-model.ts";

/** Arbitraries for `d_engine.kv.v1`. Transactions nest a few levels deep. */

/** Excludes 0, which means no alias. */
const alias = fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }).filter((one) => one !== 0n);
const rangeEnd = fc.option(bytes, { nil: undefined });
const short = { maxLength: 3 };

export const put = fc.record(
  {
    kind: fc.constant("put" as const),
    key: bytes,
    value: bytes,
    lease: uint64,
    ttlMs: uint64,
    keepLease: fc.constant(true),
    keepValue: fc.constant(true),
    leaseAlias: alias,
    expiresAtMs: uint64.filter((ms) => ms > 0),
  },
  { requiredKeys: ["kind", "key", "value", "lease", "ttlMs"] },
);

const deleteRange = fc.record({ kind: fc.constant("deleteRange" as const), key: bytes, rangeEnd });

const range: fc.Arbitrary<RangeQuery> = fc.record({
  kind: fc.constant("range" as const),
  key: bytes,
  rangeEnd,
  limit: uint64,
  revision: uint64,
  keysOnly: fc.boolean(),
  countOnly: fc.boolean(),
  descending: fc.boolean(),
});

const selection: fc.Arbitrary<RangeSelection> = fc.record(
  {
    sortTarget: fc.constantFrom("key", "version", "createRevision", "modRevision", "value"),
    minModRevision: uint64,
    maxModRevision: uint64,
    minCreateRevision: uint64,
    maxCreateRevision: uint64,
  },
  { requiredKeys: ["sortTarget"] },
);

const compare: fc.Arbitrary<Compare> = fc.record(
  {
    target: fc.constantFrom("version", "createRevision", "modRevision", "value", "lease", "count"),
    result: fc.constantFrom("equal", "greater", "less", "notEqual"),
    key: bytes,
    rangeEnd,
    number: uint64,
    value: bytes,
    alias: fc.oneof(alias, fc.constant(0n)),
  },
  { requiredKeys: ["target", "result", "key", "rangeEnd", "number", "value"] },
);

function txn(depth: number): fc.Arbitrary<TxnCommand> {
  const simple: fc.Arbitrary<TxnOperation> = fc.oneof(put, deleteRange, range);
  const operation = depth === 0 ? simple : fc.oneof(simple, txn(depth - 1));
  return fc.record({
    kind: fc.constant("txn" as const),
    compares: fc.array(compare, short),
    success: fc.array(operation, short),
    failure: fc.array(operation, short),
  });
}

/** Names are strings with one character per byte. */
const name = fc.string({ unit: fc.integer({ min: 0, max: 255 }).map(fromByte), maxLength: 12 });

function fromByte(byte: number): string {
  return String.fromCharCode(byte);
}

const authCommand: fc.Arbitrary<AuthCommand> = fc.record(
  {
    kind: fc.constant("auth" as const),
    change: fc.constantFrom(...authChangeKinds.filter((kind) => kind !== undefined)),
    user: name,
    role: name,
    key: bytes,
    rangeEnd,
    right: fc.constantFrom("read", "write", "readwrite"),
    secret: bytes,
    token: name,
    etcd: fc.constant(true),
  },
  {
    requiredKeys: ["kind", "change", "user", "role", "key", "rangeEnd", "right", "secret", "token"],
  },
);

export const identity: fc.Arbitrary<Identity> = fc.record({
  user: name,
  epoch: uint64,
  local: fc.boolean(),
});

const deadline = fc.record({ id: uint64, deadlineMs: uint64 });

export const kvCommand: fc.Arbitrary<KvCommand> = fc.oneof(
  txn(2),
  put,
  deleteRange,
  fc.record(
    {
      kind: fc.constant("leaseGrant" as const),
      id: uint64,
      ttlMs: uint64,
      session: fc.boolean(),
      alias,
      keysMax: uint64.filter((keys) => keys !== 0),
    },
    { requiredKeys: ["kind", "id", "ttlMs", "session"] },
  ),
  fc.record(
    { kind: fc.constantFrom("leaseKeepAlive" as const, "leaseRevoke" as const), id: uint64, alias },
    { requiredKeys: ["kind", "id"] },
  ),
  fc.record({ kind: fc.constant("compact" as const), revision: uint64 }),
  fc.record({ kind: fc.constant("expire" as const), leases: fc.array(deadline, short) }),
  fc.constant({ kind: "time" as const }),
  fc.constant({ kind: "begin" as const }),
  fc.record({
    kind: fc.constant("begin" as const),
    fromRevision: uint64.filter((revision) => revision > 0),
    toRevision: uint64.filter((revision) => revision > 0),
  }),
  authCommand,
  exchange,
  fc.record({
    ...{ kind: fc.constant("add" as const), key: fc.uint8Array({ maxLength: 8 }) },
    ...{ increase: uint64, decrease: uint64, ttlMs: uint64, expiresAtMs: uint64 },
  }),
);

export const sessionMark: fc.Arbitrary<SessionMark> = fc.record({
  id: uint64,
  sequence: uint64,
  acknowledged: uint64,
});

const pair: fc.Arbitrary<KvPair> = fc.record({
  key: bytes,
  value: bytes,
  createRevision: uint64,
  modRevision: uint64,
  version: uint64,
  lease: uint64,
});

const rangeResult = fc.record({
  kind: fc.constant("range" as const),
  entries: fc.array(pair, short),
  count: uint64,
  more: fc.boolean(),
  revision: uint64,
});

const deleted = fc.record({ kind: fc.constant("deleted" as const), deleted: uint64 });

function txnResult(depth: number): fc.Arbitrary<Extract<CommandResult, { readonly kind: "txn" }>> {
  const simple: fc.Arbitrary<TxnOperationResult> = fc.oneof(
    fc.constant({ kind: "put" as const }),
    deleted,
    rangeResult,
  );
  return fc.record(
    {
      kind: fc.constant("txn" as const),
      succeeded: fc.boolean(),
      results: fc.array(depth === 0 ? simple : fc.oneof(simple, txnResult(depth - 1)), short),
      retryNow: fc.constant(true as const),
    },
    { requiredKeys: ["kind", "succeeded", "results"] },
  );
}

export const commandResult: fc.Arbitrary<CommandResult> = fc.oneof(
  txnResult(2),
  fc.record({ kind: fc.constant("lease" as const), id: uint64, ttlMs: uint64 }),
  deleted,
  exchangeResult.map(asDetail),
);

export const kvQuery: fc.Arbitrary<KvQuery> = fc.oneof(
  range,
  fc.tuple(range, selection).map(([all, some]) => ({ ...all, selection: some })),
  fc.record({ kind: fc.constant("leaseTimeToLive" as const), id: uint64, keys: fc.boolean() }),
  fc.constant({ kind: "leaseList" as const }),
);

export const kvQueryResult: fc.Arbitrary<KvQueryResult> = fc.oneof(
  rangeResult,
  rangeResult.map((range) => ({ ...range, selected: true as const })),
  fc.record({
    kind: fc.constant("lease" as const),
    id: uint64,
    ttlMs: uint64,
    remainingMs: uint64,
    keys: fc.array(bytes, short),
  }),
  fc.record({ kind: fc.constant("leases" as const), ids: fc.array(uint64, { maxLength: 40 }) }),
);
