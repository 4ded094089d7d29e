import type { EngineConfig } from "../../../host/embedded-engine.ts";
import { ownNodeId } from "../../../member/server/bootstrap/own-member.ts";
import { lookUpMember } from "../../../member/server/join/look-up-member.ts";
import { ENGINE_DEFAULTS } from "../../../member/server/settings/options.ts";
import type { FirstMembers } from "./data-directory.ts";
import type { EtcdFlags } from "./etcd-flags.ts";
import type { MemberSettings } from "./member-settings.ts";
import type { Dialing } from "./tls/open-tls.ts";
import { leadToSamePort } from "./urls.ts";

type Membership = Omit<EngineConfig, "dataDir">;

/** Numbers the members of `--initial-cluster` in the order of their peer addresses. */
export function firstMembers({ initialAddresses, dialed }: MemberSettings): FirstMembers {
  return {
    nodeId: initialAddresses.indexOf(dialed.address) + 1,
    initialCluster: Object.fromEntries(initialAddresses.map((address, at) => [at + 1, address])),
  };
}

/** @throws ConfigError */
export function joinsExisting(flags: EtcdFlags): boolean {
  const state = flags.get("initial-cluster-state") ?? "new";
  if (state === "new" || state === "existing") return state === "existing";
  throw flags.error("initial-cluster-state", `is ${state}`, "use new or existing");
}

/** The settings of a member that restarts. As in etcd, the `--initial-*` flags do not matter. */
export function restarting(dataDir: string): Membership {
  return { nodeId: ownNodeId({ nodeId: "auto", dataDir }) };
}

export function bootstrapping(flags: EtcdFlags, member: MemberSettings): Membership {
  const clusterToken = flags.get("initial-cluster-token") ?? "etcd-cluster";
  return { ...firstMembers(member), clusterToken };
}

/**
 * The settings of a member that `etcdctl member add` has announced. Asks the others for its ID.
 *
 * @throws ConfigError if it was not added; EngineError `CLUSTER_UNAVAILABLE`
 */
export async function joining(
  flags: EtcdFlags,
  { name, dialed, peerUrls, initialAddresses }: MemberSettings,
  tls: Dialing | undefined,
  signal: AbortSignal,
): Promise<Membership> {
  const endpoints = initialAddresses.filter((address) => address !== dialed.address);
  if (endpoints.length === 0) {
    const problem = "is existing, but --initial-cluster lists no other member";
    throw flags.error("initial-cluster-state", problem, "list the running members, or use new");
  }
  const isOwn = async (address: string): Promise<boolean> =>
    (await Promise.all(peerUrls.map((url) => leadToSamePort(url.address, address)))).includes(true);
  const timeoutMs = ENGINE_DEFAULTS.joinTimeoutMs;
  const added = await lookUpMember({ endpoints, isOwn, timeoutMs, signal }, tls);
  if (added !== undefined) return { nodeId: added.id, advertise: added.address, join: endpoints };
  const urls = peerUrls.map(({ text }) => text).join(",");
  const fix = `first run "etcdctl member add ${name} --peer-urls=${urls}"`;
  throw flags.error("initial-cluster-state", `is existing, but ${urls} is not a member`, fix);
}
