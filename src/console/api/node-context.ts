import { realTime } from "../../base/timing/real-time.ts";
import { type Actor, EmbeddedAdmin } from "../../member/server/admin/embedded-admin.ts";
import { logIn, TOKEN_LIFETIME_MS } from "../../member/server/auth/log-in.ts";
import type { StartedKvNode } from "../../member/server/started-kv-node.ts";
import { LOCK_NAME } from "../../store/storage/directory/data-directory.ts";
import { nodeStore, timeoutOf } from "../store/node-store.ts";
import { readProcesses } from "../store/read-processes.ts";
import type { CallContext } from "./call.ts";

/** Gives a call what it needs from a node, with the rights of `actor`, but not the node itself. */
export function nodeContext(
  started: StartedKvNode,
  actor: Actor,
  { level, closed }: Pick<CallContext, "level" | "closed">,
): CallContext {
  const { node, security, attempts, directory: owned } = started;
  const directory = owned && { lockDirectory: `${owned.path}/${LOCK_NAME}`, system: owned.system };
  const { nodeId, clusterId } = node.identity;
  const timeoutMs = timeoutOf(started);
  return {
    level,
    closed,
    lacksLogin: node.auth.state.enabled && actor.token === undefined,
    store: nodeStore(started, actor),
    directory,
    async withAdmin(use) {
      await using admin = new EmbeddedAdmin(node, node.driver, security, timeoutMs, actor);
      return await use(admin);
    },
    session() {
      const { state } = node.auth;
      // Report an invalid token here, so that the user does not just see an empty list.
      const isUser = state.enabled && actor.token !== undefined && closed === undefined;
      const user = isUser ? actor.caller.identityIn(state).user : null;
      return {
        level,
        nodeId,
        clusterId,
        asksForUsers: state.enabled,
        user,
        closed: closed ?? null,
      };
    },
    // `AuthService.Authenticate` uses the same code.
    async logIn(given) {
      const tokens = { clusterId, nowMs: () => realTime.wallMs() };
      const authentication = { attempts, tokens, tokenLifetimeMs: TOKEN_LIFETIME_MS };
      return (await logIn(node, authentication, given, { timeoutMs })).token;
    },
    async processes() {
      if (directory === undefined) return { host: null, guests: [], more: false };
      return await readProcesses(directory);
    },
  };
}
