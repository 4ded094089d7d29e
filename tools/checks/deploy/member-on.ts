import { loadConfig } from "d-engine";
import { onTestFinished, vi } from "vitest";
import { resolvePort } from "../../../packages/d-engine/src/node-port.js";
import { thisHost } from "../../../packages/server/src/bootstrap/own-member.js";
import { resolveSettings } from "../../../packages/server/src/settings/options.js";

/** Returns the id, advertised address and number of join endpoints of a node on this host name. */
export function memberOn(host: string, environment: Readonly<Record<string, string>>) {
  const name = vi.spyOn(thisHost, "name").mockReturnValue(host);
  onTestFinished(() => name.mockRestore());
  const config = loadConfig({ environment });
  const { nodeId, reachedAt } = resolvePort(config);
  const { initialCluster } = config;
  const { join } = resolveSettings({ nodeId, initialCluster });
  return { id: nodeId, address: reachedAt, joins: join?.endpoints.length ?? 0 };
}
