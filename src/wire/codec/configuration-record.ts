import { LOG_ORIGIN, type LogId, type NodeId } from "../../base/ids.ts";
import type { Member, MembershipConfiguration } from "../../raft/membership/configuration.ts";
import { CodecError } from "./codec-error.ts";
import { logIdFieldSize, readLogIdField, writeLogIdField } from "./log-id.ts";
import { nodeStatusNumber, nodeStatusOf } from "./node-status.ts";
import { Reader } from "./reader.ts";
import { newerVersion, refuseUnknownField } from "./unknown-field.ts";
import { bytesToUtf8, utf8Size, writeUtf8 } from "./utf8.ts";
import { delimitedSize, LENGTH_DELIMITED, uintFieldSize, VARINT, varintSize } from "./wire-type.ts";
import { checkNodeId, Writer } from "./writer.ts";

/**
 * Codec for `d_engine.system.v1.Configuration`, the membership configuration in a snapshot. It
 * includes both halves of a joint configuration, the addresses, and the id of the entry that
 * created it (rule: membership-changes).
 */

const name = "Configuration";
const memberName = "ConfigurationMember";
const logIdTag = 0x0a;
const memberTag = 0x12;
const outgoingTag = 0x1a;
const leavingTag = 0x22;
const memberIdTag = 0x08;
const addressTag = 0x12;
const statusTag = 0x18;

/**
 * Encodes the value of a snapshot's configuration record.
 *
 * @throws CodecError if the configuration has no members, its members are not sorted by id, or it
 *   is joint but has no outgoing voters
 */
export function encodeConfigurationRecord(configuration: MembershipConfiguration): Uint8Array {
  checkConfiguration(configuration);
  const { logId, members, outgoingVoters = [], leaving = [] } = configuration;
  const outgoingBytes = outgoingVoters.reduce((sum, id) => sum + varintSize(id), 0);
  const outgoingSize = outgoingBytes === 0 ? 0 : delimitedSize(outgoingBytes);
  const membersSize = membersFieldSize(members) + membersFieldSize(leaving);
  const writer = new Writer(new Uint8Array(logIdFieldSize(logId) + membersSize + outgoingSize));
  writeLogIdField(writer, logIdTag, logId, `${name}.log_id`);
  writeMembers(writer, memberTag, members);
  if (outgoingBytes > 0) {
    writer.byte(outgoingTag);
    writer.varint(outgoingBytes);
    for (const id of outgoingVoters) writer.varint(id);
  }
  writeMembers(writer, leavingTag, leaving);
  return writer.finish();
}

/**
 * @throws CodecError if the bytes are not a valid configuration
 * @throws EngineError `VERSION_MISMATCH` for a field or status from a newer version. The
 *   configuration decides who votes, so no part of it may be skipped.
 */
export function decodeConfigurationRecord(bytes: Uint8Array): MembershipConfiguration {
  const reader = new Reader(bytes);
  let logId: LogId = LOG_ORIGIN;
  const members: Member[] = [];
  const outgoing: NodeId[] = [];
  const leaving: Member[] = [];
  while (reader.hasMore()) {
    const tag = reader.tag(name);
    if (tag === logIdTag) logId = readLogIdField(reader, logId, `${name}.log_id`);
    else if (tag === memberTag) members.push(readMember(reader));
    else if (tag === leavingTag) leaving.push(readMember(reader));
    else if (tag >>> 3 === outgoingTag >>> 3) readOutgoing(reader, tag, outgoing);
    else refuseUnknownField(reader, name, tag, tag >>> 3 <= 4);
  }
  const outgoingVoters = outgoing.length === 0 ? undefined : outgoing;
  const configuration: MembershipConfiguration =
    leaving.length === 0
      ? { logId, members, outgoingVoters }
      : { logId, members, outgoingVoters, leaving };
  checkConfiguration(configuration, reader.offset);
  return configuration;
}

function membersFieldSize(members: readonly Member[]): number {
  return members.reduce((sum, member) => sum + delimitedSize(memberSize(member)), 0);
}

