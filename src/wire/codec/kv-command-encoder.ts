import { assertNever } from "../../base/invariant.ts";
import { aliasSize, writeAlias } from "./alias.ts";
import { authChangeSize, writeAuthChange } from "./auth-change.ts";
import { encodeExchange, exchangeTag } from "./exchange-encoder.ts";
import { bytesFieldSize, flagSize, writeBytesField, writeFlag, writeHeader } from "./fields.ts";
import { stringToKey } from "./key-string.ts";
import type {
  AddCommand,
  ExpireCommand,
  KvCommand,
  LeaseDeadline,
  LeaseGrantCommand,
} from "./kv-command.ts";
import { deleteRangeSize, txnSize, writeDeleteRange, writeTxn } from "./kv-txn-encoder.ts";
import { commandPutTag, type LeasePutCommand, putSize, writePut } from "./put-command.ts";
import { delimitedSize, uintFieldSize } from "./wire-type.ts";
import { Writer } from "./writer.ts";

type GivenCommand = KvCommand | LeasePutCommand;

/**
 * Encodes a standalone `d_engine.kv.v1.Command`, the same bytes that `encodeKvWrite` embeds in a
 * write. Throws `CodecError` for numbers that are not integers from 0 to 2^53 - 1, and for
 * transactions nested deeper than 8.
 */
export function encodeKvCommand(command: GivenCommand): Uint8Array {
  const writer = new Writer(new Uint8Array(kvCommandSize(command)));
  writeKvCommand(writer, command);
  return writer.finish();
}

export function kvCommandSize(command: GivenCommand): number {
  return delimitedSize(memberSize(command));
}

/** Writes exactly `kvCommandSize(command)` bytes. The caller must have reserved the space. */
export function writeKvCommand(writer: Writer, command: GivenCommand): void {
  const member = writer.open(commandTags[command.kind]);
  writeMember(writer, command);
  writer.close(member);
}

function writeMember(writer: Writer, command: GivenCommand): void {
  switch (command.kind) {
    case "txn":
      writeTxn(writer, command);
      return;
    case "put":
    case "leasePut":
      writePut(writer, command);
      return;
    case "deleteRange":
      writeDeleteRange(writer, command);
      return;
    case "leaseGrant":
      writer.uint64Field(0x08, command.id, "LeaseGrant.id");
      writer.uint64Field(0x10, command.ttlMs, "LeaseGrant.ttl_ms");
      writeFlag(writer, 0x18, command.session);
      writeAlias(writer, 0x21, command.alias);
      writer.uint64Field(0x28, command.keysMax ?? 0, "LeaseGrant.keys_max");
      return;
    case "leaseKeepAlive":
      writer.uint64Field(0x08, command.id, "LeaseKeepAlive.id");
      writeAlias(writer, 0x11, command.alias);
      return;
    case "leaseRevoke":
      writer.uint64Field(0x08, command.id, "LeaseRevoke.id");
      writeAlias(writer, 0x11, command.alias);
      return;
    case "compact":
      writer.uint64Field(0x08, command.revision, "Compact.revision");
      return;
    case "expire":
      writeExpire(writer, command);
      return;
    case "time":
      return;
    case "begin":
      writer.uint64Field(0x08, command.fromRevision ?? 0, "Begin.from_revision");
      writer.uint64Field(0x10, command.toRevision ?? 0, "Begin.to_revision");
      return;
    case "auth":
      writeAuthChange(writer, command);
      return;
    case "exchange":
      writer.raw(stringToKey(encodeExchange(command)));
      return;
    case "add":
      writeAdd(writer, command);
      return;
    default:
      assertNever(command);
  }
}

const commandTags: Readonly<Record<GivenCommand["kind"], number>> = {
  txn: 0x0a,
  put: commandPutTag,
  leasePut: commandPutTag,
  deleteRange: 0x1a,
  leaseGrant: 0x22,
  leaseKeepAlive: 0x2a,
  leaseRevoke: 0x32,
  compact: 0x3a,
  expire: 0x42,
  time: 0x4a,
  auth: 0x52,
  begin: 0x5a,
  exchange: exchangeTag,
  add: 0x6a,
};

function memberSize(command: GivenCommand): number {
  switch (command.kind) {
    case "txn":
      return txnSize(command, 1);
    case "put":
    case "leasePut":
      return putSize(command);
    case "deleteRange":
      return deleteRangeSize(command);
    case "leaseGrant":
      return leaseGrantSize(command);
    case "leaseKeepAlive":
    case "leaseRevoke":
      return uintFieldSize(command.id) + aliasSize(command.alias);
    case "compact":
      return uintFieldSize(command.revision);
    case "expire":
      return command.leases.reduce((size, one) => size + delimitedSize(deadlineSize(one)), 0);
    case "time":
      return 0;
    case "begin":
      return uintFieldSize(command.fromRevision ?? 0) + uintFieldSize(command.toRevision ?? 0);
    case "auth":
      return authChangeSize(command);
    case "exchange":
      return encodeExchange(command).length;
    case "add":
      return addSize(command);
    default:
      return assertNever(command);
  }
}

function leaseGrantSize({ id, ttlMs, session, alias, keysMax }: LeaseGrantCommand): number {
  const numbers = uintFieldSize(id) + uintFieldSize(ttlMs) + uintFieldSize(keysMax ?? 0);
  return numbers + flagSize(session) + aliasSize(alias);
}

function addSize({ key, increase, decrease, ttlMs, expiresAtMs }: AddCommand): number {
  const amounts = uintFieldSize(increase) + uintFieldSize(decrease);
  return bytesFieldSize(key) + amounts + uintFieldSize(ttlMs) + uintFieldSize(expiresAtMs);
}

function writeAdd(writer: Writer, add: AddCommand): void {
  writeBytesField(writer, 0x0a, add.key);
  writer.uint64Field(0x10, add.increase, "Add.increase");
  writer.uint64Field(0x18, add.decrease, "Add.decrease");
  writer.uint64Field(0x20, add.ttlMs, "Add.ttl_ms");
  writer.uint64Field(0x28, add.expiresAtMs, "Add.expires_at_ms");
}

function deadlineSize({ id, deadlineMs }: LeaseDeadline): number {
  return uintFieldSize(id) + uintFieldSize(deadlineMs);
}

function writeExpire(writer: Writer, command: ExpireCommand): void {
  for (const lease of command.leases) {
    writeHeader(writer, 0x0a, deadlineSize(lease));
    writer.uint64Field(0x08, lease.id, "LeaseDeadline.id");
    writer.uint64Field(0x10, lease.deadlineMs, "LeaseDeadline.deadline_ms");
  }
}
