import { onTestFinished, vi } from "vitest";
import { resolvePort } from "../../../src/host/node-port.ts";
import { loadConfig } from "../../../src/index.ts";
import { thisHost } from "../../../src/member/server/bootstrap/own-member.ts";
import { resolveSettings } from "../../../src/member/server/settings/options.ts";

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
