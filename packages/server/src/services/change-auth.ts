import type { LocalNode, ServeUnary } from "@d-engine/node";
import { decodeRequest } from "@d-engine/node";
import { create, auth as proto, toBinary } from "@d-engine/proto";
import { changeUsers } from "../auth/change-users.js";
import type { Authentication } from "../auth/log-in.js";

/** Serves changes to users and roles. Only the leader accepts them. */
export function changeAuth(node: LocalNode, { attempts }: Authentication): ServeUnary {
  return async (bytes, { caller, signal, timeoutMs }) => {
    const request = decodeRequest(proto.ChangeRequestSchema, bytes);
    const options = { caller, signal, timeoutMs };
    const { revision, token } = await changeUsers(node, attempts, request, options);
    const schema = proto.ChangeResponseSchema;
    return { body: toBinary(schema, create(schema, { revision: BigInt(revision), token })) };
  };
}
