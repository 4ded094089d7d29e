import { describe, expect, it } from "vitest";
import { DrivenNode } from "../../../test/raft/support/driven-node.ts";
import { appendEntries, inTerm, requestVote } from "../../../test/raft/support/messages.ts";

/** Returns a node that has run long enough since startup to grant votes. */
function freeNode(): DrivenNode {
  const node = new DrivenNode({ voters: [1, 2, 3] });
  node.nowMs += 1_500;
  return node;
}

describe("the abstain input, for a node that may have lost its vote records", () => {
  it("makes the node grant no vote up to the given term, and vote normally in the next", () => {
    const node = freeNode();
    const { hardState } = node.step({ kind: "abstain", term: inTerm(2) });
    expect(hardState).toMatchObject({ term: 2, votedFor: 1 });
    node.receive(2, requestVote(2, [0, 0]));
    expect(node.status).toMatchObject({ term: 2, votedFor: 1, role: "follower" });
    node.receive(2, requestVote(3, [0, 0]));
    expect(node.status).toMatchObject({ term: 3, votedFor: 2 });
  });

  it("makes the node support no empty log while a peer has entries", () => {
    const node = freeNode();
    node.step({ kind: "abstain", term: inTerm(1), peerHasEntries: true });
    node.nowMs += 10_000;
    node.step({ kind: "tick" });
    expect(node.status).toMatchObject({ term: 1, role: "follower" });
    node.receive(2, requestVote(2, [0, 0]));
    expect(node.status).toMatchObject({ term: 2, votedFor: undefined });
    node.receive(3, requestVote(2, [1, 1]));
    expect(node.status).toMatchObject({ term: 2, votedFor: 3 });

    node.step({ kind: "abstain", term: inTerm(1), peerHasEntries: false });
    node.receive(2, requestVote(3, [0, 0]));
    expect(node.status).toMatchObject({ term: 3, votedFor: 2 });
  });

  it("still lets the node follow a leader in a term in which it abstains", () => {
    const node = freeNode();
    node.step({ kind: "abstain", term: inTerm(2) });
    node.receive(3, appendEntries({ term: 2, from: 3 }));
    expect(node.status).toMatchObject({ term: 2, leaderId: 3 });
  });

  it("keeps an existing vote and is ignored for an implausibly high term", () => {
    const node = freeNode();
    node.receive(3, requestVote(2, [0, 0]));
    node.step({ kind: "abstain", term: inTerm(2) });
    node.step({ kind: "abstain", term: inTerm(2 ** 50) });
    expect(node.status).toMatchObject({ term: 2, votedFor: 3 });
  });
});
