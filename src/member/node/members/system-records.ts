import { EngineError } from "../../../base/errors.ts";
import type { LogIndex, NodeId } from "../../../base/ids.ts";
import { SNAPSHOT_NAMESPACE, type SnapshotRecord } from "../../../raft/ports/state-machine.ts";
import { CodecError } from "../../../wire/codec/codec-error.ts";
import { Reader } from "../../../wire/codec/reader.ts";
import { newerVersion, refuseUnknownField } from "../../../wire/codec/unknown-field.ts";
import { bytesToUtf8 } from "../../../wire/codec/utf8.ts";
import { Writer } from "../../../wire/codec/writer.ts";
import { create, systemSnapshot, toBinary } from "../../../wire/proto/index.ts";
import { type Alarm, type Place, placeOf } from "../driver/membership/system-command.ts";
import type { InstanceRegistry } from "./instance-registry.ts";
import type { Reservation } from "./member-reservations.ts";

/**
 * A system record in a snapshot. The key is the namespace, a kind byte and, except for the level
 * record, a four-byte big-endian node ID. The value is a `d_engine.system.v1` message.
 */
export type SystemRecord =
  | { readonly kind: "level"; readonly level: number }
  | { readonly kind: "instance"; readonly nodeId: NodeId; readonly instanceId: string }
  | {
      readonly kind: "removal";
      readonly nodeId: NodeId;
      readonly instanceId: string;
      readonly index: LogIndex;
    }
  | ({ readonly kind: "place"; readonly nodeId: NodeId } & Place)
  | ({ readonly kind: "reservation"; readonly nodeId: NodeId } & Reservation)
  | { readonly kind: "highestId"; readonly nodeId: NodeId }
  | { readonly kind: "expected"; readonly nodeId: NodeId; readonly address: string };

const namespace = SNAPSHOT_NAMESPACE.system;
const kinds = {
  instance: 1,
  removal: 2,
  level: 3,
  place: 4,
  reservation: 5,
  highestId: 6,
  expected: 7,
} as const;
const levelKeyBytes = 2;
const levelTag = 0x08;
const keyBytes = 6;
const alarmKind = 8;
const alarmKeyBytes = 11;
/** The last byte of an alarm's key is an index into this list. */
const alarmTypes = ["CORRUPT", "NOSPACE"] as const;
const instanceBytes = 16;
const instanceTag = 0x0a;
const indexTag = 0x10;
const addressTag = 0x0a;
const zoneTag = 0x12;
const profileTag = 0x1a;
const staysLearnerTag = 0x08;

/** Encodes the whole registry, in key order. */
export function systemRecords(registry: InstanceRegistry): readonly SnapshotRecord[] {
  const instances = registry.instances.map(([id, instanceId]) => ({
    key: keyOf(kinds.instance, id),
    value: recordValue(instanceId, 0),
  }));
  const removals = registry.removals.map(([id, { instanceId, index }]) => ({
    key: keyOf(kinds.removal, id),
    value: recordValue(instanceId, index),
  }));
  // Address records exist only if all members can read them, so they are safe to write.
  const places = registry.places.map(([id, place]) => ({
    key: keyOf(kinds.place, id),
    value: placeValue(place),
  }));
  return [
    ...instances,
    ...removals,
    ...levelRecords(registry.level),
    ...places,
    ...reservationRecords(registry),
    ...expectedRecords(registry),
    ...registry.alarms.map(alarmRecord),
  ];
}

function alarmRecord({ member, type }: Alarm): SnapshotRecord {
  const key = new Uint8Array(alarmKeyBytes);
  key.set([namespace, alarmKind]);
  new DataView(key.buffer).setBigUint64(2, member);
  key[alarmKeyBytes - 1] = alarmTypes.indexOf(type);
  return { key, value: new Uint8Array(0) };
}

function expectedRecords({ expected }: InstanceRegistry): readonly SnapshotRecord[] {
  if (expected === undefined) return [];
  const schema = systemSnapshot.ExpectedMemberRecordSchema;
  const value = toBinary(schema, create(schema, { address: expected.address }));
  return [{ key: keyOf(kinds.expected, expected.nodeId), value }];
}

