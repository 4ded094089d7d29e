import type { Logger } from "../../../base/ports/logger.ts";
import { nodeClock } from "../../../store/storage/node/node-clock.ts";
import { type Joined, joinCluster } from "../../node/joining/join-cluster.ts";
import { greeter } from "../../node/members/greeter.ts";
import { checkReleases } from "../../node/members/old-release.ts";
import { randomId } from "../bootstrap/initial-cluster.ts";
import { ProcessRef } from "../process-ref.ts";
import type { NodeSecurity } from "../security/node-security.ts";
import { joinTransport } from "../security/outbound.ts";
import type { JoinSettings, ResolvedSettings } from "../settings/options.ts";

interface Joiner {
  readonly settings: ResolvedSettings;
  readonly joinInstanceId?: (() => Promise<string>) | undefined;
  readonly signal?: AbortSignal | undefined;
}

export async function askToJoin(
  { settings, joinInstanceId, signal }: Joiner,
  { endpoints, joinAs, timeoutMs }: JoinSettings,
  security: NodeSecurity,
  logger: Logger,
): Promise<Joined> {
  const { nodeId, address } = settings;
  const instanceId = await (joinInstanceId?.() ?? randomId());
  const hasLostDirectory = settings.replaceAfterMs > 0;
  const who = { nodeId, address, joinAs, instanceId, hasLostDirectory };
  const ports = { clock: nodeClock, logger, signal, ...joinTransport(security) };
  const join = async (): Promise<Joined> => {
    await checkReleases(endpoints, who, { greet: greeter(ports.connect), secret: ports.secret });
    return await joinCluster({ ...who, endpoints, timeoutMs, ...ports });
  };
  // Nothing else keeps the process alive between attempts.
  return await new ProcessRef().during(join());
}
