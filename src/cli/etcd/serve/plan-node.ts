import { resolve } from "node:path";
import type { Logger } from "../../../base/ports/logger.ts";
import { encodeProfile } from "../../../etcd/index.ts";
import type { Environment } from "../../../host/config/environment.ts";
import type { ClaimingConfig } from "../../../host/embedded-engine.ts";
import { PROFILE_CHARS_MAX } from "../../../member/node/members/member-place.ts";
import { etcdDirectoryError, hasNodeData, isEtcdDirectory } from "./data-directory.ts";
import { engineSettings, ownSettings } from "./engine-settings.ts";
import type { EtcdFlags } from "./etcd-flags.ts";
import { forceNewCluster } from "./force-new-cluster.ts";
import { type ListenUrls, listenersOf, listenUrls } from "./listen-urls.ts";
import { type MemberSettings, memberName, memberSettings } from "./member-settings.ts";
import { bootstrapping, firstMembers, joining, joinsExisting, restarting } from "./membership.ts";
import { withStoredCluster } from "./stored-members.ts";
import { dialing, type OpenTls, openTls, type TlsSetup } from "./tls/open-tls.ts";
import { protocolLimits } from "./tls/protocol-limits.ts";
import { type SideTls, sideTls } from "./tls/tls-sides.ts";
import { refuseUnsupported } from "./unsupported.ts";
import type { EtcdUrl } from "./urls.ts";

export interface PlanSetup {
  readonly flags: EtcdFlags;
  readonly environment: Environment;
  readonly logger: Logger;
  readonly signal: AbortSignal;
  /** Registers what to release when the node has stopped or has failed to start. */
  readonly defer: (release: () => void) => void;
}

/**
 * Turns etcd's flags into the engine's configuration. Checks all flags before it writes a file or
 * calls another member.
 *
 * @throws ConfigError, or EngineError for an unusable file or directory or an unreachable cluster
 */
export async function planNode(
  setup: PlanSetup,
): Promise<{ readonly config: ClaimingConfig; readonly member: MemberSettings }> {
  const { flags, logger, signal } = setup;
  const { dataDir: ownDir, ...own } = ownSettings(setup.environment, logger);
  const dataDir = resolve(flags.get("data-dir") ?? ownDir ?? `${memberName(flags)}.etcd`);
  const isOfEtcd = isEtcdDirectory(dataDir);
  const isNew = !isOfEtcd && !hasNodeData(dataDir);
  const urls = listenUrls(flags);
  const member = await memberSettings(flags, isNew);
  if (isOfEtcd) throw etcdDirectoryError(dataDir, firstMembers(withStoredCluster(dataDir, member)));
  const ignored = refuseUnsupported(flags, isNew);
  const settings = engineSettings(flags, own, logger);
  const joins = joinsExisting(flags);
  const profile = profileOf(flags, member);
  const tlsSetup = { flags, limits: protocolLimits(flags), dataDir, logger };
  const tls = await openBothSides(tlsSetup, urls, member, setup.defer);
  if (ignored.length > 0) logger.warn(`these flags have no effect here: ${ignored.join(", ")}`);
  if (flags.get("force-new-cluster")) await forceNewCluster(dataDir, logger);
  const first = () =>
    joins ? joining(flags, member, tls.dialing, signal) : bootstrapping(flags, member);
  const tokenSeconds = flags.get("auth-token-ttl") || 300;
  const quotaBytes = Math.max(0, flags.get("quota-backend-bytes") ?? 0) || undefined;
  const config: ClaimingConfig = {
    ...{ ...settings, ...tls.dialing?.settings, dataDir, etcd: true, logger, signal },
    ...{ listen: member.dialed.address, advertise: member.dialed.address },
    // The flag also finishes an interrupted rescue, during which the directory looks new.
    ...(hasNodeData(dataDir) ? restarting(dataDir) : await first()),
    asEtcd: {
      listeners: listenersOf(flags, urls, tls),
      corsOrigins: flags.get("cors") ?? ["*"],
      tokenLifetimeMs: tokenSeconds * 1_000,
      node: { profile, tlsUse: tls.dialing?.use, quotaBytes },
    },
  };
  return { config, member };
}

function profileOf(flags: EtcdFlags, { name, peerUrls, clientUrls }: MemberSettings): string {
  const texts = (urls: readonly EtcdUrl[]): string[] => urls.map(({ text }) => text);
  const profile = encodeProfile({ name, peerURLs: texts(peerUrls), clientURLs: texts(clientUrls) });
  if (encodeURIComponent(profile).length <= PROFILE_CHARS_MAX) return profile;
  const problem = `and the advertised URLs take more than ${PROFILE_CHARS_MAX} characters, encoded`;
  throw flags.error("name", problem, "advertise fewer URLs");
}

async function openBothSides(
  setup: TlsSetup,
  urls: ListenUrls,
  { dialed }: MemberSettings,
  defer: PlanSetup["defer"],
) {
  const { flags, logger } = setup;
  const warn = (line: string): void => logger.warn(line);
  const forClients = { listened: [...urls.client, ...urls["client-http"]], others: urls.metrics };
  const clientSide = sideTls(flags, "client", forClients, warn);
  const peerSide = sideTls(flags, "peer", { listened: urls.peer, others: [dialed] }, warn);
  if (clientSide?.rules !== undefined && peerSide?.rules === undefined) {
    warn(
      "clients need a certificate, but anyone who reaches a peer URL can act as a member; use " +
        "https there with --peer-client-cert-auth, or keep the peer URLs private",
    );
  }
  const open = async (side: SideTls | undefined, at: readonly EtcdUrl[]) => {
    const hosts = at.map(({ tcp }) => tcp?.host ?? "localhost");
    const opened: OpenTls | undefined = side && (await openTls(setup, side, hosts));
    if (opened !== undefined) defer(opened.close);
    return opened;
  };
  const client = await open(clientSide, forClients.listened);
  const peer = await open(peerSide, urls.peer);
  const dials = dialed.isSecure && peerSide !== undefined && peer !== undefined;
  return { client, peer, dialing: dials ? await dialing(setup, peerSide, peer.files) : undefined };
}
