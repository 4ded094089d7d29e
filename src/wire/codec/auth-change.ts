import { type Draft, noBytes } from "./draft.ts";
import {
  bytesFieldSize,
  flagSize,
  optionalBytesSize,
  writeBytesField,
  writeFlag,
  writeOptionalBytes,
} from "./fields.ts";
import { keyToString, stringToKey } from "./key-string.ts";
import type { AuthChangeKind, AuthCommand, AuthRight } from "./kv-command.ts";
import type { Reader } from "./reader.ts";
import { newerVersion, refuseUnknownField } from "./unknown-field.ts";
import { uintFieldSize } from "./wire-type.ts";
import type { Writer } from "./writer.ts";

/**
 * Codec for `d_engine.kv.v1.AuthChange`. Like keys, names are strings with one character per byte.
 */

/** Change kinds, indexed by wire value. 0 is unspecified. */
export const authChangeKinds: readonly (AuthChangeKind | undefined)[] = [
  undefined,
  "enable",
  "disable",
  "addUser",
  "deleteUser",
  "setPassword",
  "grantRole",
  "revokeRole",
  "addRole",
  "deleteRole",
  "grantPermission",
  "revokePermission",
  "addToken",
  "deleteToken",
];

/** Access rights, indexed by wire value. */
export const authRights: readonly AuthRight[] = ["read", "write", "readwrite"];

/** A partially decoded auth change. Enums stay numeric until the whole message has been read. */
export interface AuthDraft {
  readonly kind: "auth";
  changeNumber: number;
  rightNumber: number;
  readonly fields: Draft<Omit<AuthCommand, "kind" | "change" | "right">>;
}

export function newAuthChange(): AuthDraft {
  const fields = { user: "", role: "", key: noBytes, rangeEnd: undefined, secret: noBytes };
  return { kind: "auth", changeNumber: 0, rightNumber: 0, fields: { ...fields, token: "" } };
}

export function readAuthChange(reader: Reader, draft: AuthDraft): void {
  const { fields } = draft;
  while (reader.hasMore()) {
    const tag = reader.tag("AuthChange");
    if (tag === 0x08) draft.changeNumber = reader.uint32("AuthChange.kind");
    else if (tag === 0x12) fields.user = keyToString(reader.byteField("AuthChange.user"));
    else if (tag === 0x1a) fields.role = keyToString(reader.byteField("AuthChange.role"));
    else if (tag === 0x22) fields.key = reader.byteField("AuthChange.key");
    else if (tag === 0x2a) fields.rangeEnd = reader.byteField("AuthChange.range_end");
    else if (tag === 0x30) draft.rightNumber = reader.uint32("AuthChange.right");
    else if (tag === 0x3a) fields.secret = reader.byteField("AuthChange.secret");
    else if (tag === 0x42) fields.token = keyToString(reader.byteField("AuthChange.token"));
    else if (tag === 0x48) {
      if (reader.flag("AuthChange.etcd")) fields.etcd = true;
      else delete fields.etcd;
    } else refuseUnknownField(reader, "AuthChange", tag, tag >>> 3 <= 9);
  }
  const { changeNumber, rightNumber } = draft;
  if (changeNumber >= authChangeKinds.length) {
    throw newerVersion(`AuthChange has kind ${changeNumber}`);
  }
  if (rightNumber >= authRights.length) {
    throw newerVersion(`AuthChange has right ${rightNumber}`);
  }
}

/** @throws CodecError if the change has no kind */
export function finishAuthChange(reader: Reader, draft: AuthDraft): AuthCommand {
  const change = authChangeKinds[draft.changeNumber];
  const right = authRights[draft.rightNumber];
  if (change === undefined || right === undefined) reader.fail("AuthChange", "missing kind");
  return { kind: "auth", change, ...draft.fields, right };
}

export function authChangeSize(command: AuthCommand): number {
  const { user, role, key, rangeEnd, secret, token } = command;
  return (
    uintFieldSize(authChangeKinds.indexOf(command.change)) +
    bytesFieldSize(stringToKey(user)) +
    bytesFieldSize(stringToKey(role)) +
    bytesFieldSize(key) +
    optionalBytesSize(rangeEnd) +
    uintFieldSize(authRights.indexOf(command.right)) +
    bytesFieldSize(secret) +
    bytesFieldSize(stringToKey(token)) +
    flagSize(command.etcd === true)
  );
}

export function writeAuthChange(writer: Writer, command: AuthCommand): void {
  writer.uint64Field(0x08, authChangeKinds.indexOf(command.change), "AuthChange.kind");
  writeBytesField(writer, 0x12, stringToKey(command.user));
  writeBytesField(writer, 0x1a, stringToKey(command.role));
  writeBytesField(writer, 0x22, command.key);
  writeOptionalBytes(writer, 0x2a, command.rangeEnd);
  writer.uint64Field(0x30, authRights.indexOf(command.right), "AuthChange.right");
  writeBytesField(writer, 0x3a, command.secret);
  writeBytesField(writer, 0x42, stringToKey(command.token));
  writeFlag(writer, 0x48, command.etcd === true);
}