function writeMembers(writer: Writer, tag: number, members: readonly Member[]): void {
  for (const member of members) {
    writer.byte(tag);
    writer.varint(memberSize(member));
    writeMember(writer, member);
  }
}

function memberSize({ id, address, status }: Member): number {
  const addressBytes = utf8Size(address, `${memberName}.address`);
  const addressSize = addressBytes === 0 ? 0 : delimitedSize(addressBytes);
  return uintFieldSize(id) + addressSize + uintFieldSize(nodeStatusNumber(status));
}

function writeMember(writer: Writer, { id, address, status }: Member): void {
  writer.nodeIdField(memberIdTag, id, `${memberName}.node_id`);
  if (address !== "") {
    writer.byte(addressTag);
    writer.varint(utf8Size(address, `${memberName}.address`));
    writer.position = writeUtf8(writer.bytes, writer.position, address);
  }
  writer.byte(statusTag);
  writer.byte(nodeStatusNumber(status));
}

function readMember(reader: Reader): Member {
  const outer = reader.enter(`${name}.members`);
  let id = 0;
  let address = "";
  let statusNumber = 0;
  while (reader.hasMore()) {
    const tag = reader.tag(memberName);
    if (tag === memberIdTag) id = reader.uint32(`${memberName}.node_id`);
    else if (tag === addressTag) {
      address = bytesToUtf8(reader.byteField(`${memberName}.address`), `${memberName}.address`);
    } else if (tag === statusTag) statusNumber = reader.uint32(`${memberName}.status`);
    else refuseUnknownField(reader, memberName, tag, tag >>> 3 <= 3);
  }
  const status = nodeStatusOf(statusNumber);
  if (status === undefined) throw newerVersion(`member ${id} has status ${statusNumber}`);
  if (status === "unspecified") reader.fail(`${memberName}.status`, "missing");
  reader.leave(outer);
  return { id: id as NodeId, address, status };
}

/** Accepts both the packed encoding, which we write, and the unpacked one. */
function readOutgoing(reader: Reader, tag: number, into: NodeId[]): void {
  const field = `${name}.outgoing_voters`;
  if ((tag & 7) === VARINT) {
    into.push(reader.uint32(field) as NodeId);
    return;
  }
  if ((tag & 7) !== LENGTH_DELIMITED) reader.skipUnknown(name, tag, true);
  const outer = reader.enter(field);
  while (reader.hasMore()) into.push(reader.uint32(field) as NodeId);
  reader.leave(outer);
}

function checkConfiguration(configuration: MembershipConfiguration, offset?: number): void {
  const { members, outgoingVoters, leaving = [] } = configuration;
  if (members.length === 0) throw new CodecError(`${name}.members`, "must not be empty", offset);
  checkIds(
    members.map(({ id }) => id),
    `${name}.members`,
    offset,
  );
  for (const { id, status } of members) {
    if (nodeStatusNumber(status) > 0) continue;
    throw new CodecError(
      `${memberName}.status`,
      `member ${id} has invalid status ${status}`,
      offset,
    );
  }
  if (outgoingVoters === undefined && leaving.length > 0) {
    throw new CodecError(
      `${name}.leaving`,
      "must be empty unless the configuration is joint",
      offset,
    );
  }
  if (outgoingVoters === undefined) return;
  const gone = leaving.map(({ id }) => id);
  checkIds(gone, `${name}.leaving`, offset);
  if (!gone.every((id) => outgoingVoters.includes(id))) {
    throw new CodecError(`${name}.leaving`, `nodes ${gone} must all be outgoing voters`, offset);
  }
  const field = `${name}.outgoing_voters`;
  if (outgoingVoters.length === 0) throw new CodecError(field, "must not be empty", offset);
  checkIds(outgoingVoters, field, offset);
}

/** Ids must be unique and ascending, so that equal configurations encode to equal bytes. */
function checkIds(ids: readonly NodeId[], field: string, offset: number | undefined): void {
  let previous = 0;
  for (const id of ids) {
    if (offset === undefined) checkNodeId(id, field);
    if (id <= previous)
      throw new CodecError(
        field,
        `node ${id} after node ${previous}: ids must be unique and ascending`,
        offset,
      );
    previous = id;
  }
}
