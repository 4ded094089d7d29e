import type { LocalNode, ServeUnary } from "@d-engine/node";
import { decodeRequest } from "@d-engine/node";
import { create, auth as proto, toBinary } from "@d-engine/proto";
import { type Authentication, logIn } from "../auth/log-in.js";

/** Serves the Authenticate RPC, which exchanges a password for a token. */
export function authenticate(node: LocalNode, authentication: Authentication): ServeUnary {
  return async (bytes, context) => {
    const given = decodeRequest(proto.AuthenticateRequestSchema, bytes);
    const { token, lifetimeMs } = await logIn(node, authentication, given, context);
    const schema = proto.AuthenticateResponseSchema;
    const response = create(schema, { token, lifetimeMs: BigInt(lifetimeMs) });
    return { body: toBinary(schema, response) };
  };
}
