import type { LocalNode, ServeUnary } from "@d-engine/node";
import { decodeRequest } from "@d-engine/node";
import { auth as proto, toBinary } from "@d-engine/proto";
import { describeUsers } from "../auth/describe-users.js";

/** Serves the list of users and roles. Works on any node. */
export function describeAuth(node: LocalNode): ServeUnary {
  return async (bytes, { caller, signal, timeoutMs }) => {
    decodeRequest(proto.DescribeRequestSchema, bytes);
    const described = await describeUsers(node, { caller, signal, timeoutMs });
    return { body: toBinary(proto.DescribeResponseSchema, described) };
  };
}
