import { EngineError, isEngineError } from "../../base/errors.ts";
import { LOG_ORIGIN, type NodeId } from "../../base/ids.ts";
import type { Logger } from "../../base/ports/logger.ts";
import { RejoinRequired } from "../../member/node/members/rejoin-required.ts";
import type { Member } from "../../raft/membership/configuration.ts";
import { PageFailure } from "../../raft/ports/page-store.ts";
import type { NodeIdentity } from "../../raft/ports/storage-engine.ts";

const removedPhrase = "was removed from the cluster";

/** The default address of a machine's node. */
export function addressOf(id: number): string {
  return `node-${id}:9081`;
}

/** A load-balanced name that resolves to any running node. */
export const ANY_NODE = "any:9081";

/** Whether an injected fault explains why the node stopped or failed to start. */
export function isInjected(failure: unknown): boolean {
  if (isEngineError(failure, "DISK_FULL")) return true;
  return isEngineError(failure, "STORAGE_IO_ERROR") && failure.message.includes("EIO");
}

/** Classifies an exit that a page file or a root caused. Returns `undefined` for any other exit. */
export function classifyPageExit(failure: unknown) {
  if (!isEngineError(failure) || !failure.message.includes("/data/pages/")) return undefined;
  if (failure.code === "DATA_CORRUPTION") {
    return failure.message.includes(".root")
      ? "damaged root refused"
      : "damaged page stopped a node";
  }
  return failure instanceof PageFailure ? "failed page read stopped a node" : undefined;
}

/** Classifies an exit that injected faults justify. Returns `undefined` for any other exit. */
export function classifyExit(
  failure: unknown,
  { isWiped, isDamaged, isEmpty }: Record<"isWiped" | "isDamaged" | "isEmpty", boolean>,
) {
  if (isEngineError(failure, "NODE_REMOVED")) return "NODE_REMOVED";
  if (isWiped && isEngineError(failure, "NODE_REPLACED")) return "NODE_REPLACED";
  // An initial member that was removed before it received an entry learns of it when it asks to join.
  const isRefused = isEmpty && isEngineError(failure, "NODE_REPLACED");
  if (isRefused && failure.message.includes(removedPhrase)) return "NODE_REMOVED";
  if (isWiped && isEngineError(failure, "DATA_DIR_LOCKED")) return "outdated directory refused";
  if (isWiped && failure instanceof RejoinRequired) return "outdated directory refused";
  if (isWiped && isEngineError(failure, "CLUSTER_UNAVAILABLE")) return "started again to join";
  if (isDamaged && isEngineError(failure, "DATA_CORRUPTION")) return "damaged log refused";
  return undefined;
}

/** Builds the exit error for a node whose data directory a peer has rejected. */
export function rejectionError(reason: string): EngineError {
  const isRemoved = reason.includes(removedPhrase);
  return new EngineError(isRemoved ? "NODE_REMOVED" : "DATA_DIR_LOCKED", reason);
}

/** The id of the cluster under test. */
export const CLUSTER_ID = "c".repeat(32);

/** The identity stored in a node's `number`th data directory. */
export function identityOf(
  id: number,
  number: number,
  { clusterId, members, joinedAt }: Pick<NodeIdentity, "clusterId" | "joinedAt"> & Members,
): NodeIdentity {
  return {
    nodeId: id as NodeId,
    clusterId,
    instanceId: instanceIdOf(id, number),
    bootstrap: { logId: LOG_ORIGIN, members, outgoingVoters: undefined },
    joinedAt,
  };
}

/** The instance id of a node's `number`th data directory. */
export function instanceIdOf(id: number, number: number): string {
  return (number * 256 + id).toString(16).padStart(32, "0");
}

interface Members {
  readonly members: readonly Member[];
}

/** A logger that sends every line to `note`. */
export function loggerOf(note: (message: string) => void): Logger {
  return { info: note, warn: note, error: note };
}
