import { describe, expect, it } from "vitest";
import { arrangeLeader, DrivenNode } from "../../../test/raft/support/driven-node.ts";
import {
  appendAnswer,
  change,
  changeEntry,
  id,
  inTerm,
  matched,
} from "../../../test/raft/support/messages.ts";
import type { Effects } from "../effects.ts";

function answer(leader: DrivenNode, from: number, index: number, round = 1): Effects {
  return leader.receive(from, appendAnswer({ term: 1, round, result: matched([1, index]) }));
}

/**
 * Node 1 leads voters 1 to 3 and learners 4 to 6, with its noop committed. All peers except 6 have
 * responded.
 */
function ready(options = {}): DrivenNode {
  const leader = arrangeLeader({
    voters: [1, 2, 3],
    learners: [4, 5, 6],
    options: { autoPromote: false, ...options },
  });
  for (const peer of [2, 3, 4, 5]) answer(leader, peer, 1);
  return leader;
}

const refusal = (effects: Effects) => {
  const [reply] = effects.replies;
  return reply?.kind === "refused" ? reply.refusal : undefined;
};

describe("onChangeMembership", () => {
  it("appends the change, updates the configuration immediately, and returns the entry's index", () => {
    const leader = ready();
    const effects = leader.change(change.promote(4));
    expect(effects.append).toEqual([changeEntry([1, 2], change.promote(4))]);
    expect(effects.replies).toEqual([
      { kind: "proposed", requestId: 1, term: inTerm(1), first: 2 },
    ]);
    expect(effects.send.map((envelope) => envelope.to)).toEqual([2, 3, 4, 5]);
    expect(leader.status).toMatchObject({ changeOutstanding: true });
    expect(leader.status.uncommittedBytes).toBeGreaterThan(0);
    leader.persist();
    answer(leader, 2, 2);
    expect(leader.status.commitIndex).toBe(1); // only two of four voters
    answer(leader, 4, 2);
    expect(leader.status).toMatchObject({ commitIndex: 2, changeOutstanding: false });
    expect(leader.status.uncommittedBytes).toBe(0);
  });

  it("refuses a change on a node that is not the leader", () => {
    expect(refusal(new DrivenNode().change(change.add(4)))).toMatchObject({ code: "NOT_LEADER" });
  });

  it("refuses a change during a leadership transfer", () => {
    const leader = ready();
    leader.step({ kind: "transfer", requestId: leader.nextRequest(), target: id(2) });
    expect(refusal(leader.change(change.add(7)))).toMatchObject({
      code: "LEADER_CHANGED",
      message: "leadership is being transferred to 2",
    });
  });

  it("refuses a change until the leader's noop is committed", () => {
    const leader = arrangeLeader();
    expect(refusal(leader.change(change.remove(3)))).toMatchObject({
      code: "CLUSTER_UNAVAILABLE",
      message: "the leader has not yet committed entry 1, the first of its term",
    });
    answer(leader, 2, 1);
    expect(refusal(leader.change(change.remove(3)))).toBeUndefined();
  });

  it("refuses to add a node at a member's current address, but allows a former address", () => {
    const leader = arrangeLeader({ moved: { 2: "elsewhere", 3: "n2" } });
    answer(leader, 2, 1);
    const addedAt = (address: string) =>
      refusal(leader.change({ kind: "addNode", nodeId: id(4), address, status: "promotable" }));
    expect(addedAt("n1")?.message).toBe("address n1 belongs to node 1");
    expect(addedAt("n2")?.message).toBe("address n2 belongs to node 3");
    expect(addedAt("elsewhere")?.message).toBe("address elsewhere belongs to node 2");
    expect(addedAt("n3")).toBeUndefined();
    expect(leader.status.configuration.members).toHaveLength(4);
  });

  it("refuses a second change until the first is committed", () => {
    const leader = ready();
    leader.change(change.add(7));
    expect(refusal(leader.change(change.add(8)))).toMatchObject({
      code: "CHANGE_IN_PROGRESS",
      message: "the change at index 2 is not committed yet",
    });
    leader.persist();
    answer(leader, 2, 2);
    expect(refusal(leader.change(change.add(8)))).toBeUndefined();
  });

  it("refuses changes until the exit from a joint configuration is committed", () => {
    const leader = ready();
    leader.change(change.promote(4, 5));
    const code = "CHANGE_IN_PROGRESS";
    const text =
      "the change of voters from 1, 2, 3 to 1, 2, 3, 4, 5 at index 2 is not completed yet";
    expect(refusal(leader.change(change.add(8)))).toMatchObject({ code, message: text });
    leader.persist();
    // commits the joint entry and appends the leave entry
    for (const peer of [2, 3]) answer(leader, peer, 2);
    expect(leader.status.configuration).toMatchObject({
      logId: { index: 3 },
      outgoingVoters: undefined,
    });
    expect(refusal(leader.change(change.add(8)))).toMatchObject({ code });
    leader.persist();
    for (const peer of [2, 3]) answer(leader, peer, 3);
    expect(refusal(leader.change(change.add(8)))).toBeUndefined();
  });

  it("refuses a change based on an outdated membership version", () => {
    const leader = ready();
    expect(refusal(leader.change(change.add(7), 4))).toMatchObject({
      code: "VERSION_CONFLICT",
      message: "the membership is at version 0, but the change expects version 4",
    });
    expect(refusal(leader.change(change.add(7), 0))).toBeUndefined();
    leader.persist();
    answer(leader, 2, 2);
    expect(refusal(leader.change(change.add(8), 0))).toMatchObject({ code: "VERSION_CONFLICT" });
    expect(refusal(leader.change(change.add(8), 2))).toBeUndefined();
  });

  it.each([
    {
      name: "leaveJoint, which only the leader may propose",
      asked: change.leave,
      says: /its leader/,
    },
    { name: "an invalid change", asked: change.remove(9), says: /9 is not a member/ },
  ])("refuses $name", ({ asked, says }) => {
    const refused = refusal(ready().change(asked));
    expect(refused?.code).toBe("INVALID_REQUEST");
    expect(refused?.message).toMatch(says);
  });

  it("refuses to promote a learner that has never responded, even if the log is short", () => {
    expect(refusal(ready().change(change.promote(4, 6)))).toMatchObject({
      code: "LEARNER_NOT_READY",
      message: "node 6 has not responded yet",
    });
  });

  it("refuses to promote a learner that may lack the entry that added it", () => {
    const leader = ready();
    leader.change(change.add(7));
    leader.persist();
    answer(leader, 2, 2);
    answer(leader, 7, 1, 2);
    expect(refusal(leader.change(change.promote(7)))).toMatchObject({
      code: "LEARNER_NOT_READY",
      message: "node 7 has not received the configuration at index 2",
    });
    answer(leader, 7, 2, 2);
    expect(refusal(leader.change(change.promote(7)))).toBeUndefined();
  });

  it("refuses to promote a lagging learner until it has caught up", () => {
    const leader = ready({ promotionLagMax: 2 });
    leader.propose("a", "b", "c");
    expect(refusal(leader.change(change.promote(4)))).toMatchObject({
      code: "LEARNER_NOT_READY",
      message: "node 4 is 3 entries behind, more than the 2 allowed (promotionLagMax)",
    });
    answer(leader, 4, 2);
    expect(refusal(leader.change(change.promote(4)))).toBeUndefined();
  });

  it("refuses to promote an unresponsive learner", () => {
    const leader = ready();
    leader.nowMs += 1001;
    answer(leader, 2, 1, 2);
    expect(refusal(leader.change(change.promote(4)))).toMatchObject({
      code: "LEARNER_NOT_READY",
      message: "node 4 has not responded for 1001 ms",
    });
  });

  it("refuses a change that leaves no responsive majority", () => {
    const leader = ready();
    leader.nowMs += 1001;
    answer(leader, 2, 1, 2);
    expect(refusal(leader.change(change.remove(2)))).toMatchObject({
      code: "QUORUM_AT_RISK",
      message:
        "the change would leave voters 1, 3 without a majority: 3 did not respond within 1000 ms",
    });
    expect(refusal(leader.change(change.remove(3)))).toBeUndefined();
  });

  it("requires a responsive majority in both halves of a joint change", () => {
    const leader = arrangeLeader({ voters: [1, 2, 3, 4, 5] });
    for (const peer of [2, 3]) answer(leader, peer, 1);
    leader.nowMs += 1001;
    for (const peer of [2, 3]) answer(leader, peer, 1, 2);
    // A majority of all five voters responds, but among 1, 4 and 5 only node 1 does.
    expect(refusal(leader.change(change.remove(2, 3)))).toMatchObject({ code: "QUORUM_AT_RISK" });
    expect(refusal(leader.change(change.remove(4, 5)))).toBeUndefined();
  });

  it("does not count a leader that removes itself as a responsive voter", () => {
    const leader = ready();
    leader.nowMs += 1001;
    answer(leader, 2, 1, 2);
    expect(refusal(leader.change(change.remove(1)))).toMatchObject({
      code: "QUORUM_AT_RISK",
      message:
        "the change would leave voters 2, 3 without a majority: 3 did not respond within 1000 ms",
    });
  });
});