function reservationRecords({ reservations }: InstanceRegistry): readonly SnapshotRecord[] {
  if (reservations.highestId === 0) return [];
  const schema = systemSnapshot.ReservationRecordSchema;
  const open = reservations.open.map(([id, { promotion, index }]) => {
    const record = create(schema, { staysLearner: promotion === "manual", index: BigInt(index) });
    return { key: keyOf(kinds.reservation, id), value: toBinary(schema, record) };
  });
  const key = keyOf(kinds.highestId, reservations.highestId as NodeId);
  return [...open, { key, value: new Uint8Array(0) }];
}

/** Level 1 has no record, so that versions without feature levels can read the snapshot. */
export function levelRecords(level: number): readonly SnapshotRecord[] {
  if (level === 1) return [];
  const writer = new Writer();
  writer.uint64Field(levelTag, level, "LevelRecord.level");
  const key = Uint8Array.of(namespace, kinds.level);
  return [{ key, value: writer.finish().slice() }];
}

/**
 * @throws EngineError `VERSION_MISMATCH` for a kind or field from a newer version;
 *   `DATA_CORRUPTION` for any other invalid record
 */
export function readSystemRecord({ key, value }: SnapshotRecord): SystemRecord {
  const kind = key[1];
  if (key[0] !== namespace || kind === undefined) corrupt("has no kind in its key");
  if (!Object.values<number>(kinds).includes(kind)) {
    throw newerVersion(`the snapshot has a system record of unknown kind ${kind}`);
  }
  if (kind === kinds.level) return readLevel(key, value);
  if (key.length !== keyBytes) corrupt(`has a key of ${key.length} bytes instead of ${keyBytes}`);
  const id = new DataView(key.buffer, key.byteOffset, keyBytes).getUint32(2);
  if (id === 0) corrupt("has node ID 0");
  const nodeId = id as NodeId;
  if (kind === kinds.place) return { kind: "place", nodeId, ...readPlace(value) };
  if (kind === kinds.reservation) return { kind: "reservation", nodeId, ...readReservation(value) };
  if (kind === kinds.expected) return { kind: "expected", nodeId, address: readExpected(value) };
  if (kind === kinds.highestId) {
    if (value.length > 0) throw newerVersion("the snapshot has a highest node ID with a value");
    return { kind: "highestId", nodeId };
  }
  const { instanceId, index } = readValue(value, kind === kinds.removal);
  if (kind === kinds.instance) return { kind: "instance", nodeId, instanceId };
  return { kind: "removal", nodeId, instanceId, index };
}

function readLevel(key: Uint8Array, value: Uint8Array): SystemRecord {
  if (key.length !== levelKeyBytes) {
    corrupt(`has a key of ${key.length} bytes instead of ${levelKeyBytes}`);
  }
  const level = reading("LevelRecord", () => {
    const reader = new Reader(value);
    let read = 0;
    while (reader.hasMore()) {
      const tag = reader.tag("LevelRecord");
      if (tag === levelTag) read = reader.uint64("LevelRecord.level");
      else refuseUnknownField(reader, "LevelRecord", tag, tag >>> 3 <= 1);
    }
    return read;
  });
  if (level < 2) corrupt(`has the invalid level ${level}`);
  return { kind: "level", level };
}

/**
 * Returns `undefined` for any other system record, which `readSystemRecord` reads. Alarms are not
 * among its results, because released programs rely on that list.
 *
 * @throws EngineError as `readSystemRecord` does
 */
export function readAlarmRecord({ key, value }: SnapshotRecord): Alarm | undefined {
  if (key[0] !== namespace || key[1] !== alarmKind) return undefined;
  if (key.length !== alarmKeyBytes) {
    corrupt(`has a key of ${key.length} bytes instead of ${alarmKeyBytes}`);
  }
  const type = alarmTypes[key[alarmKeyBytes - 1]!];
  if (type === undefined || value.length > 0) {
    throw newerVersion("the snapshot has an unknown kind of alarm");
  }
  return { member: new DataView(key.buffer, key.byteOffset, key.length).getBigUint64(2), type };
}

