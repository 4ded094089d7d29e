import type { LogIndex, NodeId, Term } from "../base/ids.ts";

/** An immutable log entry. The command bytes belong to the log and must not be modified. */
export interface Entry {
  readonly index: LogIndex;
  readonly term: Term;
  readonly payload: Payload;
}

/** The contents of an entry. Every leader starts its term with a noop (paper §8). */
export type Payload = NoopPayload | CommandPayload | ConfigPayload;

export interface NoopPayload {
  readonly kind: "noop";
}

export interface CommandPayload {
  readonly kind: "command";
  /** Opaque to Raft. The key-value engine stores a `d_engine.client.WriteCommand` here. */
  readonly command: Uint8Array;
}

export interface ConfigPayload {
  readonly kind: "config";
  readonly change: MembershipChange;
}

/** Only `active` members vote. `promotable` learners may become voters; `readOnly` ones never. */
export type NodeStatus = "promotable" | "readOnly" | "active";

/** A change to the cluster's membership, mirroring `d_engine.common.MembershipChange`. */
export type MembershipChange =
  | {
      readonly kind: "addNode";
      readonly nodeId: NodeId;
      readonly address: string;
      readonly status: NodeStatus | "unspecified";
    }
  | { readonly kind: "removeNode"; readonly nodeId: NodeId }
  | {
      readonly kind: "promoteLearner";
      readonly nodeId: NodeId;
      readonly status: NodeStatus | "unspecified";
    }
  | {
      readonly kind: "batchPromote";
      readonly nodeIds: readonly NodeId[];
      readonly status: NodeStatus | "unspecified";
    }
  | { readonly kind: "batchRemove"; readonly nodeIds: readonly NodeId[] }
  /** Leaves a joint configuration. Encoded as an empty message on the wire. */
  | { readonly kind: "leaveJoint" };

export const NOOP: NoopPayload = Object.freeze({ kind: "noop" });

/**
 * Estimates an entry's size for flow control, caches and append requests: its command plus a fixed
 * framing allowance. This is not an exact encoded size.
 */
export function entryBytes(entry: Entry): number {
  const payload = entry.payload;
  if (payload.kind === "command") return payload.command.length + entryFrameBytes;
  if (payload.kind === "noop") return entryFrameBytes;
  return entryFrameBytes + configAllowanceBytes;
}

const entryFrameBytes = 32;
const configAllowanceBytes = 256;
