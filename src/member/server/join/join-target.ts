/** Compares the cluster that `join` leads to with the one that a used directory belongs to. */
import { EngineError } from "../../../base/errors.ts";
import { silentLogger } from "../../../base/ports/logger.ts";
import { clusterAt } from "../../node/joining/join-caller.ts";
import { isSameAddress } from "../../node/members/member-place.ts";
import { ProcessRef } from "../process-ref.ts";
import { NodeSecurity } from "../security/node-security.ts";
import { joinTransport } from "../security/outbound.ts";
import { ENGINE_DEFAULTS, type ResolvedSettings } from "../settings/options.ts";
import { isUnjoined, type StoredMember } from "./directory-fit.ts";

/**
 * Decides whether a single node may run alone although its settings name other members. A rescued
 * node keeps its old settings, and a first machine may share `join` with those that will join it.
 */
export async function staysAlone(
  { identity }: StoredMember,
  settings: ResolvedSettings,
  security: NodeSecurity,
): Promise<"always" | "ifUsed" | "never"> {
  const { nodeId, join, address } = settings;
  if (nodeId !== identity.nodeId) return "never";
  const endpoints = join?.endpoints ?? [];
  const others = endpoints.filter((endpoint) => !isSameAddress(endpoint, address));
  if ((await areForeign(others, identity.clusterId, security)).includes(true)) return "never";
  if (identity.origin !== undefined) return "always";
  if (join === undefined) return "never";
  if (isSameAddress(endpoints[0]!, address)) return "always";
  return nodeId === ENGINE_DEFAULTS.nodeId ? "ifUsed" : "never";
}

/** Refuses a member's directory if `join` asks for a new member, or for another cluster. */
export async function checkMemberJoin(
  { path, identity, members }: StoredMember,
  { nodeId, join, address }: ResolvedSettings,
  security: NodeSecurity,
): Promise<void> {
  if (join === undefined) return;
  // Members may swap their disks, and a restart may leave the id out.
  const isVoter = members.some(({ id, status }) => id === nodeId && status === "active");
  if (nodeId !== identity.nodeId && nodeId !== ENGINE_DEFAULTS.nodeId && !isVoter) {
    throw refused(
      `${path} belongs to node ${identity.nodeId}, so it cannot join as node ${nodeId}: correct the node id, or use another data directory`,
    );
  }
  // A member that lost its disk may run a new store at its old address. That must not stop this one.
  const known = [...members, ...identity.bootstrap.members];
  const others = join.endpoints.filter((endpoint) => !isSameAddress(endpoint, address));
  if (others.some((one) => known.some((member) => isSameAddress(member.address, one)))) return;
  const foreign = await areForeign(others, identity.clusterId, security);
  if (!foreign.includes(true) || foreign.includes(false)) return;
  throw refused(
    `${path} belongs to another cluster than ${others[foreign.indexOf(true)]}: correct or remove join, or use another data directory`,
  );
}

/** Makes the same checks for a process that finds the directory open in `host`. */
export async function checkGuestJoin(
  stored: StoredMember,
  settings: ResolvedSettings,
  host: string,
): Promise<void> {
  const security = await NodeSecurity.open(settings.security, silentLogger);
  try {
    if (!isUnjoined(stored, settings)) return await checkMemberJoin(stored, settings, security);
    if ((await staysAlone(stored, settings, security)) !== "never") return;
    throw separateStoreError(`${host} runs ${stored.path} as a store of its own`, settings);
  } finally {
    security.close();
  }
}

export function separateStoreError(problem: string, { join }: ResolvedSettings): EngineError {
  return refused(
    join === undefined
      ? `${problem}, so it cannot start a new cluster: set listen instead of initialCluster, and let the other nodes join this one`
      : `${problem}, so it cannot join ${join.endpoints.join(",")}: remove join to keep using this store, or join with another data directory`,
  );
}

/** For each endpoint, whether it serves another cluster, or `undefined` if it does not say. */
function areForeign(
  endpoints: readonly string[],
  clusterId: string,
  security: NodeSecurity,
): Promise<(boolean | undefined)[]> {
  const { connect } = joinTransport(security);
  const answers = endpoints.map(async (endpoint) => {
    const found = await clusterAt(endpoint, connect);
    return found === undefined ? undefined : found !== clusterId;
  });
  return new ProcessRef().during(Promise.all(answers));
}

function refused(message: string): EngineError {
  return new EngineError("INVALID_REQUEST", message);
}
