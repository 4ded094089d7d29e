import type { MembershipConfiguration } from "../../../raft/membership/configuration.ts";
import { client, create, toBinary } from "../../../wire/proto/index.ts";
import type { LocalNode } from "../kv-node/local-node.ts";
import { membershipSnapshotOf } from "../kv-node/membership-source.ts";
import { decodeRequest } from "../streams/decode-request.ts";
import { afterRequest, sendBounded } from "../streams/one-request.ts";
import type { ServeStream } from "../streams/served-call.ts";

/** Streams the committed membership, then each change in order. Works in any role. */
export function watchMembership({ membership, auth }: LocalNode): ServeStream {
  return afterRequest((bytes, call) => {
    auth.checkUser(call.caller);
    decodeRequest(client.WatchMembershipRequestSchema, bytes);
    const send = sendBounded(call);
    const sendSnapshot = (configuration: MembershipConfiguration): void =>
      send(toBinary(client.MembershipSnapshotSchema, messageOf(configuration)));
    sendSnapshot(membership.configuration);
    return membership.subscribe((configuration) => call.during(() => sendSnapshot(configuration)));
  });
}

function messageOf(configuration: MembershipConfiguration): client.MembershipSnapshot {
  const { members, learners, committedIndex } = membershipSnapshotOf(configuration);
  return create(client.MembershipSnapshotSchema, {
    members: [...members],
    learners: [...learners],
    committedIndex: BigInt(committedIndex),
  });
}
