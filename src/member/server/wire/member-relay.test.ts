import { describe, expect, it } from "vitest";
import { CLUSTER_HEADER, FOR_CLUSTER_HEADER } from "../../../client/connections/known-cluster.ts";
import type { CallHeaders, CallStart, NodeChannel } from "../../../wire/rpc/call-types.ts";
import type { ServedCall, UnaryRequest } from "../../node/streams/served-call.ts";
import { received } from "../peers/testing/received-headers.ts";
import { MemberRelay } from "./member-relay.ts";

const member = "member:1";

/** Relays a call that is meant for cluster "ours". Resolves to the call that the member receives. */
function relayed(kind: "unary" | "streaming", greet: (headers?: CallHeaders) => void) {
  return new Promise<CallStart>((resolve) => {
    const channel = { isUp: true, ask: resolve, open: resolve } as unknown as NodeChannel;
    const relay = new MemberRelay({
      clusterId: "the relay's",
      others: () => [member],
      isOwn: () => false,
      open: () => channel,
    });
    const call = {
      path: "/Service/Method",
      caller: {},
      headers: received({ [FOR_CLUSTER_HEADER]: "ours" }),
      signal: { addEventListener: () => undefined },
      setPaused: () => undefined,
      greet,
    } as unknown as UnaryRequest & ServedCall;
    if (kind === "unary") void relay.ask(member, new Uint8Array(0), call);
    else relay.serve(member, call);
  });
}

describe.each(["unary", "streaming"] as const)("MemberRelay, for a %s call", (kind) => {
  it("forwards the cluster ID, so that a node of another cluster refuses the call", async () => {
    const { headers } = await relayed(kind, () => undefined);
    expect(headers).toMatchObject({ [FOR_CLUSTER_HEADER]: "ours" });
  });

  it("returns the cluster ID of the node that responded", async () => {
    const sent: unknown[] = [];
    const { greeted } = await relayed(kind, (headers) => void sent.push(headers));
    greeted?.(received({ [CLUSTER_HEADER]: "theirs" }));
    expect(sent).toEqual([{ [CLUSTER_HEADER]: "theirs" }]);
  });
});
