import { realTime } from "@d-engine/core";
import { logIn, TOKEN_LIFETIME_MS } from "@d-engine/server";
import type { LoginAnswer, SessionAnswer } from "../api-types.js";
import type { Fields } from "../http/read-json.js";
import { timeoutOf } from "../store/node-store.js";
import type { CallContext } from "./call.js";
import { textOf } from "./fields.js";

/** Returns the console level and the signed-in user. */
export async function readSession(_: Fields, context: CallContext): Promise<SessionAnswer> {
  const { started, level, closed, token, caller } = context;
  const { identity, auth } = started.node;
  const asksForUsers = auth.state.enabled;
  // Report an invalid token here, so that the user does not just see an empty list.
  const isUser = asksForUsers && token !== undefined && closed === undefined;
  return {
    level,
    nodeId: identity.nodeId,
    clusterId: identity.clusterId,
    asksForUsers,
    user: isUser ? caller.identityIn(auth.state).user : null,
    closed: closed ?? null,
  };
}

/** Exchanges a password for a token, using the same code as `AuthService.Authenticate`. */
export async function openSession(fields: Fields, context: CallContext): Promise<LoginAnswer> {
  const { node, attempts } = context.started;
  const tokens = { clusterId: node.identity.clusterId, nowMs: () => realTime.wallMs() };
  const authentication = { attempts, tokens, tokenLifetimeMs: TOKEN_LIFETIME_MS };
  const given = { user: textOf(fields, "user"), password: textOf(fields, "password") };
  const { token } = await logIn(node, authentication, given, {
    timeoutMs: timeoutOf(context.started),
  });
  return { token };
}
