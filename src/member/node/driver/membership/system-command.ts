import { EngineError } from "../../../../base/errors.ts";
import { type NodeId, nodeId, type Term } from "../../../../base/ids.ts";
import { assertNever } from "../../../../base/invariant.ts";
import type { Promotion } from "../../../../raft/membership/promotion.ts";
import { create, fromBinary, system, toBinary } from "../../../../wire/proto/index.ts";

/** An internal command that a node writes to the log. */
export type SystemCommand = RegisterInstance | RaiseLevel | PlaceMember | ReserveId | ExpectMember;

export interface RegisterInstance {
  readonly kind: "registerInstance";
  readonly nodeId: NodeId;
  /** 32 hexadecimal digits. */
  readonly instanceId: string;
}

/** Raises the cluster's feature level after every member has announced support for it. */
export interface RaiseLevel {
  readonly kind: "raiseLevel";
  readonly level: number;
  /** With level 1, which has no effect: identifies the leader of the entry's term. */
  readonly marker?: { readonly term: Term; readonly nonce: number };
  /** With level 1: asks every member to hash its state as of this entry. */
  readonly checksState?: boolean;
  /** Raises or disarms an alarm. */
  readonly alarmChange?: AlarmChange;
}

/** An alarm in etcd's terms. */
export interface Alarm {
  /** Any unsigned 64-bit number. As in etcd, it need not be the ID of a member. */
  readonly member: bigint;
  readonly type: "NOSPACE" | "CORRUPT";
}

export interface AlarmChange extends Alarm {
  readonly isRaised: boolean;
}

/** Records a member's address. Has no effect unless `instanceId` is registered for `nodeId`. */
export interface PlaceMember extends Place {
  readonly kind: "placeMember";
  readonly nodeId: NodeId;
  /** 32 hexadecimal digits. */
  readonly instanceId: string;
}

/** Reserves a node ID for the member that the next membership change adds. */
export interface ReserveId {
  readonly kind: "reserveId";
  readonly nodeId: NodeId;
  readonly promotion: ReservedPromotion;
}

/** Records the voter that the leader is about to replace, or withdraws that record. */
export interface ExpectMember {
  readonly kind: "expectMember";
  readonly member: ExpectedMember | undefined;
}

/** A voter that must be added again as a learner once it has been removed. */
export interface ExpectedMember {
  readonly nodeId: NodeId;
  /** `host:port` */
  readonly address: string;
}

export type ReservedPromotion = Exclude<Promotion, "balanced">;

/** The address and zone that a member announces. */
export interface Place {
  /** `host:port` */
  readonly address: string;
  /** A label such as a data center name. Empty if not set. */
  readonly zone: string;
  /** Text that the member publishes about itself, such as its name and URLs. Never empty. */
  readonly profile?: string;
}

/** Builds a place, which has a profile only if `profile` is not empty. */
export function placeOf(address: string, zone: string, profile = ""): Place {
  return profile === "" ? { address, zone } : { address, zone, profile };
}

/**
 * A system command starts with the protobuf tag of a length-delimited field numbered 100 or 108 to
 * 111. Client commands start with a field numbered 1 to 3 or 101 to 107.
 */
const secondTagByte = 0x06;
const firstTagBytes: readonly number[] = [0xa2, 0xe2, 0xea, 0xf2, 0xfa];

/** Detects a system command by its first two bytes. */
export function isSystemCommand(command: Uint8Array): boolean {
  return command[1] === secondTagByte && firstTagBytes.includes(command[0]!);
}

/** No protobuf message begins with this byte. */
const opaqueMark = 0x00;

/** Prefixes a custom state machine's command, so it is never mistaken for a system command. */
export function wrapOpaque(command: Uint8Array): Uint8Array {
  const marked = new Uint8Array(command.length + 1);
  marked[0] = opaqueMark;
  marked.set(command, 1);
  return marked;
}

/** Whether `wrapOpaque` has marked the command. */
export function isOpaque(command: Uint8Array): boolean {
  return command[0] === opaqueMark;
}

/** Returns a view of the command without the `wrapOpaque` prefix. */
export function unwrapOpaque(command: Uint8Array): Uint8Array {
  return command[0] === opaqueMark ? command.subarray(1) : command;
}

