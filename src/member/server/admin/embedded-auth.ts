import type { AuthAdmin } from "@d-engine/client";
import { connectAuthPort, PortAuthAdmin } from "@d-engine/client/internal";
import type { LocalNode } from "@d-engine/node";
import { create, auth as proto } from "@d-engine/proto";
import type { Attempts } from "../auth/attempts.js";
import { changeUsers } from "../auth/change-users.js";
import { describeUsers } from "../auth/describe-users.js";
import { adminLink } from "../node-client.js";
import type { NodeSecurity } from "../security/node-security.js";

/**
 * Manages the cluster's users and roles through a node in this process, with full access. Changes
 * are forwarded to the leader.
 */
export function embeddedAuth(
  node: LocalNode,
  attempts: Attempts,
  security: Pick<NodeSecurity, "clientTls">,
  timeoutMs: number,
): AuthAdmin {
  const link = adminLink(node, security, timeoutMs, connectAuthPort);
  return new PortAuthAdmin({
    change: async (request, options) => {
      const timed = { timeoutMs, ...options };
      const message = create(proto.ChangeRequestSchema, request);
      return await link.atLeader<{ readonly token: string }, typeof timed>(
        () => changeUsers(node, attempts, message, timed),
        (peers, rest) => peers.change(request, rest),
        timed,
      );
    },
    describe: (options) => describeUsers(node, { timeoutMs, ...options }),
    close: () => link.close(),
  });
}
