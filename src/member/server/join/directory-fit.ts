import { EngineError, isEngineError } from "../../../base/errors.ts";
import type { Member } from "../../../raft/membership/configuration.ts";
import type { NodeIdentity } from "../../../raft/ports/storage-engine.ts";
import { parseHostPort } from "../../../wire/rpc/endpoints.ts";
import { thisHost } from "../bootstrap/own-member.ts";
import type { ResolvedSettings } from "../settings/options.ts";
import type { Listening } from "../settings/start-hooks.ts";

/** The cluster information stored in a data directory. */
export interface StoredMember {
  readonly path: string;
  readonly identity: NodeIdentity;
  readonly members: readonly Pick<Member, "id" | "address" | "status">[];
  /** Whether the log has a membership change. */
  readonly hasChanged: boolean;
}

/** Whether the settings name a cluster, while the directory has only ever been a single node's. */
export function isUnjoined(
  { identity, members, hasChanged }: Omit<StoredMember, "path">,
  { join, initialCluster = {} }: ResolvedSettings,
): boolean {
  if (join === undefined && Object.keys(initialCluster).length <= 1) return false;
  const beganAlone = identity.joinedAt === 0 && identity.bootstrap.members.length === 1;
  return beganAlone && members.length === 1 && !hasChanged;
}

/** Refuses to run a member where its cluster would not find it. */
export function checkListening(
  { path, identity, members }: StoredMember,
  { join }: ResolvedSettings,
  how: Listening,
): void {
  const { nodeId } = identity;
  if (how === "configured") return;
  // The only voter can serve its own machine without a port.
  if (!members.some(({ id, status }) => id !== nodeId && status === "active")) return;
  const address = members.find(({ id }) => id === nodeId)?.address;
  // A node that has just joined is not in its own log yet.
  const fitsDefault =
    address === undefined ? join !== undefined : /^(?:127\.0\.0\.1|localhost):9081$/i.test(address);
  if (how === "none" || !fitsDefault) throw notListeningError(path, nodeId);
}

/** Refuses to give a cluster on other machines the default address, at which they would dial themselves. */
export function checkDefaultAddress({ join, address }: ResolvedSettings): void {
  if (join === undefined) return;
  const own = [
    "localhost",
    "::1",
    "0.0.0.0",
    thisHost.name().toLowerCase(),
    ...thisHost.addresses(),
  ];
  const hosts = join.endpoints.map((endpoint) => parseHostPort(endpoint).host.toLowerCase());
  if (hosts.some((host) => host.startsWith("127.") || own.includes(host))) return;
  const message = `${hosts[0]} cannot reach this node at the default address ${address}: set listen`;
  throw new EngineError("INVALID_REQUEST", message);
}

const listenAdvice =
  "but listen is not set: use the cluster's settings, or first start a process that has them";

export function notListeningError(path: string, nodeId: number): EngineError {
  const message = `${path} belongs to node ${nodeId} of a cluster, ${listenAdvice}`;
  return new EngineError("INVALID_REQUEST", message);
}

/** Compares the text, because the error may come from a thread. */
export function isNotListeningError(error: unknown): error is EngineError {
  return isEngineError(error, "INVALID_REQUEST") && error.message.endsWith(listenAdvice);
}
