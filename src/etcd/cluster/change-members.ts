import { isEngineError } from "../../base/errors.ts";
import type { NodeId } from "../../base/ids.ts";
import { addNextMember } from "../../member/node/members/add-next-member.ts";
import { isSameAddress } from "../../member/node/members/member-place.ts";
import { decodeRequest } from "../../member/node/streams/decode-request.ts";
import {
  type ServeUnary,
  StatusError,
  type UnaryRequest,
} from "../../member/node/streams/served-call.ts";
import type { Member } from "../../raft/membership/configuration.ts";
import {
  MemberAddRequestSchema,
  MemberAddResponseSchema,
  MemberPromoteRequestSchema,
  MemberPromoteResponseSchema,
  MemberRemoveRequestSchema,
  MemberRemoveResponseSchema,
  MemberUpdateRequestSchema,
  MemberUpdateResponseSchema,
} from "../../wire/proto/etcd.ts";
import { create, toBinary } from "../../wire/proto/index.ts";
import { parseHostPort } from "../../wire/rpc/endpoints.ts";
import { refusal } from "../errors.ts";
import type { EtcdNode } from "../etcd-node.ts";
import { isListedAsLearner } from "./learners.ts";
import { membersOf } from "./members.ts";

type Change = Parameters<EtcdNode["node"]["membership"]["change"]>[0];

/**
 * Adds a member under an ID that was never used. Unless it is added as a learner, it gets its vote
 * as soon as it has caught up.
 */
export function serveMemberAdd(etcd: EtcdNode): ServeUnary {
  return async (bytes, call) => {
    checkMayChange(etcd, call);
    const { peerURLs, isLearner } = decodeRequest(MemberAddRequestSchema, bytes);
    const address = addressIn(peerURLs[0]);
    const { members } = etcd.node.driver.configuration;
    if (members.some((member) => member.address === address)) throw refusal("memberExists");
    const promotion = isLearner ? "manual" : "prompt";
    const id = await addNextMember(etcd.node, address, promotion, { timeoutMs: call.timeoutMs });
    // Only the first URL is recorded, but etcdctl prints the new member's flags from this list.
    const all = membersOf(etcd, call.authority).map((member) =>
      member.ID === BigInt(id) ? { ...member, peerURLs } : member,
    );
    const added = all.find(({ ID }) => ID === BigInt(id));
    const answer = create(MemberAddResponseSchema, {
      ...{ header: etcd.headerMessage(), members: all },
      ...(added === undefined ? {} : { member: added }),
    });
    return { body: toBinary(MemberAddResponseSchema, answer) };
  };
}

export function serveMemberRemove(etcd: EtcdNode): ServeUnary {
  return async (bytes, call) => {
    checkMayChange(etcd, call);
    const { id } = memberOf(etcd, decodeRequest(MemberRemoveRequestSchema, bytes).ID);
    await change(etcd, call, { kind: "removeNode", nodeId: id });
    const answer = { header: etcd.headerMessage(), members: membersOf(etcd, call.authority) };
    const schema = MemberRemoveResponseSchema;
    return { body: toBinary(schema, create(schema, answer)) };
  };
}

export function serveMemberPromote(etcd: EtcdNode): ServeUnary {
  return async (bytes, call) => {
    checkMayChange(etcd, call);
    const member = memberOf(etcd, decodeRequest(MemberPromoteRequestSchema, bytes).ID);
    if (!isListedAsLearner(etcd, member)) throw refusal("notLearner");
    await change(etcd, call, { kind: "promoteLearner", nodeId: member.id, status: "active" });
    const answer = { header: etcd.headerMessage(), members: membersOf(etcd, call.authority) };
    const schema = MemberPromoteResponseSchema;
    return { body: toBinary(schema, create(schema, answer)) };
  };
}

/**
 * Succeeds only if the request gives the member's current address. This call cannot change
 * addresses: when a member restarts with a new address, the cluster records it automatically.
 */
export function serveMemberUpdate(etcd: EtcdNode): ServeUnary {
  return (bytes, { caller, authority }) => {
    checkMayChange(etcd, { caller });
    const { ID: id, peerURLs } = decodeRequest(MemberUpdateRequestSchema, bytes);
    const address = addressIn(peerURLs[0]);
    const member = memberOf(etcd, id);
    const members = membersOf(etcd, authority);
    const told = members.find(({ ID }) => ID === id)?.peerURLs[0];
    const isThere = [member.address, addressIn(told)].some((one) => isSameAddress(one, address));
    if (!isThere) throw new StatusError("UNIMPLEMENTED", `etcdserver: ${movesItself}`);
    const answer = create(MemberUpdateResponseSchema, { header: etcd.headerMessage(), members });
    return { body: toBinary(MemberUpdateResponseSchema, answer) };
  };
}

const movesItself =
  "start the member with its new address: the cluster finds it there, and records that by itself";

/** Checks that the caller may change the membership. Call before revealing any members. */
function checkMayChange({ node }: EtcdNode, { caller }: Pick<UnaryRequest, "caller">): void {
  node.auth.checkRoot(caller, "change the members");
}

async function change({ node }: EtcdNode, call: UnaryRequest, wanted: Change): Promise<void> {
  await node.membership.change(wanted, { timeoutMs: call.timeoutMs });
}

function memberOf({ node }: EtcdNode, wanted: bigint): Member & { readonly id: NodeId } {
  const found = node.driver.configuration.members.find(({ id }) => BigInt(id) === wanted);
  if (found === undefined) throw refusal("memberNotFound");
  return found;
}

function addressIn(url = ""): string {
  const [, place = ""] = /^https?:\/\/([^/]+)\/?$/.exec(url) ?? [];
  try {
    return parseHostPort(place).text;
  } catch (error) {
    throw isEngineError(error, "INVALID_ADDRESS") ? refusal("badUrls") : error;
  }
}
