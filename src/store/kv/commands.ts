import type { LogIndex } from "../../base/ids.ts";
import type { ExchangeCommand } from "../../wire/codec/exchange.ts";
import { keyToString, stringToKey } from "../../wire/codec/key-string.ts";
import type { KeySpan, TxnCommand, TxnOperation } from "../../wire/codec/kv-command.ts";
import type { WriteCommand } from "../../wire/codec/write-command.ts";
import type { Access } from "./auth/access.ts";
import { changedAuth, problemOf } from "./auth/apply-auth.ts";
import { leaseDenialOf, operationDenialOf, readDenialOf, writeDenialOf } from "./auth/authorize.ts";
import { deniedRoot } from "./auth/denials.ts";
import { checkPut } from "./check/check-put.ts";
import { checkScans } from "./check/check-scans.ts";
import { checkKey, checkSpan, checkValue, refuse } from "./check/check-sizes.ts";
import { checkTxn } from "./check/check-txn.ts";
import { applyExchange } from "./exchange/apply-exchange.ts";
import { checkExchange, hasTtl, keysPut } from "./exchange/check-exchange.ts";
import { applyAdd, COUNTER_BYTES_MAX, firstPutOf, putOfAdd } from "./handlers/add.ts";
import { applyBegin, raisesRevision } from "./handlers/begin.ts";
import { applyCompact } from "./handlers/compact.ts";
import { applyCompareAndSwap } from "./handlers/compare-and-swap.ts";
import { applyDelete } from "./handlers/delete.ts";
import { deleteRangeInParts, keysInSpan } from "./handlers/delete-range.ts";
import { applyPut } from "./handlers/put.ts";
import { isLargeTxn, txnInParts } from "./handlers/txn.ts";
import type { KvStore } from "./kv-store.ts";
import { EXPIRE_LEASES_MAX } from "./leases/bounds.ts";
import { checkLeaseGrant, checkLeaseLimit, checkNamedLease } from "./leases/check-lease.ts";
import { expireInParts } from "./leases/expire.ts";
import { applyLeaseGrant } from "./leases/lease-grant.ts";
import { applyLeaseKeepAlive } from "./leases/lease-keep-alive.ts";
import { leaseRevokeInParts } from "./leases/lease-revoke.ts";
import { refused } from "./leases/lease-store.ts";
import { applyTime } from "./leases/time.ts";
import { type KvLimits, originOf } from "./limits.ts";
import { type InParts, PART_KEYS } from "./parts.ts";
import { type KeyRange, spanRange } from "./prefix-range.ts";
import { putGrows, putMayGrow } from "./room/growth.ts";
import type { WriteOutcome, WriteRefusal } from "./write-outcome.ts";

/** The feature level that every member supports. `node/kv-node/feature-gate.ts` describes levels. */
export const BASE_LEVEL = 12;

/** The rules for one kind of log entry. None is optional, so a new kind must state them all. */
interface CommandRules<C extends WriteCommand> {
  /** The allowed proposer. The leader's own commands have no user and are not authorized. */
  proposer(command: C): "client" | "authService" | "leader";
  /** The feature level that all members need for the operation (rule: feature-levels). */
  level(command: C): number;
  /** Whether it uses cluster time and needs the leader's timestamp (rule: cluster-time). */
  needsStamp(command: C): boolean;
  /** Throws `INVALID_REQUEST` for sizes or numbers out of range, naming the field and its limit. */
  check(command: C, limits: KvLimits): void;
  /** Throws if the command would exceed a limit in the store's current state. */
  checkState(command: C, store: KvStore, limits: KvLimits): void;
  /** The keys that it may create, one character per byte. They count against `keysMax`. */
  keysCreated(command: C): readonly string[];
  /** Whether it may grow the store, and is therefore subject to the quota. */
  mayGrow(command: C, store: KvStore): boolean;
  /** The spans that it may read or change. Their overdue keys are expired before it runs. */
  spans(command: C): Iterable<KeySpan>;
  /** Returns why a user without the root role may not run it, or `undefined` if they may. */
  authorize(command: C, store: KvStore, access: Access): WriteRefusal | undefined;
  /** Whether it may change or compare so many keys that it should be applied in steps. */
  isLarge(command: C, store: KvStore): boolean;
  /** Applies it, or returns the steps that do. `owner` is the user's name, or empty. */
  execute(
    store: KvStore,
    command: C,
    index: LogIndex,
    owner: string,
  ): WriteOutcome | InParts<WriteOutcome>;
}

const client = () => "client" as const;
const leader = () => "leader" as const;
const base = () => BASE_LEVEL;
const always = () => true;
const never = () => false;
const nothing = () => undefined;
const none = () => [];
const ownKey = ({ key }: { key: Uint8Array }): [KeySpan] => [{ key, rangeEnd: undefined }];
const longestCounter = new Uint8Array(COUNTER_BYTES_MAX);

