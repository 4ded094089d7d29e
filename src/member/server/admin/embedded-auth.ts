import { type AuthAdmin, PortAuthAdmin } from "../../../client/api/admin/auth-admin.ts";
import { connectAuthPort } from "../../../client/remote/admin/remote-auth.ts";
import { create, auth as proto } from "../../../wire/proto/index.ts";
import type { LocalNode } from "../../node/kv-node/local-node.ts";
import type { Attempts } from "../auth/attempts.ts";
import { changeUsers } from "../auth/change-users.ts";
import { describeUsers } from "../auth/describe-users.ts";
import { adminLink } from "../node-client.ts";
import type { NodeSecurity } from "../security/node-security.ts";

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
