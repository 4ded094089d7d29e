import type { Logger } from "@d-engine/core";
import { type Joined, joinCluster } from "@d-engine/node";
import { nodeClock } from "@d-engine/storage";
import { randomId } from "../bootstrap/initial-cluster.js";
import { ProcessRef } from "../process-ref.js";
import type { NodeSecurity } from "../security/node-security.js";
import { joinTransport } from "../security/outbound.js";
import type { JoinSettings, ResolvedSettings } from "../settings/options.js";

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
  // Nothing else keeps the process alive between attempts.
  return await new ProcessRef().during(joinCluster({ ...who, endpoints, timeoutMs, ...ports }));
}
