import { isEngineError } from "../../../base/errors.ts";
import type { MemberClock } from "../../../client/api/member-clocks.ts";
import { connectPeerAdmin } from "../../../client/remote/admin/remote-admin.ts";
import { nodeClock } from "../../../store/storage/node/node-clock.ts";
import type { LocalNode } from "../../node/kv-node/local-node.ts";
import { peerOptions } from "../node-client.ts";
import type { NodeSecurity } from "../security/node-security.ts";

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
