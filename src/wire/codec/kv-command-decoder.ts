import { assertNever } from "../../base/invariant.ts";
import { readAlias } from "./alias.ts";
import { type AuthDraft, finishAuthChange, newAuthChange, readAuthChange } from "./auth-change.ts";
import { type Draft, noBytes } from "./draft.ts";
import { type ExchangeDraft, newExchange, readExchange } from "./exchange-decoder.ts";
import type {
  AddCommand,
  BeginCommand,
  CompactCommand,
  DeleteRangeCommand,
  KvCommand,
  LeaseDeadline,
  LeaseGrantCommand,
  LeaseKeepAliveCommand,
  LeaseRevokeCommand,
  TimeCommand,
} from "./kv-command.ts";
import {
  newDeleteRange,
  newTxn,
  readDeleteRange,
  readTxn,
  type TxnCounts,
  type TxnDraft,
} from "./kv-txn-decoder.ts";
import { newPut, type PutCommand, readPut } from "./put-command.ts";
import { Reader } from "./reader.ts";
import { refuseUnknownField } from "./unknown-field.ts";
import { LENGTH_DELIMITED } from "./wire-type.ts";

/**
 * Decodes a `d_engine.kv.v1.Command`. Keys and values are views of `bytes`. `origin` is the offset
 * of `bytes` within a larger input, used in error messages. Unlike in client-server messages,
 * unknown fields are rejected: a node that skipped part of a replicated command would diverge from
 * its peers.
 *
 * @throws CodecError for malformed bytes, an empty command or transaction operation, or
 *   transactions nested deeper than 8
 * @throws EngineError `VERSION_MISMATCH` for an unknown field, compare kind or change kind
 */
export function decodeKvCommand(bytes: Uint8Array, origin = 0): KvCommand {
  return readKvCommand(new Reader(bytes, undefined, origin));
}

export function readKvCommand(reader: Reader, counts?: TxnCounts): KvCommand {
  let command: CommandDraft | undefined;
  while (reader.hasMore()) {
    const tag = reader.tag("Command");
    const kind = commandKinds[tag >>> 3];
    if (kind === undefined || (tag & 7) !== LENGTH_DELIMITED) {
      refuseUnknownField(reader, "Command", tag, kind !== undefined);
    }
    if (command?.kind !== kind) command = newCommand(kind);
    const outer = reader.enter("Command.operation");
    readMember(reader, command, counts);
    reader.leave(outer);
  }
  if (command?.kind === "auth") return finishAuthChange(reader, command);
  return command ?? reader.fail("Command", "missing operation");
}

/** The field number of each kind in `Command.operation`. */
const commandFields: Readonly<Record<KvCommand["kind"], number>> = {
  txn: 1,
  put: 2,
  deleteRange: 3,
  leaseGrant: 4,
  leaseKeepAlive: 5,
  leaseRevoke: 6,
  compact: 7,
  expire: 8,
  time: 9,
  auth: 10,
  begin: 11,
  exchange: 12,
  add: 13,
};
/** The kinds by field number. */
const commandKinds: KvCommand["kind"][] = [];
for (const [kind, field] of Object.entries(commandFields))
  commandKinds[field] = kind as KvCommand["kind"];

interface ExpireDraft {
  readonly kind: "expire";
  readonly leases: LeaseDeadline[];
}

type CommandDraft =
  | TxnDraft
  | Draft<PutCommand>
  | Draft<DeleteRangeCommand>
  | Draft<LeaseGrantCommand>
  | Draft<LeaseKeepAliveCommand>
  | Draft<LeaseRevokeCommand>
  | Draft<CompactCommand>
  | ExpireDraft
  | TimeCommand
  | AuthDraft
  | Draft<BeginCommand>
  | ExchangeDraft
  | Draft<AddCommand>;

function newCommand(kind: KvCommand["kind"]): CommandDraft {
  switch (kind) {
    case "txn":
      return newTxn();
    case "put":
      return newPut();
    case "deleteRange":
      return newDeleteRange();
    case "leaseGrant":
      return { kind, id: 0, ttlMs: 0, session: false };
    case "leaseKeepAlive":
      return { kind, id: 0 };
    case "leaseRevoke":
      return { kind, id: 0 };
    case "compact":
      return { kind, revision: 0 };
    case "expire":
      return { kind, leases: [] };
    case "time":
    case "begin":
      return { kind };
    case "auth":
      return newAuthChange();
    case "exchange":
      return newExchange();
    case "add":
      return { kind, key: noBytes, increase: 0, decrease: 0, ttlMs: 0, expiresAtMs: 0 };
    default:
      return assertNever(kind);
  }
}