function keyOf(kind: number, id: NodeId): Uint8Array {
  const key = new Uint8Array(keyBytes);
  key[0] = namespace;
  key[1] = kind;
  new DataView(key.buffer).setUint32(2, id);
  return key;
}

function recordValue(instanceId: string, index: number): Uint8Array {
  const writer = new Writer();
  writer.byte(instanceTag);
  writer.varint(instanceBytes);
  writer.raw(Uint8Array.fromHex(instanceId));
  writer.uint64Field(indexTag, index, "RemovalRecord.index");
  return writer.finish().slice();
}

function readValue(
  value: Uint8Array,
  isRemoval: boolean,
): { readonly instanceId: string; readonly index: LogIndex } {
  const message = isRemoval ? "RemovalRecord" : "InstanceRecord";
  return reading(message, () => {
    const reader = new Reader(value);
    let instance = new Uint8Array(0) as Uint8Array;
    let index = 0;
    while (reader.hasMore()) {
      const tag = reader.tag(message);
      if (tag === instanceTag) instance = reader.byteField(`${message}.instance_id`);
      else if (tag === indexTag && isRemoval) index = reader.uint64(`${message}.index`);
      else refuseUnknownField(reader, message, tag, tag >>> 3 <= (isRemoval ? 2 : 1));
    }
    if (instance.length !== instanceBytes) {
      corrupt(`has an instance ID of ${instance.length} bytes instead of ${instanceBytes}`);
    }
    return { instanceId: instance.toHex(), index: index as LogIndex };
  });
}

function placeValue({ address, zone, profile = "" }: Place): Uint8Array {
  return toBinary(
    systemSnapshot.PlaceRecordSchema,
    create(systemSnapshot.PlaceRecordSchema, { address, zone, profile }),
  );
}

function readPlace(value: Uint8Array): Place {
  return reading("PlaceRecord", () => {
    const reader = new Reader(value);
    let address = "";
    let zone = "";
    let profile = "";
    while (reader.hasMore()) {
      const tag = reader.tag("PlaceRecord");
      if (tag === addressTag) address = textOf(reader, "PlaceRecord.address");
      else if (tag === zoneTag) zone = textOf(reader, "PlaceRecord.zone");
      else if (tag === profileTag) profile = textOf(reader, "PlaceRecord.profile");
      else refuseUnknownField(reader, "PlaceRecord", tag, tag >>> 3 <= 3);
    }
    return placeOf(address, zone, profile);
  });
}

function readReservation(value: Uint8Array): Reservation {
  const message = "ReservationRecord";
  return reading(message, () => {
    const reader = new Reader(value);
    let staysLearner = false;
    let index = 0;
    while (reader.hasMore()) {
      const tag = reader.tag(message);
      if (tag === staysLearnerTag) staysLearner = reader.uint64(`${message}.stays_learner`) !== 0;
      else if (tag === indexTag) index = reader.uint64(`${message}.index`);
      else refuseUnknownField(reader, message, tag, tag >>> 3 <= 2);
    }
    return { promotion: staysLearner ? "manual" : "prompt", index: index as LogIndex };
  });
}

function readExpected(value: Uint8Array): string {
  const message = "ExpectedMemberRecord";
  return reading(message, () => {
    const reader = new Reader(value);
    let address = "";
    while (reader.hasMore()) {
      const tag = reader.tag(message);
      if (tag === addressTag) address = textOf(reader, `${message}.address`);
      else refuseUnknownField(reader, message, tag, tag >>> 3 <= 1);
    }
    return address;
  });
}

function textOf(reader: Reader, field: string): string {
  return bytesToUtf8(reader.byteField(field), field);
}

function reading<T>(message: string, read: () => T): T {
  try {
    return read();
  } catch (cause) {
    if (!(cause instanceof CodecError)) throw cause;
    return corrupt(`cannot be read as ${message}: ${cause.message}`, cause);
  }
}

function corrupt(what: string, cause?: unknown): never {
  const options = cause === undefined ? {} : { cause };
  const message = `a system record in the snapshot ${what}`;
  throw new EngineError("DATA_CORRUPTION", message, options);
}