const commands: {
  readonly [Kind in WriteCommand["kind"]]: CommandRules<WriteCommand & { readonly kind: Kind }>;
} = {
  put: {
    proposer: client,
    level: base,
    needsStamp: ({ ttlMs }) => ttlMs !== 0,
    check: checkPut,
    checkState: nothing,
    // A put that keeps the existing lease or value never creates a key.
    keysCreated: ({ key, keepLease, keepValue }) =>
      keepLease || keepValue ? [] : [keyToString(key)],
    mayGrow: putMayGrow,
    spans: ownKey,
    authorize: operationDenialOf,
    isLarge: never,
    execute: applyPut,
  },
  delete: {
    proposer: client,
    level: base,
    needsStamp: never,
    check: ({ key }, limits) => checkKey(key.length, limits),
    checkState: nothing,
    keysCreated: none,
    mayGrow: never,
    spans: ownKey,
    authorize: (command, _, access) => writeDenialOf(access, spanRange(...ownKey(command))),
    isLarge: never,
    execute: applyDelete,
  },
  compareAndSwap: {
    proposer: client,
    level: base,
    needsStamp: never,
    check({ key, expected, value }, limits) {
      checkKey(key.length, limits);
      checkValue("expected value", expected?.length ?? 0, limits);
      checkValue("new value", value.length, limits);
    },
    checkState: nothing,
    keysCreated: ({ key }) => [keyToString(key)],
    mayGrow: ({ key, value }, store) => putGrows(store, keyToString(key), value.length, false),
    spans: ownKey,
    authorize: readAndWriteDenial,
    isLarge: never,
    execute: applyCompareAndSwap,
  },
  deleteRange: {
    proposer: client,
    level: base,
    needsStamp: never,
    check: checkSpan,
    checkState: nothing,
    keysCreated: none,
    mayGrow: never,
    spans: (command) => [command],
    authorize: operationDenialOf,
    isLarge: (command, store) => keysInSpan(store, command) >= PART_KEYS,
    execute: deleteRangeInParts,
  },
  txn: {
    proposer: client,
    level: base,
    needsStamp: ({ success, failure }) =>
      success.some(stepNeedsStamp) || failure.some(stepNeedsStamp),
    check: checkTxn,
    checkState: (txn, store) => checkScans(txn, store),
    keysCreated: (txn) => writesOf(txn).flatMap((write) => rulesOf(write).keysCreated(write)),
    mayGrow: (txn, store) => writesOf(txn).some((write) => rulesOf(write).mayGrow(write, store)),
    *spans({ compares, success, failure }) {
      yield* compares;
      for (const step of [...success, ...failure]) yield* spansOf(step);
    },
    authorize: operationDenialOf,
    isLarge: isLargeTxn,
    execute: txnInParts,
  },
  leaseGrant: {
    proposer: client,
    level: base,
    needsStamp: always,
    check: checkLeaseGrant,
    checkState: (_, { leases }, limits) =>
      checkLeaseLimit(leases, limits.leasesMax, originOf(limits, "leasesMax")),
    keysCreated: none,
    mayGrow: always,
    spans: none,
    authorize: nothing,
    isLarge: never,
    execute: applyLeaseGrant,
  },
  leaseKeepAlive: {
    proposer: client,
    level: base,
    needsStamp: always,
    check: ({ id, alias }) => checkNamedLease(id, alias),
    checkState: nothing,
    keysCreated: none,
    mayGrow: never,
    spans: none,
    authorize: ({ id, alias }, store, access) =>
      leaseDenialOf(store, store.leases.idOf(id, alias), access),
    isLarge: never,
    execute: applyLeaseKeepAlive,
  },
  leaseRevoke: {
    proposer: client,
    level: base,
    needsStamp: never,
    check: ({ id, alias }) => checkNamedLease(id, alias),
    checkState: nothing,
    keysCreated: none,
    mayGrow: never,
    spans: none,
    authorize: ({ id, alias }, store, access) =>
      leaseDenialOf(store, store.leases.idOf(id, alias), access),
    isLarge: ({ id, alias }, { leases }) => leases.keyCount(leases.idOf(id, alias)) >= PART_KEYS,
    execute: leaseRevokeInParts,
  },
  compact: {
    proposer: client,
    level: base,
    needsStamp: never,
    check({ revision }) {
      if (revision === 0) refuse("cannot compact revision 0; use 1 or higher");
    },
    checkState: nothing,
    keysCreated: none,
    mayGrow: never,
    spans: none,
    authorize: (_, _store, access) => deniedRoot(access, "compact the history"),
    isLarge: never,
    execute: applyCompact,
  },
  expire: {
    proposer: leader,
    level: base,
    needsStamp: always,
    check({ leases }) {
      if (leases.length <= EXPIRE_LEASES_MAX) return;
      refuse(`the expire command has ${leases.length} leases; the limit is ${EXPIRE_LEASES_MAX}`);
    },
    checkState: nothing,
    keysCreated: none,
    mayGrow: never,
    spans: none,
    authorize: nothing,
    isLarge: ({ leases }, store) =>
      leases.reduce((keys, { id }) => keys + store.leases.keyCount(id), 0) >= PART_KEYS,
    execute: expireInParts,
  },
  time: {
    proposer: leader,
    level: base,
    needsStamp: always,
    check: nothing,
    checkState: nothing,
    keysCreated: none,
    mayGrow: never,
    spans: none,
    authorize: nothing,
    isLarge: never,
    execute: applyTime,
  },
  auth: {
    proposer: () => "authService",
    level: base,
    needsStamp: never,
    check(command) {
      const problem = problemOf(command);
      if (problem !== undefined) refuse(problem);
    },
    checkState: nothing,
    keysCreated: none,
    mayGrow: never,
    spans: none,
    authorize({ change, user }, _, access) {
      if (change === "setPassword" && user === access.name) return undefined;
      return deniedRoot(access, "change users and roles");
    },
    isLarge: never,
    execute(store, command) {
      const changed = changedAuth(store.auth, command);
      if ("code" in changed) return refused(store, changed);
      store.auth = changed;
      // No key changes, so the revision does not advance.
      return { succeeded: true, revision: store.revision, existed: false };
    },
  },
  begin: {
    proposer: (command) => (raisesRevision(command) ? "leader" : "client"),
    level: base,
    needsStamp: never,
    check: nothing,
    checkState: nothing,
    keysCreated: none,
    mayGrow: never,
    spans: none,
    // The command changes no data that a client can read.
    authorize: nothing,
    isLarge: never,
    execute: applyBegin,
  },
  exchange: {
    proposer: client,
    level: base,
    needsStamp: hasTtl,
    check: checkExchange,
    checkState: nothing,
    keysCreated: keysPut,
    // A full store refuses it, and workers then use transactions, which can ask for the job reserve.
    mayGrow: (exchange) => keysPut(exchange).length > 0,
    spans: (exchange) => [spanOfExchange(exchange)],
    authorize(exchange, _, access) {
      const range = spanRange(spanOfExchange(exchange));
      return readDenialOf(access, range) ?? writeDenialOf(access, range);
    },
    isLarge: never,
    execute: applyExchange,
  },
  add: {
    proposer: client,
    level: base,
    needsStamp: ({ ttlMs }) => ttlMs !== 0,
    check: (add, limits) => checkPut(firstPutOf(add, longestCounter), limits),
    checkState: nothing,
    keysCreated: ({ key }) => [keyToString(key)],
    mayGrow(add, store) {
      const put = putOfAdd(store, add);
      return put !== undefined && putMayGrow(put, store);
    },
    spans: ownKey,
    authorize: readAndWriteDenial,
    isLarge: never,
    execute: applyAdd,
  },
};

