import { expect, it, vi } from "vitest";
import { LeaderLink, peerAddresses } from "./leader-link.ts";

const [other, self] = [1, 2].map((id) => ({ id, address: `node${id}:9081` }));

function nodeWith(configuration) {
  return { status: () => ({ nodeId: 2, leaderId: 1, configuration }) };
}

it("reaches the last other member while it is being removed", () => {
  expect(peerAddresses(nodeWith({ members: [self], leaving: [other] }))).toEqual(["node1:9081"]);
});

it("refuses to forward a call once no other member is left", async () => {
  const connect = vi.fn();
  const link = new LeaderLink({ node: nodeWith({ members: [self] }), timeoutMs: 1_000, connect });
  await expect(link.forward(vi.fn(), undefined)).rejects.toMatchObject({
    code: "LEADER_CHANGED",
    outcome: "rejected",
  });
  expect(connect).not.toHaveBeenCalled();
});
