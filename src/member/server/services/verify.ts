import { EngineError } from "../../../base/errors.ts";
import type { Verification, VerifiedMember } from "../../../client/api/admin/cluster-admin.ts";
import { create, admin as proto, toBinary } from "../../../wire/proto/index.ts";
import type { LocalNode, ReadRequestOptions } from "../../node/kv-node/local-node.ts";
import { decodeRequest } from "../../node/streams/decode-request.ts";
import type { ServeUnary } from "../../node/streams/served-call.ts";

/** The longest wait for slow members, which also applies to a call without a deadline. */
const waitMaxMs = 600_000;
/** The time kept for the last exchange with the members, and for the response. */
const reserveMs = 1_500;

/** Compares the members' states. Rejects with `NOT_LEADER` on any node but the leader. */
export async function verifyMembers(
  node: LocalNode,
  { caller, signal, timeoutMs = waitMaxMs }: ReadRequestOptions,
): Promise<Verification> {
  node.auth.checkRoot(caller, "verify the members' data");
  if (node.integrity === undefined) {
    const message = "no node is running on this data directory; start it, and verify again";
    throw new EngineError("INVALID_REQUEST", message);
  }
  const waitMs = Math.min(waitMaxMs, Math.max(timeoutMs / 2, timeoutMs - reserveMs));
  return await node.integrity.checks.verify(waitMs, signal);
}

/** Serves the Verify RPC. */
export function verify(node: LocalNode): ServeUnary {
  return async (bytes, { caller, signal, timeoutMs }) => {
    decodeRequest(proto.VerifyRequestSchema, bytes);
    const { index, members } = await verifyMembers(node, { caller, signal, timeoutMs });
    const response = create(proto.VerifyResponseSchema, {
      index: BigInt(index),
      members: members.map(({ id, hash = "", missing }) => ({
        nodeId: id,
        hash,
        missing: missing === undefined ? proto.MissingHash.UNSPECIFIED : MISSING[missing],
      })),
    });
    return { body: toBinary(proto.VerifyResponseSchema, response) };
  };
}

const MISSING: Readonly<Record<NonNullable<VerifiedMember["missing"]>, proto.MissingHash>> = {
  unreachable: proto.MissingHash.UNREACHABLE,
  otherVersion: proto.MissingHash.OTHER_VERSION,
  unfinished: proto.MissingHash.UNFINISHED,
};