/** Returns the rules for a command's kind. Plain puts bypass them (`PlainPut`). */
export function rulesOf(command: WriteCommand): CommandRules<WriteCommand> {
  return commands[command.kind];
}

/** Returns why `access` does not allow a command, or `undefined` if it does. */
export function denialOf(
  store: KvStore,
  command: WriteCommand,
  access: Access,
): WriteRefusal | undefined {
  return access.root ? undefined : rulesOf(command).authorize(command, store, access);
}

/** Yields every key range that a command may read or change. */
export function* rangesOf(command: WriteCommand | TxnOperation): Generator<KeyRange> {
  for (const span of spansOf(command)) yield spanRange(span);
}

function spansOf(step: WriteCommand | TxnOperation): Iterable<KeySpan> {
  return step.kind === "range" ? [step] : rulesOf(step).spans(step);
}

/** All keys of an exchange are under its prefix, which ends with a slash if it is valid. */
function spanOfExchange({ prefix }: ExchangeCommand): KeySpan {
  return { key: stringToKey(prefix), rangeEnd: stringToKey(`${prefix.slice(0, -1)}0`) };
}

function readAndWriteDenial(
  command: { readonly key: Uint8Array },
  _: KvStore,
  access: Access,
): WriteRefusal | undefined {
  const range = spanRange(...ownKey(command));
  return readDenialOf(access, range) ?? writeDenialOf(access, range);
}

function writesOf({ success, failure }: TxnCommand): WriteCommand[] {
  return [...success, ...failure].filter((step) => step.kind !== "range");
}

function stepNeedsStamp(step: TxnOperation): boolean {
  return step.kind !== "range" && rulesOf(step).needsStamp(step);
}