export function encodeSystemCommand(command: SystemCommand): Uint8Array {
  return toBinary(
    system.SystemCommandSchema,
    create(system.SystemCommandSchema, { command: messageOf(command) }),
  );
}

function messageOf(command: SystemCommand) {
  switch (command.kind) {
    case "registerInstance": {
      const value = { nodeId: command.nodeId, instanceId: Uint8Array.fromHex(command.instanceId) };
      return { case: "registerInstance", value } as const;
    }
    case "raiseLevel": {
      const { level, marker, checksState = false, alarmChange } = command;
      const marked = marker && { marker: { term: BigInt(marker.term), nonce: marker.nonce } };
      const alarmed = alarmChange && { alarmChange: alarmMessage(alarmChange) };
      return { case: "raiseLevel", value: { level, checksState, ...marked, ...alarmed } } as const;
    }
    case "placeMember": {
      const { nodeId, address, zone, profile = "" } = command;
      const value = {
        nodeId,
        address,
        zone,
        profile,
        instanceId: Uint8Array.fromHex(command.instanceId),
      };
      return { case: "placeMember", value } as const;
    }
    case "reserveId": {
      const value = { nodeId: command.nodeId, staysLearner: command.promotion === "manual" };
      return { case: "reserveId", value } as const;
    }
    case "expectMember":
      return { case: "expectMember", value: { ...command.member } } as const;
    default:
      return assertNever(command);
  }
}

function alarmMessage({ member, type, isRaised }: AlarmChange) {
  return { memberId: member, isCorrupt: type === "CORRUPT", isRaised };
}

function alarmChangeOf({ memberId, isCorrupt, isRaised }: system.AlarmChange): AlarmChange {
  return { member: memberId, type: isCorrupt ? "CORRUPT" : "NOSPACE", isRaised };
}

/**
 * @throws EngineError `VERSION_MISMATCH` for an unknown command, because the node must stop rather
 *   than skip a command that other nodes apply; `DATA_CORRUPTION` for a malformed one
 */
export function decodeSystemCommand(bytes: Uint8Array): SystemCommand {
  let command: SystemCommand | undefined;
  try {
    command = knownCommand(bytes);
  } catch (cause) {
    const message = `malformed system command: ${(cause as Error).message}`;
    throw new EngineError("DATA_CORRUPTION", message, { cause });
  }
  if (command !== undefined) return command;
  throw new EngineError(
    "VERSION_MISMATCH",
    "the log contains a system command that this version does not support; install a newer version",
  );
}

function knownCommand(bytes: Uint8Array): SystemCommand | undefined {
  const { command } = fromBinary(system.SystemCommandSchema, bytes);
  if (command.case === "registerInstance" && command.value.instanceId.length === instanceBytes) {
    const { value } = command;
    const instanceId = value.instanceId.toHex();
    return { kind: "registerInstance", nodeId: nodeId(value.nodeId), instanceId };
  }
  if (command.case === "raiseLevel") {
    const { level, marker, checksState, alarmChange } = command.value;
    const marked = marker && { marker: { term: Number(marker.term) as Term, nonce: marker.nonce } };
    const alarmed = alarmChange && { alarmChange: alarmChangeOf(alarmChange) };
    return {
      kind: "raiseLevel",
      level,
      ...marked,
      ...(checksState && { checksState }),
      ...alarmed,
    };
  }
  if (command.case === "placeMember" && command.value.instanceId.length === instanceBytes) {
    const { address, zone, profile, instanceId, nodeId: id } = command.value;
    return {
      kind: "placeMember",
      nodeId: nodeId(id),
      instanceId: instanceId.toHex(),
      ...placeOf(address, zone, profile),
    };
  }
  if (command.case === "reserveId") {
    const promotion = command.value.staysLearner ? "manual" : "prompt";
    return { kind: "reserveId", nodeId: nodeId(command.value.nodeId), promotion };
  }
  if (command.case === "expectMember") {
    const { nodeId: id, address } = command.value;
    return { kind: "expectMember", member: id === 0 ? undefined : { nodeId: nodeId(id), address } };
  }
  return undefined;
}

const instanceBytes = 16;
