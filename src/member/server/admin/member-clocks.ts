import { connectPeerAdmin, type MemberClock } from "@d-engine/client/internal";
import { isEngineError } from "@d-engine/core";
import type { LocalNode } from "@d-engine/node";
import { nodeClock } from "@d-engine/storage";
import { peerOptions } from "../node-client.js";
import type { NodeSecurity } from "../security/node-security.js";

const timeoutMs = 1_000;

/** Asks each member for the time. That of an older or unreachable one stays `undefined`. */
export function readMemberClocks(
  node: LocalNode,
  security: Pick<NodeSecurity, "clientTls">,
): Promise<MemberClock[]> {
  const { configuration, nodeId } = node.status();
  const read = async (address: string): Promise<number | undefined> => {
    await using admin = connectPeerAdmin(() => [address], peerOptions(node, security));
    try {
      return (await admin.status({ timeoutMs })).wallMs;
    } catch (error) {
      if (!isEngineError(error)) throw error;
      return undefined;
    }
  };
  return Promise.all(
    configuration.members.map(async ({ id, address }) => {
      return { id, wallMs: id === nodeId ? nodeClock.wallMs() : await read(address) };
    }),
  );
}