function readMember(reader: Reader, command: CommandDraft, counts?: TxnCounts): void {
  switch (command.kind) {
    case "txn":
      readTxn(reader, command, 1, counts);
      return;
    case "put":
      readPut(reader, command);
      return;
    case "deleteRange":
      readDeleteRange(reader, command);
      return;
    case "leaseGrant":
      readLeaseGrant(reader, command);
      return;
    case "leaseKeepAlive":
      readNamedLease(reader, "LeaseKeepAlive", command);
      return;
    case "leaseRevoke":
      readNamedLease(reader, "LeaseRevoke", command);
      return;
    case "compact":
      readCompact(reader, command);
      return;
    case "expire":
      readExpire(reader, command);
      return;
    case "time":
      if (reader.hasMore()) refuseUnknownField(reader, "Time", reader.tag("Time"), false);
      return;
    case "begin":
      readBegin(reader, command);
      return;
    case "auth":
      readAuthChange(reader, command);
      return;
    case "exchange":
      readExchange(reader, command, counts);
      return;
    case "add":
      readAdd(reader, command);
      return;
    default:
      assertNever(command);
  }
}

function readLeaseGrant(reader: Reader, grant: Draft<LeaseGrantCommand>): void {
  while (reader.hasMore()) {
    const tag = reader.tag("LeaseGrant");
    if (tag === 0x08) grant.id = reader.uint64("LeaseGrant.id");
    else if (tag === 0x10) grant.ttlMs = reader.uint64("LeaseGrant.ttl_ms");
    else if (tag === 0x18) grant.session = reader.flag("LeaseGrant.session");
    else if (tag === 0x21) readAlias(reader, grant, "alias");
    else if (tag === 0x28) readKeysMax(reader, grant);
    else refuseUnknownField(reader, "LeaseGrant", tag, tag >>> 3 <= 5);
  }
}

/** Treats an explicit 0, which no encoder writes, as an omitted field. */
function readKeysMax(reader: Reader, grant: Draft<LeaseGrantCommand>): void {
  const keysMax = reader.uint64("LeaseGrant.keys_max");
  if (keysMax === 0) delete grant.keysMax;
  else grant.keysMax = keysMax;
}

function readNamedLease(
  reader: Reader,
  message: string,
  lease: Draft<LeaseKeepAliveCommand> | Draft<LeaseRevokeCommand>,
): void {
  while (reader.hasMore()) {
    const tag = reader.tag(message);
    if (tag === 0x08) lease.id = reader.uint64(`${message}.id`);
    else if (tag === 0x11) readAlias(reader, lease, "alias");
    else refuseUnknownField(reader, message, tag, tag >>> 3 <= 2);
  }
}

function readCompact(reader: Reader, compact: Draft<CompactCommand>): void {
  while (reader.hasMore()) {
    const tag = reader.tag("Compact");
    if (tag === 0x08) compact.revision = reader.uint64("Compact.revision");
    else refuseUnknownField(reader, "Compact", tag, tag >>> 3 === 1);
  }
}

function readBegin(reader: Reader, begin: Draft<BeginCommand>): void {
  while (reader.hasMore()) {
    const tag = reader.tag("Begin");
    if (tag === 0x08) begin.fromRevision = reader.uint64("Begin.from_revision");
    else if (tag === 0x10) begin.toRevision = reader.uint64("Begin.to_revision");
    else refuseUnknownField(reader, "Begin", tag, tag >>> 3 <= 2);
  }
  // In proto3, a zero that was written means the same as a missing field.
  if (begin.fromRevision === 0) delete begin.fromRevision;
  if (begin.toRevision === 0) delete begin.toRevision;
}

function readAdd(reader: Reader, add: Draft<AddCommand>): void {
  while (reader.hasMore()) {
    const tag = reader.tag("Add");
    if (tag === 0x0a) add.key = reader.byteField("Add.key");
    else if (tag === 0x10) add.increase = reader.uint64("Add.increase");
    else if (tag === 0x18) add.decrease = reader.uint64("Add.decrease");
    else if (tag === 0x20) add.ttlMs = reader.uint64("Add.ttl_ms");
    else if (tag === 0x28) add.expiresAtMs = reader.uint64("Add.expires_at_ms");
    else refuseUnknownField(reader, "Add", tag, tag >>> 3 <= 5);
  }
}

function readExpire(reader: Reader, expire: ExpireDraft): void {
  while (reader.hasMore()) {
    const tag = reader.tag("Expire");
    if (tag !== 0x0a) refuseUnknownField(reader, "Expire", tag, tag >>> 3 === 1);
    const outer = reader.enter("Expire.leases");
    expire.leases.push(readLeaseDeadline(reader));
    reader.leave(outer);
  }
}

function readLeaseDeadline(reader: Reader): LeaseDeadline {
  let id = 0;
  let deadlineMs = 0;
  while (reader.hasMore()) {
    const tag = reader.tag("LeaseDeadline");
    if (tag === 0x08) id = reader.uint64("LeaseDeadline.id");
    else if (tag === 0x10) deadlineMs = reader.uint64("LeaseDeadline.deadline_ms");
    else refuseUnknownField(reader, "LeaseDeadline", tag, tag >>> 3 <= 2);
  }
  return { id, deadlineMs };
}
